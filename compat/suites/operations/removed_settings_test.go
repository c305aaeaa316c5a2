//go:build synctests

package operations

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

const briefRetention = "log.retention.ms=8000"

// replaceSettings sends the older AlterConfigs, as a script does that means to change only max.message.bytes.
func replaceSettings(s *site.Site, topic string) error {
	client := s.Connect()
	defer client.Close()

	change := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("2000000")}}
	results, err := kadm.NewClient(client).AlterTopicConfigsState(s.T.Context(), change, topic)
	s.Must(err)
	return results[0].Err
}

func awaitEmpty(s *site.Site, topic string) {
	s.T.Helper()
	s.Await(`"records": *0\b`, "topic describe -o json "+topic)
}

func TestRemovedRetentionKeepsRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, briefRetention, "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1000")
		for _, topic := range []string{"ledger", "scratch", "script", "confirmed"} {
			s.Sluice("topic create " + topic + " -p 1 -c retention.ms=-1")
			s.Produce(topic, 0, 10)
		}
		s.Sluice("queue create jobs -p 1")
		time.Sleep(10 * time.Second)

		for _, topic := range []string{"jobs", "dlq.jobs"} {
			if err := replaceSettings(s, topic); !errors.Is(err, kerr.PolicyViolation) {
				t.Errorf("%s: %v", topic, err)
			}
		}
		s.Expect(5, "retention.policy=acked", "topic alter jobs --unset retention.policy --unset retention.acked.groups")
		s.Must(replaceSettings(s, "ledger"))
		s.Must(replaceSettings(s, "scratch"))
		s.Sluice("topic alter script --unset retention.ms")
		s.Sluice("topic alter confirmed --unset retention.ms --yes")
		awaitEmpty(s, "confirmed")

		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start()
		s.Healthy()
		cleared := s.Problem("deletion_delayed")
		time.Sleep(20 * time.Second)
		s.Holds("scratch", 0, 10)
		s.Holds("script", 0, 10)

		s.Expect(0, "^changed [^\n]*\n(changed [^\n]*\n)?$", "topic alter ledger script -c retention.ms=-1")
		s.Expect(0, "this deletes .*older than retention.ms=8000", "topic alter scratch -c retention.ms=8000")
		cleared()
		awaitEmpty(s, "scratch")
		s.Holds("ledger", 0, 10)
		s.Await("deleted", "queue delete jobs --yes")
	})
}

func TestRemovedRetentionEndsAfterADay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		isolate.Extend(removal.Delay)
		s := site.Start(t, 1, briefRetention, "log.retention.check.interval.ms=30000")
		s.Sluice("topic create ledger -p 1 -c retention.ms=-1")
		s.Sluice("config set broker log.retention.ms=-1")
		s.Sluice("topic create inherits -p 1")
		s.Produce("ledger", 0, 10)
		s.Produce("inherits", 0, 10)
		time.Sleep(10 * time.Second)
		s.Must(replaceSettings(s, "ledger"))
		s.Sluice("config set broker --unset log.retention.ms")

		s.Stop()
		time.Sleep(removal.Delay - 5*time.Minute)
		s.Start()
		time.Sleep(3 * time.Minute)
		s.Holds("ledger", 0, 10)
		s.Holds("inherits", 0, 10)

		s.Expect(0, "records of inherits that are older than retention.ms=8000", "config set broker log.retention.ms=8000 --dry-run")

		cleared := s.Problem("deletion_delayed")
		time.Sleep(4 * time.Minute)
		cleared()
		awaitEmpty(s, "ledger")
		awaitEmpty(s, "inherits")
	})
}
