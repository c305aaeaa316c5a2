package schemas

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// saleSchemas describe the same sale in each format.
var saleSchemas = []sr.Schema{
	{Type: sr.TypeAvro, Schema: `{"type":"record","name":"Sale","fields":[{"name":"total","type":"int"},
		{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"id","type":"string"}]}}]}`},
	{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Sale { int32 total = 1; Customer customer = 2; } message Customer { string id = 1; }`},
	{Type: sr.TypeJSON, Schema: `{"type":"object","properties":{"total":{"type":"integer"}}}`},
}

// sale encodes a record whose key is its total.
func sale(topic string, schema sr.Schema, id, total int, customer string) *kgo.Record {
	value := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
	switch schema.Type {
	case sr.TypeAvro:
		body, err := avro.MustParse(schema.Schema).Encode(map[string]any{"total": total, "customer": map[string]any{"id": customer}})
		if err != nil {
			panic(err)
		}
		value = append(value, body...)
	case sr.TypeProtobuf:
		value = protowire.AppendVarint(append(value, 0, 1<<3), uint64(total))
		value = protowire.AppendBytes(append(value, 2<<3|2), protowire.AppendString([]byte{1<<3 | 2}, customer))
	default:
		value = fmt.Appendf(value, `{"total":%d,"customer":{"id":%q}}`, total, customer)
	}
	return &kgo.Record{Topic: topic, Key: fmt.Append(nil, total), Value: value}
}

func startSales(t *testing.T) *site.Site {
	s := site.StartWithRegistry(t, 3, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1", "group.share.min.heartbeat.interval.ms=300", "group.share.heartbeat.interval.ms=300")
	s.Healthy()
	return s
}

// awaitKeys repeats a command until it exits with a status and prints exactly these keys, in any order.
func awaitKeys(s *site.Site, status int, line, want string) {
	s.T.Helper()
	s.Eventually(func() error {
		r := s.Try(line + ` -f %k\n`)
		if got := strings.Join(slices.Sorted(strings.FieldsSeq(r.Stdout)), " "); got != want || r.Status != status {
			return fmt.Errorf("sluice %s: status %d and keys %q, want %d and %q: %s", line, r.Status, got, status, want, r.Stderr)
		}
		return nil
	})
}

// keyReader collects the distinct keys that a consumer receives.
type keyReader struct {
	*site.Site
	client *kgo.Client
	seen   map[string]bool
}

func readKeys(s *site.Site, topic string, opts ...kgo.Opt) *keyReader {
	opts = append(opts, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(200*time.Millisecond))
	return &keyReader{s, s.Connect(opts...), map[string]bool{}}
}

func (r *keyReader) await(want string) {
	r.T.Helper()
	r.Eventually(func() error {
		ctx, cancel := context.WithTimeout(r.T.Context(), 200*time.Millisecond)
		defer cancel()
		r.client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { r.seen[string(record.Key)] = true })
		if got := strings.Join(slices.Sorted(maps.Keys(r.seen)), " "); got != want {
			return fmt.Errorf("received the keys %q, want %q", got, want)
		}
		return nil
	})
}

func TestValidationAndFieldsOnBinary(t *testing.T) {
	t.Parallel()
	s, ctx := startSales(t), t.Context()
	s.Sluice("topic create sales -p 1 -r 3 -c confluent.value.schema.validation=true -c schema.validation.payload=true " +
		"-c sluice.compression.validate=false -c index.keys=field:$.customer.id")
	s.Sluice("topic create sales.large -c view.source=sales -c view.filter=field('$.total')>=20")
	s.Sluice("config set group c1 share.auto.offset.reset=earliest share.filter=field('$.customer.id')='c1'")
	s.Expect(1, "view sales.large|index.keys", "config set topic sales confluent.value.schema.validation=false schema.validation.payload=false")

	registry := registryOf(s)
	s.Eventually(func() error {
		return registry.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, "sales-value")[0].Err
	})
	ids := make([]int, len(saleSchemas))
	producer := s.Connect(kgo.UnknownTopicRetries(-1))
	for i, schema := range saleSchemas { // The leader may not know the schema yet.
		s.Eventually(func() error {
			created, err := registry.CreateSchema(ctx, "sales-value", schema)
			ids[i] = created.ID
			return err
		})
		s.Must(producer.ProduceSync(ctx, sale("sales", schema, ids[i], 10+i, "c1"), sale("sales", schema, ids[i], 20+i, "c2")).FirstErr())
	}

	rejects := func(text string, record *kgo.Record, opts ...kgo.Opt) {
		t.Helper()
		client := s.Connect(append(opts, kgo.UnknownTopicRetries(-1))...)
		defer client.Close()
		if client.OptValues(kgo.TransactionalID)[1] == true {
			s.Must(client.BeginTransaction())
		}
		record.Headers = []kgo.RecordHeader{{Key: "padding", Value: make([]byte, 1000)}} // so that compression pays
		if err := client.ProduceSync(ctx, record).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("%s: %v", text, err)
		}
	}
	truncated := func(i int) *kgo.Record {
		r := sale("sales", saleSchemas[i], ids[i], 99, "c1")
		r.Value = r.Value[:len(r.Value)-1]
		return r
	}
	rejects("Avro", truncated(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
	rejects("Protobuf", truncated(1), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	rejects("JSON in a transaction", truncated(2), kgo.TransactionalID("sales"))
	rejects("an unknown id", sale("sales", saleSchemas[0], 999, 99, "c1"))
	for input, want := range map[string]string{
		"plain text": "does not start with a schema ID",
		string(binary.BigEndian.AppendUint32([]byte{0}, uint32(ids[2]))) + `{"total":"1"}`: "field $.total",
	} {
		if r := s.Try("produce sales", input); r.Status == 0 || !strings.Contains(r.Stderr, "INVALID_RECORD") || !strings.Contains(r.Stderr, want) {
			t.Errorf("sluice produce: status %d, want an error with %q: %s", r.Status, want, r.Stderr)
		}
	}

	check := func(large, ofCustomer string) {
		t.Helper()
		awaitKeys(s, 0, "consume -e sales.large", large)
		awaitKeys(s, 0, "get sales c1 --by field:$.customer.id --history", ofCustomer)
		s.Await(`(?s)"indexed": ?\[\s*\{.*"scanned": ?\[\]`, "get sales c1 --by field:$.customer.id --history -o json")
	}
	check("20 21 22", "10 11 12")
	tryFilter := "view test sales field('$.total')<20"
	awaitKeys(s, 0, tryFilter+" --schema-registry "+s.RegistryURLs()[0], "10 11 12")
	producer.Close()
	s.Leader("sales").Kill()
	s.Must(s.Connect(kgo.UnknownTopicRetries(-1)).ProduceSync(ctx, sale("sales", saleSchemas[0], ids[0], 30, "c1")).FirstErr())
	rejects("on the new leader", truncated(0))
	check("20 21 22 30", "10 11 12 30")
	readKeys(s, "sales", kgo.ShareGroup("c1")).await("10 11 12 30")
}

func TestFieldsWaitForUnknownSchema(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ctx, schema := startSales(t), t.Context(), saleSchemas[0]
		s.Sluice("topic create sales -p 1 -r 3")
		importAs := func(id int, schema sr.Schema) {
			s.Eventually(func() error {
				registry := registryOf(s)
				if err := registry.SetMode(sr.WithParams(ctx, sr.Force), sr.ModeImport, "sales-value")[0].Err; err != nil {
					return err
				}
				_, err := registry.CreateSchemaWithIDAndVersion(ctx, "sales-value", schema, id, id)
				return err
			})
		}
		importAs(1, schema)
		producer := s.Connect(kgo.UnknownTopicRetries(-1))
		for _, r := range []*kgo.Record{
			sale("sales", schema, 1, 10, "c1"), sale("sales", saleSchemas[1], 77, 11, "c1"), sale("sales", schema, 1, 12, "c1"), sale("sales", schema, 1, 13, "c2"),
		} {
			s.Must(producer.ProduceSync(ctx, r).FirstErr())
		}
		const filter, lookup = "field('$.customer.id')='c1'", "get sales c1 --by field:$.customer.id --history"
		s.Expect(1, "needs confluent.value.schema.validation=true", "topic create sales.c1 -c view.source=sales -c view.filter="+filter)
		s.Sluice("config set topic sales confluent.value.schema.validation=true index.keys=field:$.customer.id")
		s.Sluice("topic create sales.c1 -c view.source=sales -c view.filter=" + filter)
		s.Sluice("config set group c1 share.auto.offset.reset=earliest share.filter=" + filter)

		// Nothing may remember the record as a miss, even through a crash of all brokers.
		early := readKeys(s, "sales.c1")
		early.await("10")
		early.client.Close()
		awaitKeys(s, 6, lookup, "10 12")
		awaitKeys(s, 6, "view test sales "+filter+" --keep-undecodable --schema-registry "+s.RegistryURLs()[0], "10 12")
		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start()
		s.Healthy()
		view, queue := readKeys(s, "sales.c1"), readKeys(s, "sales", kgo.ShareGroup("c1"))
		view.await("10")
		queue.await("10")
		awaitKeys(s, 6, lookup, "10 12")
		imported := s.Problem("schema_missing")
		s.Expect(1, "schema id 77.*: sales", "cluster health")

		importAs(77, saleSchemas[1])
		view.await("10 11 12")
		queue.await("10 11 12")
		awaitKeys(s, 0, lookup, "10 11 12")
		imported()
	})
}
