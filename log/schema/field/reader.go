package field

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

// Ref is the id or GUID by which a record names its schema.
type Ref struct {
	ID   int32 // zero for a GUID
	GUID format.GUID
}

// RefOf returns the schema that a frame names.
func RefOf(f *format.Frame) Ref { return Ref{f.ID, f.GUID} }

// String returns "id 7", or "GUID" and the GUID.
func (r Ref) String() string {
	if r.ID == 0 {
		return "GUID " + r.GUID.String()
	}
	return fmt.Sprint("id ", r.ID)
}

// FrameOf parses the key or the value of a record. null reports that there is none.
func FrameOf(r *batch.Record, inKey bool) (f format.Frame, null bool, err error) {
	data, name := r.Value, format.ValueHeader
	if inKey {
		data, name = r.Key, format.KeyHeader
	}
	if data == nil {
		return f, true, nil
	}
	var header []byte
	if r.HeaderCount() > 0 {
		header = lastHeader(r, name)
	}
	f, err = format.ParseFrame(data, header)
	return f, false, err
}

func lastHeader(r *batch.Record, name string) (last []byte) {
	for value := range r.HeaderValues(name) {
		last = value
	}
	return last
}

// Source returns the schema that a record names, or the reason why it is not available.
type Source func(Ref) (*format.Schema, error)

// Reader implements selector.Schemas.
func (s Source) Reader(path *selector.FieldPath) selector.FieldReader {
	return &reader{source: s, path: path}
}

func (s Source) has(ref Ref) func() bool {
	return func() bool {
		_, err := s(ref)
		return err == nil
	}
}

// maxPlans bounds the schemas that a reader remembers.
const maxPlans = 64

type reader struct {
	source Source
	path   *selector.FieldPath
	last   *plan
	plans  map[Ref]*plan
}

// plan reads one path from records of one schema.
type plan struct {
	ref    Ref
	schema *format.Schema
	avro   *avroPlan
	// protobuf is for the message that indexes selects.
	protobuf *protoPlan
	indexes  []byte
	// If the indexes are ambiguous, protobuf reads only the former value.
	ambiguous bool
	former    selector.FieldValue
}

// Read implements selector.FieldReader.
func (r *reader) Read(record *batch.Record) (selector.FieldValue, error) {
	frame, null, err := FrameOf(record, r.path.InKey)
	switch {
	case null:
		return missing, nil
	case err != nil:
		return malformed, nil
	}
	if ref := RefOf(&frame); r.last == nil || r.last.ref != ref {
		if r.last, err = r.planFor(ref); err != nil {
			return missing, err
		}
	}
	switch p := r.last; {
	case p.avro != nil && p.schema.Avro().Kind == format.AvroBytes:
		return p.avro.readBare(frame.Body), nil
	case p.avro != nil:
		return p.avro.read(frame.Body), nil
	case p.schema.Type() == format.Protobuf:
		return p.readProtobuf(&frame, r.path), nil
	}
	return r.path.InJSON(frame.Body), nil
}

func (r *reader) planFor(ref Ref) (*plan, error) {
	if p := r.plans[ref]; p != nil {
		return p, nil
	}
	schema, err := r.source(ref)
	if err != nil {
		return nil, &selector.UnknownSchemaError{Schema: ref.String(), Reason: err, Arrived: r.source.has(ref)}
	}
	p := &plan{ref: ref, schema: schema}
	if schema.Type() == format.Avro {
		p.avro = newAvroPlan(layoutOf(schema), r.path)
	}
	if r.plans == nil || len(r.plans) >= maxPlans || schema.MemoryBytes() > largeSchema {
		r.plans = make(map[Ref]*plan)
	}
	r.plans[ref] = p
	return p, nil
}

// largeSchema is the size above which a reader keeps only one schema, because that may have left the Source's cache.
const largeSchema = 256 << 10

func (p *plan) readProtobuf(frame *format.Frame, path *selector.FieldPath) selector.FieldValue {
	indexes, payload, err := frame.Protobuf()
	if err != nil {
		return malformed
	}
	if p.protobuf == nil || !bytes.Equal(indexes, p.indexes) {
		message, err := p.schema.Guessing().Message(indexes)
		if err != nil {
			return malformed
		}
		_, err = p.schema.Message(indexes)
		p.protobuf, p.indexes, p.ambiguous = newProtoPlan(message, path), append(p.indexes[:0], indexes...), err != nil
	}
	v := p.protobuf.read(payload)
	if p.ambiguous {
		p.former = v
		return selector.FieldValue{Kind: selector.Malformed, Former: cmp.Or(v.Former, &p.former)}
	}
	return v
}
