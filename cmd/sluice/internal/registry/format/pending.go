package format

import (
	"errors"

	"google.golang.org/protobuf/reflect/protoreflect"
)

func (*avroSchema) validate([]byte) error { return errors.ErrUnsupported }
func (*jsonSchema) validate([]byte) error { return errors.ErrUnsupported }
func (*protobufSchema) validate(protoreflect.MessageDescriptor, []byte) error {
	return errors.ErrUnsupported
}
func (*avroSchema) encode([]byte) ([]byte, error)             { return nil, errors.ErrUnsupported }
func (*protobufSchema) encode([]byte, string) ([]byte, error) { return nil, errors.ErrUnsupported }
func checkAvro(c *check, _, _ *AvroNode)                      { c.report("$", "unsupported", "use NONE") }
func checkProtobuf(c *check, _, _ protoreflect.FileDescriptor) {
	c.report("$", "unsupported", "use NONE")
}
func checkJSONSchema(c *check, _, _ *jsonSchema, _ Policy) { c.report("$", "unsupported", "use NONE") }
