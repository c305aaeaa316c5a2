package schema

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Check returns UNSUPPORTED_VERSION if v sets a field above the finalized level. It returns INVALID_REQUEST
// if v holds a string that is not UTF-8, because encoding/json would replace the invalid bytes.
// Interface values are not inspected.
func Check(v reflect.Value, finalized feature.Level) error {
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return kafkaproto.Faultf(kerr.InvalidRequest, "string %.80q is not valid UTF-8", v.String())
		}
	case reflect.Pointer:
		return Check(v.Elem(), finalized)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if err := Check(v.Index(i), finalized); err != nil {
				return err
			}
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			if err := Check(key, finalized); err != nil {
				return err
			}
			if err := Check(value, finalized); err != nil {
				return err
			}
		}
	case reflect.Struct:
		return checkStruct(v, finalized)
	}
	return nil
}

func checkStruct(v reflect.Value, finalized feature.Level) error {
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			continue
		}
		field := v.Type().Field(i)
		if level := levelOf(field); level > max(finalized, feature.Base) {
			return finalized.Require(level, "field "+v.Type().Name()+"."+field.Name)
		}
		if err := Check(v.Field(i), finalized); err != nil {
			return err
		}
	}
	return nil
}

func levelOf(field reflect.StructField) feature.Level {
	text, ok := field.Tag.Lookup("level")
	if !ok {
		return feature.Base
	}
	level, err := strconv.ParseInt(text, 10, 16)
	if err != nil {
		panic(fmt.Sprintf("field %s has the invalid level tag %q", field.Name, text))
	}
	return feature.Level(level)
}

// Fields lists the fields of t that can appear at a level, one "path kind" line for each leaf. A field of
// a higher level is listed too if its json tag causes the zero value to be encoded.
func Fields(path string, t reflect.Type, level feature.Level) []string {
	switch t.Kind() {
	case reflect.Pointer:
		return Fields(path+"?", t.Elem(), level)
	case reflect.Slice:
		return Fields(path+"[]", t.Elem(), level)
	case reflect.Array:
		return Fields(fmt.Sprintf("%s[%d]", path, t.Len()), t.Elem(), level)
	case reflect.Map:
		return Fields(path+"{}", t.Elem(), level)
	case reflect.Struct:
		if lines := structFields(path, t, level); len(lines) > 0 {
			return lines
		}
	}
	return []string{path + " " + t.Kind().String()}
}

func structFields(path string, t reflect.Type, level feature.Level) []string {
	var lines []string
	for field := range t.Fields() {
		tag, tagged := field.Tag.Lookup("json")
		name, options, _ := strings.Cut(tag, ",")
		omitsZero := !tagged || strings.Contains(options, "omit")
		switch {
		case name == "-", levelOf(field) > level && omitsZero:
		case name != "":
			lines = append(lines, Fields(path+"."+name, field.Type, level)...)
		case field.Anonymous:
			lines = append(lines, Fields(path, field.Type, level)...)
		default:
			lines = append(lines, Fields(path+"."+field.Name, field.Type, level)...)
		}
	}
	return lines
}
