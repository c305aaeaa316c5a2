package decode

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Format names a representation of bytes.
type Format string

// The formats. Auto, Text and Hex can be requested; Auto detects the others.
const (
	Auto     Format = ""
	Null     Format = "null"
	Text     Format = "text"
	Hex      Format = "hex"
	JSON     Format = "json"
	Avro     Format = "avro"
	Protobuf Format = "protobuf"
)

const (
	maxPayloadBytes = 1 << 20
	maxDecodedBytes = 16 << 20
	maxDepth        = 100
)

var errTooLarge = errors.New("the decoded value exceeds 16 MiB or 100 levels of nesting")

// Value is a decoded key or value. Text is not escaped for any output.
type Value struct {
	Format Format
	Text   string
	// Schema is the ID or GUID of a framed value.
	Schema string
	// LookupErr is the reason why the schema is not available, if the payload is nevertheless a JSON document.
	LookupErr error
	// Err is the reason why a framed value is shown as hex.
	Err error
}

// IsJSON reports whether Text is a JSON document.
func (v Value) IsJSON() bool { return v.Format == JSON || v.Format == Avro || v.Format == Protobuf }

// Plain converts bytes without a schema.
func Plain(b []byte, as Format) Value {
	switch {
	case b == nil:
		return Value{Format: Null}
	case as == Auto && isDocument(b):
		return Value{Format: JSON, Text: string(b)}
	case as == Text || as == Auto && isText(b):
		return Value{Format: Text, Text: string(bytes.ToValidUTF8(b, []byte("\uFFFD")))}
	}
	return Value{Format: Hex, Text: fmt.Sprintf("% x", b)}
}

func isDocument(b []byte) bool {
	start := bytes.TrimSpace(b)
	return len(start) > 0 && (start[0] == '{' || start[0] == '[') && utf8.Valid(b) && json.Valid(b)
}

func isText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool {
		return unicode.IsControl(r) && r != '\n' && r != '\r' && r != '\t'
	})
}

// SchemaID returns the ID in a Schema Registry header, or zero. Registries assign only positive IDs.
func SchemaID(b []byte) int {
	frame, _ := format.ParseFrame(b, nil) // The frame is zero after an error.
	return int(frame.ID)
}

// Input is a key or value.
type Input struct {
	Part schemas.Part
	// Topic is optional. Its subject selects the context of a schema ID.
	Topic string
	Data  []byte
	// Header is the value of the record's last schema ID header for the part, or nil.
	Header []byte
}

// Framed reports whether the input seems to name a schema.
func (in Input) Framed() bool {
	_, err := format.ParseFrame(in.Data, in.Header)
	return err == nil && in.Data != nil
}

// Decode is DecodePart for the value of a record without headers.
func (d *Decoder) Decode(ctx context.Context, b []byte, as Format) Value {
	return d.DecodePart(ctx, Input{Part: schemas.Value, Data: b}, as)
}

// DecodePart converts a key or value. With Auto it uses the schema that the input names.
func (d *Decoder) DecodePart(ctx context.Context, in Input, as Format) Value {
	frame, err := format.ParseFrame(in.Data, in.Header)
	if as != Auto || err != nil || in.Data == nil {
		return Plain(in.Data, as)
	}
	failed, name := &d.values, strconv.Itoa(int(frame.ID))
	if in.Part == schemas.Key {
		failed = &d.keys
	}
	if frame.ID == 0 {
		name = frame.GUID.String()
	}
	var text []byte
	switch c, lookupErr := d.schema(ctx, lookupOf(field.RefOf(&frame), in.Topic, in.Part), failed); {
	case lookupErr == nil:
		payload := frame.Body
		if in.Header != nil && c.codec.format() == Protobuf {
			payload, err = withIndexes(frame)
		}
		if err == nil {
			text, err = d.convert(ctx, c.codec, payload)
		}
		if err == nil {
			return Value{Format: c.codec.format(), Text: string(text), Schema: name}
		}
	case frame.ID == 0 && in.Header == nil && ops.KindOf(lookupErr) == ops.NotFound:
		return Plain(in.Data, as) // One in 256 random values starts like a GUID.
	case isDocument(frame.Body):
		return Value{Format: JSON, Text: string(frame.Body), Schema: name, LookupErr: lookupErr}
	default:
		err = lookupErr
	}
	v := Plain(in.Data, Hex)
	v.Schema, v.Err = name, fmt.Errorf("cannot decode with schema %s: %w", name, err)
	return v
}

// withIndexes moves the Protobuf message indexes from a header to the start of the payload.
func withIndexes(frame format.Frame) ([]byte, error) {
	indexes, payload, err := frame.Protobuf()
	return append(format.AppendIndexes(nil, slices.Collect(indexes.All())), payload...), err
}

func (*Decoder) convert(ctx context.Context, c codec, payload []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(payload) > maxPayloadBytes && c.format() != JSON {
		return nil, errors.New("the value exceeds 1 MiB")
	}
	if m, ok := c.(metered); ok {
		reserved, err := reserve(ctx, m, payload)
		if err != nil {
			return nil, err
		}
		defer reserved.Release()
	}
	return c.toJSON(payload)
}

// codec is a compiled schema. If it is metered, toJSON takes only a payload that measure has accepted.
type codec interface {
	format() Format
	toJSON(payload []byte) ([]byte, error)
}

type jsonCodec struct{}

func (jsonCodec) format() Format { return JSON }

func (jsonCodec) toJSON(payload []byte) ([]byte, error) {
	if !utf8.Valid(payload) || !json.Valid(payload) {
		return nil, errors.New("the value is not valid JSON")
	}
	return payload, nil
}
