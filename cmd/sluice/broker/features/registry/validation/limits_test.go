package validation

import (
	"errors"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
)

func TestRecordsShareTheWorkOfABatch(t *testing.T) {
	for _, c := range []struct {
		typ          format.Type
		schema, body string
		records      int // that take about 10,000 units of work
	}{
		{format.Avro, `{"type":"array","items":"null"}`, "\xd0\x0f\x00", 10},
		{format.JSON, `{"allOf":[{},{},{},{},{},{},{},{},{}]}`, "1", 57},
	} {
		schema, err := format.Parse(c.typ, c.schema, nil)
		if err != nil {
			t.Fatal(err)
		}
		b := Batch{Request: t.Context(),
			Rules: config.Validation{Value: config.TopicName, Payload: true}, work: maxWork - 10_000,
			accepted: []accepted{{ref: field.Ref{ID: 1}, schema: schema}},
		}
		record, passed := batch.Record{Value: append(format.AppendID(nil, 1), c.body...)}, 0
		for ; passed < 1000; passed++ {
			if err = b.Validate(&record); err != nil {
				break
			}
		}
		if passed != c.records || !errors.Is(err, errTooMuchWork) {
			t.Errorf("%s: %d records passed, want %d: %v", c.typ, passed, c.records, err)
		}
	}
}
