package schemas

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestValuesAsPrinted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSales(t)
		s.Sluice("topic create visits -p 1 -r 3 -c confluent.value.schema.validation=true -c index.keys=field:$.at,field:$.id " +
			"-c retention.policy=acked -c retention.acked.groups=workers")
		s.Sluice("topic create drafts -p 1 -r 3")
		for _, subject := range []string{"visits-value", "drafts-value"} {
			s.Eventually(func() error {
				_, err := registryOf(s).CreateSchema(t.Context(), subject, sr.Schema{Schema: `{"type":"record","name":"Visit","fields":[
				{"name":"at","type":{"type":"long","logicalType":"local-timestamp-micros"}},
				{"name":"id","type":{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}}]}`})
				return err
			})
		}
		var lines strings.Builder
		for i := range 3 {
			fmt.Fprintf(&lines, `%d|{"at":"2026-01-31T09:30:00.00000%[1]d","id":1234567890123456789%[1]d}`+"\n\n", i)
		}
		s.Sluice("produce visits -K| --value-schema latest", lines.String())

		for i, filter := range []string{"field('$.at')='2026-01-31T09:30:00.000001'", "field('$.id')=12345678901234567891"} {
			s.Sluice(fmt.Sprintf("topic create visits.%d -c view.source=visits -c view.filter=%s", i, filter))
			awaitKeys(s, 0, fmt.Sprint("consume -e visits.", i), "1")
		}
		for _, get := range []string{"get visits 2026-01-31T09:30:00.000001 --by field:$.at", "get visits 12345678901234567891 --by field:$.id"} {
			awaitKeys(s, 0, get+" --history", "1")
			s.Await(`(?s)"indexed": ?\[\s*\{.*"scanned": ?\[\]`, get+" --history -o json")
		}

		for filter, reason := range map[string]string{"field('$.when')=1": "does not exist", "field('$.at')>'today'": "a time such as", "json('$.id')=1": "not JSON"} {
			s.Expect(1, reason, "topic create visits.bad -c view.source=visits -c view.filter="+filter)
			s.Expect(1, reason, "config set group workers share.filter="+filter)
		}
		s.Sluice("config set group workers share.filter=field('$.id')=12345678901234567891")
		awaitKeys(s, 0, "consume visits --share -g workers -n 1", "1")

		s.Eventually(func() error {
			if r := s.Try("produce drafts", "{}\n{}\n"); r.Status != 0 || strings.Count(r.Stderr, "--value-schema latest") != 1 {
				return fmt.Errorf("want one warning, got status %d and %s", r.Status, r.Stderr)
			}
			return nil
		})
	})
}
