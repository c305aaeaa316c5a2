package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
)

const (
	countSchema = `{"type":"record","name":"shop.Count","fields":[{"name":"n","type":"int"},{"name":"unit","type":"string"}]}`
	validCount  = "\x02\x02g"
)

func (r *rig) register(subject string, id int32, t format.Type, text string) {
	_, err := r.broker.Controller.Do(meta.ChangeSchemas{
		Epoch:   r.broker.Schemas.Schemas().Epoch(),
		Schemas: []meta.Schema{{ID: id, GUID: meta.SchemaGUID{byte(id)}, Type: string(t), Text: text}},
		Added:   []meta.SubjectVersion{{Subject: subject, Version: id, ID: id}},
	})
	if err != nil {
		r.t.Error(err)
	}
}

func withSchema(id int32, body string) batch.Record {
	return batch.Record{Value: append(format.AppendID(nil, id), body...)}
}

func batchWith(o batch.BuilderOptions, records ...batch.Record) batch.Batch {
	builder := batch.NewBuilder(o)
	for _, r := range records {
		r.Timestamp = time.Now().UnixMilli()
		builder.Add(r)
	}
	b, err := builder.Build()
	if err != nil {
		panic(err)
	}
	return b
}

func TestSchemaValidation(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	create := func(name string, settings ...string) *Topic {
		return r.create(name, 1, append(settings, config.ValueValidationKey, "true", "sluice.compression.validate", "false")...)
	}
	const strategy = "confluent.value.subject.name.strategy"
	ids, keys, payloads := create("ids"), create("keys", config.KeyValidationKey, "true"), create("payloads", "schema.validation.payload", "true")
	byRecord, byBoth := create("byRecord", strategy, string(config.RecordName)), create("byBoth", strategy, string(config.TopicRecordName))
	for _, subject := range []string{"ids-value", "keys-value", "payloads-value", "shop.Count", "byBoth-shop.Count"} {
		r.register(subject, 1, format.Avro, countSchema)
	}
	for _, subject := range []string{"keys-key", "payloads-value", "shop.First"} {
		r.register(subject, 2, format.Protobuf, `syntax = "proto3"; package shop; message First { string name = 1; } message Second {}`)
	}
	r.register("payloads-value", 3, format.JSON, `{"properties":{"total":{"type":"number"}}}`)
	r.register("ids-value", 4, format.Avro, `"int"`)
	deleted := meta.ChangeSchemas{Updated: []meta.SubjectVersion{{Subject: "ids-value", Version: 4, ID: 4, Deleted: true}}}
	if _, err := r.broker.Controller.Do(deleted); err != nil {
		t.Fatal(err)
	}
	good := withSchema(1, validCount)
	header := func(guid byte) []batch.RecordHeader {
		return []batch.RecordHeader{{Key: format.ValueHeader, Value: format.AppendGUID(nil, format.GUID{guid})}}
	}
	keyed := batch.Record{Key: withSchema(2, "\x00").Value, Value: good.Value}
	for _, tc := range []struct {
		topic         *Topic
		first, second batch.Record
		want          string // in the error of the second record
	}{
		{ids, good, withSchema(1, "any bytes"), ""},
		{ids, good, batch.Record{}, ""},
		{ids, good, batch.Record{Value: []byte("x"), Headers: header(1)}, ""},
		{ids, good, batch.Record{Value: good.Value, Headers: header(2)}, "GUID 02000000"},
		{ids, good, batch.Record{Value: good.Value[:4]}, "does not start with a schema ID"},
		{ids, batch.Record{}, batch.Record{Value: []byte{}}, "does not start with a schema ID"},
		{ids, good, withSchema(2, ""), `id 2 is not registered under subject "ids-value"`},
		{ids, good, withSchema(4, ""), "was deleted"},
		{keys, keyed, good, ""},
		{keys, good, batch.Record{Key: []byte("plain")}, "key: "},
		{keys, keyed, batch.Record{Key: good.Value}, `"keys-key"`},
		{payloads, good, withSchema(3, `{"total":1}`), ""},
		{payloads, good, withSchema(1, "\x02\x08g"), "$.unit"},
		{payloads, good, withSchema(2, "\x00\x0a\x01\xff"), "$.name"},
		{payloads, good, withSchema(3, `{"total":"1"}`), "$.total"},
		{byRecord, good, withSchema(2, "\x00"), ""},
		{byRecord, withSchema(2, "\x00"), withSchema(2, "\x02\x02"), `"shop.Second"`},
		{byRecord, good, withSchema(3, "{}"), "needs a record name"},
		{byRecord, good, withSchema(9, ""), "id 9 is not registered"},
		{byBoth, good, withSchema(2, "\x00"), `"byBoth-shop.First"`},
	} {
		for _, codec := range []batch.Codec{batch.None, batch.Snappy} {
			what, before := fmt.Sprintf("%s, %v, %q", tc.topic.Name, codec, tc.second.Value), tc.topic.Partitions[0].LogEnd()
			p := c.produceOne(tc.topic, -1, batchWith(batch.BuilderOptions{Codec: codec}, tc.first, tc.second), 12)
			if tc.want == "" {
				wantCode(t, what, p.ErrorCode, nil)
				continue
			}
			wantCode(t, what, p.ErrorCode, kerr.InvalidRecord)
			if len(p.ErrorRecords) != 1 || p.ErrorRecords[0].RelativeOffset != 1 || !strings.Contains(*p.ErrorRecords[0].ErrorMessage, tc.want) ||
				tc.topic.Partitions[0].LogEnd() != before {
				t.Errorf("%s: %d record errors, want one with %q and nothing written: %s", what, len(p.ErrorRecords), tc.want, *p.ErrorMessage)
			}
		}
	}
}

