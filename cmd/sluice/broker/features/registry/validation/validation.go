package validation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Compile returns the parsed form of a definition.
type Compile func(*meta.Schemas, *meta.Schema) (*format.Schema, error)

// Batch validates the records of one batch against one state of the registry.
type Batch struct {
	Topic   string
	Rules   config.Validation
	Image   *meta.Image
	Compile Compile
	// Request owns the memory for the validation of payloads, which ends with it.
	Request context.Context
	// MayRead reports whether an error may describe a schema. Nil allows that for all.
	MayRead func(*meta.Schema) bool

	// Unregistered is set when a record is rejected that a newer state of the registry might accept.
	Unregistered bool

	accepted     []accepted
	inline       [2]accepted
	keys, values usedSchemas
	work, polled int
	rest         avroRest
}

// accepted is a schema that an earlier record of the batch has used.
type accepted struct {
	ref    field.Ref
	inKey  bool
	schema *format.Schema // nil if only the id was needed
	// perMessage means that the subject depends on the Protobuf message, which indexes selects.
	perMessage bool
	indexes    format.Indexes
}

// maxAccepted bounds the search in Batch.accepted.
const maxAccepted = 16

// Validate implements batch.Validator.
func (b *Batch) Validate(r *batch.Record) error { return b.check(r, b.Rules.Payload) }

func (b *Batch) check(r *batch.Record, payload bool) error {
	if b.Rules.Key != "" {
		if err := b.part(r, true, payload); err != nil {
			return fmt.Errorf("key: %w", b.redact(r, true, err))
		}
	}
	if b.Rules.Value != "" {
		if err := b.part(r, false, payload); err != nil {
			return fmt.Errorf("value: %w", b.redact(r, false, err))
		}
	}
	return nil
}

// Shortcut implements batch.Validator. Most batches use one schema for their keys, and one for their values.
func (b *Batch) Shortcut(first *batch.Record) (s batch.Shortcut, ok bool) {
	if first.HeaderCount() > 0 || b.check(first, false) != nil {
		return s, false
	}
	for _, a := range b.accepted {
		switch {
		case a.perMessage || a.ref.ID == 0 || b.Rules.Payload && a.schema.Type() != format.Avro:
			return s, false
		case a.inKey:
			s.Key, b.rest.key = new(batch.Prefix(first.Key)), a.schema
		default:
			s.Value, b.rest.value = new(batch.Prefix(first.Value)), a.schema
		}
	}
	if b.Rules.Payload {
		s.Rest = &b.rest
	}
	return s, (s.Key != nil) == (b.Rules.Key != "") && (s.Value != nil) == (b.Rules.Value != "")
}

// avroRest checks the payloads of a Shortcut.
type avroRest struct {
	key, value *format.Schema
	work       int
}

// AcceptsRest implements batch.RestChecker. It leaves much work to Validate, which has the limits.
func (a *avroRest) AcceptsRest(rest []byte, inKey bool) bool {
	schema := a.value
	if inKey {
		schema = a.key
	}
	work, err := schema.ValidateFrame(&format.Frame{Body: rest})
	a.work += work
	return err == nil && a.work <= pollWork
}

func (b *Batch) part(r *batch.Record, inKey, payload bool) error {
	frame, null, err := field.FrameOf(r, inKey)
	if null || err != nil {
		return err
	}
	a := b.find(&frame, inKey)
	if a == nil {
		if a, err = b.accept(&frame, inKey); err != nil {
			return err
		}
	}
	if !payload {
		return nil
	}
	if b.work > maxWork {
		return errTooMuchWork
	}
	if b.work-b.polled > pollWork {
		if b.polled = b.work; b.Request.Err() != nil {
			return memory.ErrFull
		}
	}
	work, err := a.schema.ValidateWithin(b.Request, &frame)
	if b.work += work; err != nil {
		return fmt.Errorf("schema %v: %w", a.ref, err)
	}
	return nil
}

