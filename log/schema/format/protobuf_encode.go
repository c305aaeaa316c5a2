package format

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func (p *protobufSchema) encode(text []byte, name string) ([]byte, error) {
	descriptor, err := p.messageNamed(name)
	if err != nil {
		return nil, err
	}
	// The limit on JSON's depth also bounds nesting through Any, which the library's limits do not.
	if text, err = compactJSON(text); err != nil {
		return nil, err
	}
	message := proto.Message(dynamicpb.NewMessage(descriptor))
	err = protojson.UnmarshalOptions{Resolver: p.types, AllowPartial: true}.Unmarshal(text, message)
	if err != nil && (bytes.Contains(text, []byte(unknownName)) || bytes.Contains(text, []byte(`"@type"`))) {
		message, err = p.parseUnknown(descriptor.FullName(), text)
	}
	if err != nil {
		return nil, explainProtoJSON(err, text)
	}
	indexes, err := p.indexesOf(descriptor)
	if err != nil {
		return nil, err
	}
	// Validation reports a missing required field with its path.
	return proto.MarshalOptions{Deterministic: true, AllowPartial: true}.MarshalAppend(indexes, message)
}

func (p *protobufSchema) messageNamed(name string) (protoreflect.MessageDescriptor, error) {
	if name == "" {
		return p.message(nil, false)
	}
	for _, full := range []string{strings.TrimPrefix(name, "."), string(p.file.Package()) + "." + name} {
		d, _ := p.files.FindDescriptorByName(protoreflect.FullName(full)) // d is nil after an error.
		if m, ok := d.(protoreflect.MessageDescriptor); ok && m.ParentFile() == p.file && !m.IsMapEntry() {
			return m, nil
		}
	}
	return nil, fmt.Errorf("the schema has no message named %.200q", name)
}

// explainProtoJSON replaces the position in an error of package protojson with a path. text has one line.
func explainProtoJSON(err error, text []byte) *FieldError {
	_, located, _ := strings.Cut(err.Error(), "(line 1:")
	digits, reason, _ := strings.Cut(located, "): ")
	column, parseErr := strconv.Atoi(digits)
	if parseErr != nil {
		return fieldErrorf("%s", clip(err.Error(), 300))
	}
	offset := 0
	for offset = range string(text) { // The column counts runes, from 1.
		if column--; column <= 0 {
			break
		}
	}
	failure := fieldErrorf("%s", clip(reason, 300))
	locate(json.NewDecoder(bytes.NewReader(text)), int64(offset), failure)
	return failure
}

// locate reads one valid JSON value. If it contains the byte at offset, locate sets the path to that byte.
func locate(d *json.Decoder, offset int64, failure *FieldError) (found bool) {
	d.UseNumber()
	open, err := d.Token()
	if _, nested := open.(json.Delim); err != nil || !nested || d.InputOffset() > offset {
		return err != nil || d.InputOffset() > offset
	}
	for i := 0; d.More(); i++ {
		if open == json.Delim('[') {
			if locate(d, offset, failure) {
				_ = failure.at(i) // It changes failure in place.
				return true
			}
			continue
		}
		token, _ := d.Token() // The next call reports an error.
		if name, _ := token.(string); locate(d, offset, failure) {
			_ = failure.in(name) // It changes failure in place.
			return true
		}
	}
	_, err = d.Token()
	return err != nil || d.InputOffset() > offset
}
