package combination

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// A topic that validates holds JSON Schema records. Their schema id is in a header, so that the values remain text.
const (
	validation  = "confluent.value.schema.validation"
	fieldFilter = "field('$.region')='eu'"
	jobSchema   = `{"title":"Job","type":"object","properties":{"job":{"type":"string"}},"required":["job"]}`
	strategies  = "io.confluent.kafka.serializers.subject."
)

var validates = is(validation, "true")

// filter returns the filter that selects the topic's matching records.
func (t topic) filter() string {
	if validates(t.settings) {
		return fieldFilter
	}
	return filter
}

// registerSchema registers the one schema under the subject of a topic's strategy, and returns its id.
func (w *world) registerSchema(t topic) (id int) {
	registry, err := sr.NewClient(sr.URLs(w.RegistryURLs()...), sr.HTTPClient(process.HTTPClient(nil)))
	w.Must(err)

	subject := t.name + "-value"
	switch strings.TrimPrefix(t.settings["confluent.value.subject.name.strategy"], strategies) {
	case "RecordNameStrategy":
		subject = "Job"
	case "TopicRecordNameStrategy":
		subject = t.name + "-Job"
	}

	w.Eventually(func() error {
		created, err := registry.CreateSchema(w.T.Context(), subject, sr.Schema{Type: sr.TypeJSON, Schema: jobSchema})
		id = created.ID
		return err
	})

	return id
}

// jobValue returns the value of a write as JSON. A tombstone stays one.
func jobValue(w *write) string {
	switch {
	case w.value == "":
		return ""
	case w.matches:
		return fmt.Sprintf(`{"job":%q,"region":"eu"}`, w.value)
	}
	return fmt.Sprintf(`{"job":%q}`, w.value)
}

func (w *world) schemaHeader() kgo.RecordHeader {
	id, err := new(sr.ConfluentHeader).AppendEncode(nil, w.schemaID, nil)
	if err != nil {
		panic(err) // only an index can be invalid
	}
	return kgo.RecordHeader{Key: "__value_schema_id", Value: id}
}

// produceInvalid sends each topic that validates a record without a schema. The next audit would find it.
func (w *world) produceInvalid() {
	for _, t := range w.topics {
		if validates(t.settings) {
			w.Eventually(func() error { _, err := w.Match(1, "INVALID_RECORD", "produce -k invalid "+t.name); return err })
		}
	}
}

// TestWritesMatchAsRecorded compares each write's entry in the ledger with what its topic's filter finds in the record.
func TestWritesMatchAsRecorded(t *testing.T) {
	passes := map[string]func(*kgo.Record) bool{
		filter: func(r *kgo.Record) bool {
			return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "region" && string(h.Value) == "eu" })
		},
		fieldFilter: func(r *kgo.Record) bool {
			var job struct{ Region string }
			return json.Unmarshal(r.Value, &job) == nil && job.Region == "eu"
		},
	}
	for _, s := range []settings{{}, {validation: "true"}, {"cleanup.policy": "compact"}, {"cleanup.policy": "compact", validation: "true"}} {
		p := producer{world: &world{}, topic: topic{settings: s}, rng: stream(1, "writes")}
		for range 1000 {
			if w := p.draw(); w.matches != passes[p.topic.filter()](w.encode()) {
				t.Fatalf("topic with%s: the ledger has matches=%t for the value %q, but %s disagrees", s.words(""), w.matches, w.value, p.topic.filter())
			}
		}
	}
}
