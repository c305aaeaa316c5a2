package internaltopics

import (
	"encoding/binary"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// fields gives values to the request fields of these names, at any depth. A nil value keeps the default.
type fields map[string]any

// build creates a request with one element in every list of structs. Later fields override earlier ones.
func build(key, version int16, layers ...fields) kmsg.Request {
	var req kmsg.Request = new(ask.Request)
	if key != ask.Key {
		req = kmsg.RequestForKey(key)
	}
	all := fields{}
	for _, layer := range layers {
		for name, value := range layer {
			all[name] = value
		}
	}
	if r, ok := req.(*ask.Request); ok {
		r.Query.Value = []byte("key")
		r.Query.Topic, _ = all["Topic"].(string)
		if id, ok := all["TopicID"].([16]byte); ok {
			r.Query.TopicID = kafkaproto.TopicID(id).String()
		}
		return r
	}
	all.fill(reflect.ValueOf(req).Elem())
	req.SetVersion(version)
	return req
}

func (f fields) fill(s reflect.Value) {
	s.Addr().MethodByName("Default").Call(nil)
	for i := range s.NumField() {
		field := s.Field(i)
		value, given := f[s.Type().Field(i).Name]
		switch {
		case given && value == nil:
		case field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
			f.fill(field.Index(0))
		case given && field.Kind() == reflect.Pointer:
			field.Set(reflect.ValueOf(kmsg.StringPtr(value.(string))))
		case given:
			field.Set(reflect.ValueOf(value).Convert(field.Type()))
		}
	}
}

// codes lists the error codes of a response, outermost first.
func codes(v reflect.Value) (all []string) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			all = append(all, codes(v.Index(i))...)
		}
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() {
			all = append(all, fmt.Sprint(code.Int()))
		}
		for i := range v.NumField() {
			all = append(all, codes(v.Field(i))...)
		}
	}
	return all
}

func summary(resp kmsg.Response) string {
	if resp == nil {
		return "closed"
	}
	return "[" + strings.Join(codes(reflect.ValueOf(resp)), ",") + "]"
}

// send makes one request on a new connection. It returns nil if the broker closes the connection.
func send(t *testing.T, address string, req kmsg.Request) kmsg.Response {
	t.Helper()
	conn, err := process.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 1))
	var size uint32
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return nil
	}
	frame, header, resp := make([]byte, size), 4, req.ResponseKind()
	if req.IsFlexible() {
		header++
	}
	if _, err = io.ReadFull(conn, frame); err == nil {
		err = resp.ReadFrom(frame[header:])
	}
	if err != nil {
		t.Fatalf("%T: %v", req, err)
	}
	return resp
}
