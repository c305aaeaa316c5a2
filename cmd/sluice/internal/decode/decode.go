package decode

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/internal/registry/format"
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
	Format   Format
	Text     string
	SchemaID int // zero without framing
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

// Decode converts bytes. With Auto it uses the schema that their header names.
func (d *Decoder) Decode(ctx context.Context, b []byte, as Format) Value {
	frame, _ := format.ParseFrame(b, nil) // The frame is zero after an error.
	id, payload := int(frame.ID), frame.Body
	if as != Auto || id == 0 {
		return Plain(b, as)
	}
	c, err := d.codec(ctx, id)
	if err != nil && isDocument(payload) {
		c, err = jsonCodec{}, nil
	}
	var text []byte
	if err == nil {
		text, err = d.convert(ctx, c, payload)
	}
	if err != nil {
		v := Plain(b, Hex)
		v.SchemaID, v.Err = id, fmt.Errorf("cannot decode with schema %d: %w", id, err)
		return v
	}
	return Value{Format: c.format(), Text: string(text), SchemaID: id}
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
