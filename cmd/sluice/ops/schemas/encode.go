package schemas

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Part is the key or the value of a record.
type Part string

// The parts.
const (
	Key   Part = "key"
	Value Part = "value"
)

// Subject returns the subject of this part of a topic's records.
func (p Part) Subject(topic string) string { return topic + "-" + string(p) }

// Header returns the name of the record header that can hold the part's schema id.
func (p Part) Header() string {
	if p == Key {
		return format.KeyHeader
	}
	return format.ValueHeader
}

// Of returns the address of the part in a record.
func (p Part) Of(r *kgo.Record) *[]byte {
	if p == Key {
		return &r.Key
	}
	return &r.Value
}

// Choice selects the schema with which to encode a part.
type Choice struct {
	Part Part
	// Schema is "latest" or a version number of the topic's subject, or "id:" and a schema id.
	Schema string
	// Message is the name of a Protobuf message. It defaults to the first one.
	Message string
}

func (c Choice) parse() (number int, byID bool, err error) {
	if c.Schema == "latest" {
		return Latest, false, nil
	}
	digits, byID := strings.CutPrefix(c.Schema, "id:")
	n, err := strconv.ParseInt(digits, 10, 32)
	if err != nil || n < 1 {
		return 0, false, ops.Errorf(ops.Invalid, "invalid %s schema %.40q: must be latest, a version number or id:N", c.Part, c.Schema)
	}
	return int(n), byID, nil
}

// Check validates the form of a choice. One without a schema is valid, and selects no encoding.
func (c Choice) Check() (err error) {
	if c.Schema != "" {
		_, _, err = c.parse()
	} else if c.Message != "" {
		err = ops.Errorf(ops.Invalid, "a %s message requires a %[1]s schema", c.Part)
	}
	return err
}

// Encoder converts JSON to the bytes that a serializer writes. It is safe for concurrent use.
type Encoder struct {
	choice Choice
	id     int32
	schema *format.Schema
}

// Encoder fetches the chosen schema for the records of a topic.
func (r *Registry) Encoder(ctx context.Context, topic string, c Choice) (*Encoder, error) {
	number, byID, err := c.parse()
	if err != nil {
		return nil, err
	}
	var v Version
	if byID {
		v, err = r.Written(ctx, c.Part.Subject(topic), number, "")
	} else {
		v, err = r.Version(ctx, c.Part.Subject(topic), number)
	}
	if err != nil {
		return nil, err
	}
	if c.Message != "" && v.Format() != Protobuf {
		return nil, ops.Errorf(ops.Invalid, "schema %d is %s; only Protobuf has messages to choose from", v.ID, v.Format())
	}
	d, err := r.Resolve(ctx, v.Schema)
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", v.ID, err)
	}
	reserved, err := d.Reserve(ctx)
	if err != nil {
		return nil, err
	}
	defer reserved.Release()
	schema, err := d.Parse()
	if err != nil {
		return nil, ops.Errorf(ops.Invalid, "schema %d: %w", v.ID, err)
	}
	return &Encoder{c, int32(v.ID), schema}, memory.HoldFrom(ctx).Grow(schema.MemoryBytes())
}

// Encode replaces the JSON in the encoder's part of a record. Null stays null. It removes the part's schema id headers,
// which would override the id in the bytes.
func (e *Encoder) Encode(ctx context.Context, r *kgo.Record) error {
	part := e.choice.Part
	text := part.Of(r)
	if *text == nil {
		return nil
	}
	reserved, err := Definition{Type: format.Avro, Text: string(*text)}.Reserve(ctx) // JSON takes as much as a schema of its size.
	if err != nil {
		return err
	}
	defer reserved.Release()
	body, err := e.schema.Encode(*text, e.choice.Message)
	if err != nil {
		return ops.Errorf(ops.Invalid, "the %s does not match schema %d: %w", part, e.id, err)
	}
	*text = append(format.AppendID(nil, e.id), body...)
	r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == part.Header() })
	return nil
}

// Encoders encode several parts.
type Encoders []*Encoder

// Encoders returns an encoder for each choice that names a schema.
func (r *Registry) Encoders(ctx context.Context, topic string, choices ...Choice) (all Encoders, err error) {
	for _, c := range choices {
		if err := c.Check(); err != nil {
			return nil, err
		}
		if c.Schema == "" {
			continue
		}
		e, err := r.Encoder(ctx, topic, c)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// Encode applies each encoder.
func (all Encoders) Encode(ctx context.Context, r *kgo.Record) error {
	for _, e := range all {
		if err := e.Encode(ctx, r); err != nil {
			return err
		}
	}
	return nil
}