// A broker that lags learns of a schema through the refresh, or fails to. Neither may reorder pipelined batches.
func TestUnknownSchemaKeepsOrder(t *testing.T) {
	r := newRig(t, rigOptions{})
	topic := r.create("t", 1, config.ValueValidationKey, "true")
	r.register("t-value", 1, format.Avro, countSchema)
	var refreshes atomic.Int32
	r.broker.Schemas = catalog.New(r.broker.Controller.Image, func(done func(error)) {
		if refreshes.Add(1) == 1 {
			done(errors.New("no controller"))
			return
		}
		go func() {
			r.register("t-value", 2, format.Avro, `"null"`)
			done(nil)
		}()
	})
	c := r.dial()
	var requests []kmsg.Request
	for sequence, id := range []int32{2, 1} {
		o := batch.BuilderOptions{Producer: &batch.Producer{ID: 7, BaseSequence: int32(sequence)}}
		req := produceRequest(topic, -1, batchWith(o, withSchema(id, "")), 0)
		req.SetVersion(12)
		requests = append(requests, req)
	}
	for _, want := range [][]string{{"19 at -1", "19 at -1"}, {"0 at 0", "0 at 1"}} {
		var got []string
		for _, req := range requests {
			c.send(req)
		}
		for _, req := range requests {
			p := c.receive(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			got = append(got, fmt.Sprint(p.ErrorCode, " at ", p.BaseOffset))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if n := refreshes.Load(); n != 2 {
		t.Errorf("%d refreshes", n)
	}
}

// An id that a reader of fields cannot use would stop it permanently, because an id is never rebound.
func TestUnparsableSchemaIsRejectedWhereFieldsAreRead(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	plain, indexed := r.create("a", 1, config.ValueValidationKey, "true"), r.create("b", 1, config.ValueValidationKey, "true", "index.keys", "field:$.n")
	if _, err := r.broker.Controller.Do(meta.ChangeSchemas{
		Schemas: []meta.Schema{{ID: 1, GUID: meta.SchemaGUID{1}, Type: "XML", Text: "<a/>", Invalid: "unknown type"}},
		Added:   []meta.SubjectVersion{{Subject: "a-value", Version: 1, ID: 1}, {Subject: "b-value", Version: 1, ID: 1}},
	}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, "no reader", c.produceOne(plain, -1, batchWith(batch.BuilderOptions{}, withSchema(1, "")), 12).ErrorCode, nil)
	wantCode(t, "an index", c.produceOne(indexed, -1, batchWith(batch.BuilderOptions{}, withSchema(1, "")), 12).ErrorCode, kerr.InvalidRecord)
}

func TestSchemasOfOneBatchMustFitInTheCache(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	plain, indexed := r.create("a", 1, config.ValueValidationKey, "true"), r.create("b", 1, config.ValueValidationKey, "true", "index.keys", "field:$.n")
	var records []batch.Record
	for id := int32(1); id <= 3; id++ {
		text := fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}%s`, id, strings.Repeat(" ", 600<<10))
		r.register("a-value", id, format.Avro, text)
		r.register("b-value", id, format.Avro, text)
		records = append(records, withSchema(id, ""), withSchema(1, ""))
	}
	produce := func(topic *Topic, records []batch.Record) int16 {
		return c.produceOne(topic, -1, batchWith(batch.BuilderOptions{}, records...), 12).ErrorCode
	}
	wantCode(t, "no reader", produce(plain, records), nil)
	wantCode(t, "two schemas", produce(indexed, records[:4]), nil)
	wantCode(t, "three schemas", produce(indexed, records), kerr.InvalidRecord)
}
