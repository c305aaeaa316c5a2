package schemas

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestValidationChangesAtRunTime alters one setting at a time, and expects the opposite result for the same record.
//
// Dynamic settings: confluent.key.schema.validation, confluent.key.subject.name.strategy, confluent.value.schema.validation,
// confluent.value.subject.name.strategy, schema.validation.payload.
func TestValidationChangesAtRunTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.StartWithRegistry(t, 1, fewShards...)
		s.Sluice("topic create sales -p 1")
		id := register(s, registryOf(s), "Sale", saleSchemas[0])
		framed := sale("sales", saleSchemas[0], id, 1, "c1").Value
		truncated := framed[:len(framed)-1]
		expect := func(want error) {
			t.Helper()
			s.Eventually(func() error {
				client := s.Connect()
				defer client.Close()
				err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "sales", Key: framed, Value: truncated}).FirstErr()
				if !errors.Is(err, want) {
					return fmt.Errorf("got the error %w, want %w", err, want)
				}
				return nil
			})
		}
		const byRecordName = "io.confluent.kafka.serializers.subject.RecordNameStrategy"
		expect(nil)
		for _, step := range []struct {
			setting string
			want    error
		}{
			{"confluent.key.schema.validation=true", kerr.InvalidRecord},
			{"confluent.key.subject.name.strategy=" + byRecordName, nil},
			{"confluent.value.schema.validation=true", kerr.InvalidRecord},
			{"confluent.value.subject.name.strategy=" + byRecordName, nil},
			{"schema.validation.payload=true", kerr.InvalidRecord},
		} {
			s.Sluice("config set topic sales " + step.setting)
			expect(step.want)
		}
	})
}
