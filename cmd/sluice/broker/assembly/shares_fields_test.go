package assembly

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/format"
)

func (q *queue) register(id int32) {
	_, err := q.Controller.Do(meta.ChangeSchemas{
		Schemas: []meta.Schema{{ID: id, GUID: meta.SchemaGUID{byte(id)}, Type: "JSON", Text: "{}"}},
		Added:   []meta.SubjectVersion{{Subject: "jobs-value", Version: id, ID: id}},
	})
	q.must(err)
}

// produceWith appends JSON values with a schema id in their header. Like a mirror, it does not validate them.
func (q *queue) produceWith(id int32, values ...string) {
	b := batch.NewBuilder(batch.BuilderOptions{})
	for _, v := range values {
		b.Add(batch.Record{
			Timestamp: time.Now().UnixMilli(), Value: []byte(v),
			Headers: []batch.RecordHeader{{Key: format.ValueHeader, Value: format.AppendID(nil, id)}},
		})
	}
	q.append(b.Build())
}

func TestQueueWaitsForUnknownSchema(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.register(1)
		q.produceWith(1, "1", "20")
		q.produceWith(2, "2", "30")
		q.produceWith(1, "40")
		if d := q.fetch(); !errors.Is(d.err, kerr.InvalidConfig) {
			t.Fatalf("without validation: %v, %v", d.values, d.err)
		}
		q.set(meta.ResourceTopic, "jobs", config.ValueValidationKey+"=true")
		time.Sleep(time.Minute)
		q.ackAll(q.expect("20"), ackAccept)
		for range 2 {
			q.expect("")
			if p := q.problems("schema_missing"); len(p) != 1 || p[0].Topics[0] != "jobs" || !strings.Contains(p[0].Text, "schema id 2") {
				t.Errorf("the problems are %+v", p)
			}
			q.restart()
		}
		q.expect("")
		q.register(2)
		time.Sleep(time.Minute)
		q.expect("30 40")
		if p := q.problems("schema_missing"); len(p) > 0 {
			t.Errorf("the problems are still %+v", p)
		}
	}, "share.filter=field('$') > 10")
}

// A dead letter often is a record that no schema describes, and rejecting it would stop the queue.
func TestDeadLettersAreNotValidated(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.create("dlq.jobs", "errors.deadletterqueue.group.enable=true", config.ValueValidationKey+"=true", "schema.validation.payload=true")
		q.produce("a")
		q.ackAll(q.expect("a"), ackReject)
		time.Sleep(time.Minute)
		if end := q.Engine.Get("dlq.jobs", 0).HighWatermark(); end != 1 {
			t.Errorf("there are %d dead letters", end)
		}
		q.expectStart(1)
	}, "errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
}