func (b *Batch) find(frame *format.Frame, inKey bool) *accepted {
	for i := range b.accepted {
		a := &b.accepted[i]
		if a.ref.ID != frame.ID || a.inKey != inKey || a.ref.GUID != frame.GUID {
			continue
		}
		if !a.perMessage {
			return a
		}
		if indexes, _, err := frame.Protobuf(); err == nil && bytes.Equal(indexes, a.indexes) {
			return a
		}
	}
	return nil
}

func (b *Batch) accept(frame *format.Frame, inKey bool) (_ *accepted, err error) {
	a := accepted{ref: field.RefOf(frame), inKey: inKey}
	strategy, subject := b.Rules.Value, b.Topic+"-value"
	if inKey {
		strategy, subject = b.Rules.Key, b.Topic+"-key"
	}
	definition := b.definition(a.ref)
	if err := b.weigh(definition, inKey, strategy); err != nil {
		return nil, err
	}
	if strategy != config.TopicName {
		if subject, err = b.recordName(&a, frame); err != nil {
			return nil, err
		}
		if strategy == config.TopicRecordName {
			subject = b.Topic + "-" + subject
		}
	}
	if !b.isLive(subject, a.ref) {
		return nil, b.unregistered(a.ref, fmt.Sprintf(" under subject %.200q", subject))
	}
	// A reader of fields would wait at an unparsable schema forever.
	if a.schema == nil && (b.Rules.Payload || definition != nil && definition.Invalid != "" && b.fieldsAreRead(inKey)) {
		if a.schema, err = b.compile(a.ref, inKey); err != nil {
			return nil, err
		}
	}
	if b.accepted == nil || len(b.accepted) == maxAccepted {
		b.accepted = b.inline[:0]
	}
	b.accepted = append(b.accepted, a)
	return &b.accepted[len(b.accepted)-1], nil
}

func (b *Batch) isLive(subject string, ref field.Ref) bool {
	switch {
	case strings.HasPrefix(subject, ":."): // the title of a JSON schema must not select another context
		return false
	case ref.ID == 0:
		return b.Image.Schemas().LiveGUID(subject, meta.SchemaGUID(ref.GUID))
	}
	return b.Image.Schemas().Live(subject, ref.ID)
}

// recordName also sets what a holds of the schema.
func (b *Batch) recordName(a *accepted, frame *format.Frame) (name string, err error) {
	if a.schema, err = b.compile(a.ref, a.inKey); err != nil {
		return "", err
	}
	if a.perMessage = a.schema.Type() == format.Protobuf; a.perMessage {
		if a.indexes, _, err = frame.Protobuf(); err != nil {
			return "", err
		}
	}
	if name, err = a.schema.RecordNameAt(a.indexes); err == nil && name == "" {
		err = errors.New("the topic's subject name strategy needs a record name or a title, and the schema has none")
	}
	if err != nil {
		return "", fmt.Errorf("schema %v: %w", a.ref, err)
	}
	return name, nil
}

func (b *Batch) definition(ref field.Ref) *meta.Schema {
	if ref.ID == 0 {
		return b.Image.Schemas().ByGUID(meta.SchemaGUID(ref.GUID))
	}
	return b.Image.Schemas().ByID("", ref.ID)
}

func (b *Batch) compile(ref field.Ref, inKey bool) (*format.Schema, error) {
	definition := b.definition(ref)
	if definition == nil {
		return nil, b.unregistered(ref, "")
	}
	schema, err := b.Compile(b.Image.Schemas(), definition)
	if err != nil {
		b.Unregistered = b.Unregistered || !errors.Is(err, memory.ErrFull) // a reference may be missing
		return nil, fmt.Errorf("schema %v cannot be parsed: %w", ref, err)
	}
	if schema.Disputed() && !b.fieldsAreRead(inKey) { // Only a filter or an index would miss a record with an ambiguous index.
		return schema.Guessing(), nil
	}
	return schema, nil
}

func (b *Batch) unregistered(ref field.Ref, where string) error {
	b.Unregistered = true
	return fmt.Errorf("schema %v is not registered%s, or was deleted", ref, where)
}
