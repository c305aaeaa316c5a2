package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/partitioning"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// The limits of a request that produces records.
const (
	// MaxRecordsBytes limits the body.
	MaxRecordsBytes = 1 << 20
	maxRecords      = 1000
	// maxEncodedBytes limits the keys and values, which a schema's defaults can make larger than the body.
	maxEncodedBytes = 4 << 20
	// bodyCopies estimates the memory of a decoded body of empty objects, as a multiple of its size.
	bodyCopies = 16
)

// jsonEncoding stores a JSON value as its text.
const jsonEncoding = "json"

type newRecords struct {
	Records        []json.RawMessage `json:"records"`
	KeyEncoding    string            `json:"key_encoding"`
	ValueEncoding  string            `json:"value_encoding"`
	HeaderEncoding string            `json:"header_encoding"`
	KeySchema      string            `json:"key_schema"`
	ValueSchema    string            `json:"value_schema"`
	KeyMessage     string            `json:"key_message"`
	ValueMessage   string            `json:"value_message"`
	Partitioner    string            `json:"partitioner"`
	Idempotent     bool              `json:"idempotent"` // accepted for older callers; every write is
}

type newRecord struct {
	Key       json.RawMessage `json:"key"`
	Value     json.RawMessage `json:"value"`
	Partition *int32          `json:"partition"`
	Headers   []struct {
		Key   string          `json:"key"`
		Value json.RawMessage `json:"value"`
	} `json:"headers"`
}

type producedRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Timestamp int64  `json:"timestamp_ms"`
}

// produceRecords converts all records before it sends any.
func produceRecords(ctx context.Context, c *ops.Client, r *Request) ([]producedRecord, error) {
	if err := memory.HoldFrom(ctx).Grow(bodyCopies * len(r.body)); err != nil {
		return nil, err
	}
	var body newRecords
	if err := decodeStrictly(r.body, &body); err != nil {
		return nil, err
	}
	if err := body.check(); err != nil {
		return nil, err
	}
	encoders, err := r.Registry.Encoders(ctx, r.topic, schemas.Choice{Part: schemas.Key, Schema: body.KeySchema, Message: body.KeyMessage},
		schemas.Choice{Part: schemas.Value, Schema: body.ValueSchema, Message: body.ValueMessage})
	if err != nil {
		return nil, err
	}
	all, size := make([]*kgo.Record, len(body.Records)), 0
	for i, text := range body.Records {
		if all[i], err = body.record(r.topic, text); err == nil {
			err = encoders.Encode(ctx, all[i])
		}
		if err != nil {
			return nil, fmt.Errorf("no record was written: record %d: %w", i, err)
		}
		if size += len(all[i].Key) + len(all[i].Value); size > maxEncodedBytes {
			return nil, invalid("no record was written: the encoded records exceed %d MiB; send fewer", maxEncodedBytes>>20)
		}
	}
	if err := memory.HoldFrom(ctx).Grow(2 * size); err != nil {
		return nil, err
	}
	if err := r.place(ctx, c, body.Partitioner, all); err != nil {
		return nil, err
	}
	if err := records.ProduceAll(ctx, c, all, records.Delivery{DryRun: r.dryRun}); err != nil || r.dryRun {
		return []producedRecord{}, err
	}
	r.Status = http.StatusCreated
	produced := make([]producedRecord, len(all))
	for i, rec := range all {
		produced[i] = producedRecord{rec.Topic, rec.Partition, rec.Offset, rec.Timestamp.UnixMilli()}
	}
	return produced, nil
}

// place applies the partitioner, and warns of the first record that would not replace the value of its key.
func (r *Request) place(ctx context.Context, c *ops.Client, name string, all []*kgo.Record) error {
	partitioner, err := partitioning.Named("partitioner", name)
	if err != nil {
		return err
	}

	// Only a dry run checks values, because a request that reads first is too slow for steady writes.
	checked := slices.DeleteFunc(slices.Clone(all), func(rec *kgo.Record) bool {
		return !partitioning.ByKey(rec) || rec.Value != nil && !r.dryRun
	})
	judge := partitioner.JudgeSuspects
	if r.dryRun {
		judge = partitioner.Judge
	}
	found, err := judge(ctx, c, checked...)
	if err != nil {
		return err
	}
	if found.Text != "" {
		r.Warnings = append(r.Warnings, found.Warning(`send it with "partitioner": %q`))
	}

	if !partitioner.Chosen {
		return nil
	}
	details, err := c.Topics(ctx, r.topic)
	if err != nil {
		return err
	}
	partitioner.Assign(all, len(details[0].Partitions))
	return nil
}

// check also sets the encoding of a part that has a schema.
func (b *newRecords) check() error {
	switch {
	case len(b.Records) == 0 || len(b.Records) > maxRecords:
		return invalid("records must have 1 to %d elements", maxRecords)
	case b.KeySchema != "" && b.KeyEncoding != "", b.ValueSchema != "" && b.ValueEncoding != "":
		return invalid("a key or value can have a schema or an encoding, not both")
	}
	for _, name := range []string{b.KeyEncoding, b.ValueEncoding, b.HeaderEncoding} {
		if _, err := ask.ParseEncoding(name); err != nil && name != jsonEncoding {
			return invalid("unknown encoding %.40q: must be json or one of %v", name, ask.Encodings)
		}
	}
	if b.KeySchema != "" {
		b.KeyEncoding = jsonEncoding
	}
	if b.ValueSchema != "" {
		b.ValueEncoding = jsonEncoding
	}
	return nil
}

func (b *newRecords) record(topic string, text []byte) (rec *kgo.Record, err error) {
	var given newRecord
	if err := decodeStrictly(text, &given); err != nil {
		return nil, err
	}
	rec = &kgo.Record{Topic: topic, Partition: -1}
	if given.Partition != nil {
		if rec.Partition = *given.Partition; rec.Partition < 0 {
			return nil, invalid("the partition must not be negative")
		}
	}
	if given.Value == nil {
		return nil, invalid("the value is missing; use null for a tombstone")
	}
	if rec.Key, err = bytesOf("key", given.Key, b.KeyEncoding); err != nil {
		return nil, err
	}
	for _, h := range given.Headers {
		value, err := bytesOf("header", h.Value, b.HeaderEncoding)
		if err != nil {
			return nil, err
		}
		rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: h.Key, Value: value})
	}
	rec.Value, err = bytesOf("value", given.Value, b.ValueEncoding)
	return rec, err
}

// bytesOf returns nil for null and for a missing field.
func bytesOf(name string, value json.RawMessage, encodingName string) ([]byte, error) {
	if value == nil || string(value) == "null" {
		return nil, nil
	}
	if encodingName == jsonEncoding {
		var compact bytes.Buffer
		err := json.Compact(&compact, value)
		return compact.Bytes(), err
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return nil, invalid("the %s must be a string; for other JSON, set %[1]s_encoding to json or name a schema", name)
	}
	encoding, _ := ask.ParseEncoding(encodingName) // check has accepted it.
	b, err := encoding.Decode(text)
	if err != nil {
		return nil, invalid("the %s is not %s", name, encoding)
	}
	return append([]byte{}, b...), nil
}
