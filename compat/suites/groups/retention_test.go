package groups

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func startWithRetention(t *testing.T, brokers int) *site.Site {
	return site.Start(t, brokers, append(settings, "log.retention.check.interval.ms=2000")...)
}

func requireNoWarning(s *site.Site) {
	s.T.Helper()
	for _, f := range s.Health() {
		if f.Kind == "unread_expiring" {
			s.T.Fatalf("health warns: %+v", f)
		}
	}
}

// warnedGroups returns those of the names that health warns of, each followed by a space.
func warnedGroups(s *site.Site, names ...string) (groups string) {
	health := fmt.Sprint(s.Health())
	for _, name := range names {
		if strings.Contains(health, fmt.Sprintf("group %q loses", name)) {
			groups += name + " "
		}
	}
	return groups
}

func TestWarningOfTheAgeLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithRetention(t, 3)
		s.Sluice("topic create t -p 3 -c retention.ms=600000")
		s.Sluice("group seek stopped --topic t --to start")
		for p := range 3 {
			s.Sluice(fmt.Sprint("produce t -p ", p), "unread")
		}
		s.Sluice("group seek finished --topic t --to end")

		producer := s.Connect(kgo.TransactionalID("x")) // Only the marker follows the offset of this group.
		s.Sluice("topic create marked -c retention.ms=600000")
		s.Must(producer.BeginTransaction())
		s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "marked"}).FirstErr())
		s.Must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		s.Sluice("group seek finished --topic marked --to 1")

		time.Sleep(4 * time.Minute)
		requireNoWarning(s)
		time.Sleep(90 * time.Second)
		cleared := s.Problem("unread_expiring")
		s.Expect(0, `problem: .*"stopped" loses unread records to retention.ms in 4m: t/0.*t/1.*t/2\n`, "group describe stopped")
		if health := fmt.Sprint(s.Health()); strings.Contains(health, "finished") {
			t.Errorf("health names a group that has read everything: %s", health)
		}

		s.Sluice("config set topic t retention.ms=86400000")
		cleared()
		s.Expect(0, "^(unread\n){3}$", "consume t -g stopped -e")
	})
}

func TestWarningOfTheSizeLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithRetention(t, 1)
		s.Sluice("topic create t -c retention.ms=-1 -c retention.bytes=4194304 -c segment.bytes=1048576")
		s.Sluice("group seek stopped --topic t --to start")

		producer := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
		write := func(seconds int) {
			for range seconds {
				s.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 100_000)}).FirstErr())
				s.Sluice("group seek follows --topic t --to end")
				time.Sleep(time.Second)
			}
		}

		write(25)
		requireNoWarning(s)
		write(15)
		s.Expect(0, `"stopped" loses unread records to retention.bytes in 1\ds: t/0\n`, "group describe stopped")
		if health := fmt.Sprint(s.Health()); strings.Contains(health, "follows") {
			t.Errorf("health names a group that keeps up: %s", health)
		}

		cleared := s.Problem("unread_expiring")
		s.Sluice("group delete stopped --yes")
		cleared()
	})
}

func TestWarningOfShareGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startWithRetention(t, 3)
		s.Sluice("queue create jobs -p 1")
		s.Sluice("topic alter jobs -c retention.ms=60000 --yes")
		s.Sluice("topic create t -p 1 -c retention.ms=60000")
		s.Sluice("group seek stopped --share --topic t --to start")
		s.Sluice("group seek finished --share --topic t --to start")
		s.Sluice("produce jobs", "unread")
		s.Sluice("produce t", "unread")
		s.Sluice("consume t --share -g finished -n 1")

		warned := func() string { return warnedGroups(s, "finished", "jobs", "stopped") }
		requireNoWarning(s)
		s.Poll("the warnings", func() bool { return warned() == "jobs stopped " })
		s.Expect(0, `problem: .*"jobs" loses unread records to retention.ms in \d+s: jobs/0`, "group describe jobs")

		// A group that retention has overtaken is abandoned, unless it is a queue.
		s.Await(`"records": *0\b`, "topic describe -o json t")
		s.Sluice("produce jobs", "later")
		s.Sluice("produce t", "later")
		time.Sleep(45 * time.Second)
		if got := warned(); got != "finished jobs " {
			t.Errorf("health warns of: %s", got)
		}
	})
}

// joinShareGroup adds a member that never fetches. It stays for a session timeout.
func joinShareGroup(s *site.Site, client *kgo.Client, group, topic string) {
	s.T.Helper()
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", SubscribedTopicNames: []string{topic}}
	resp, err := req.RequestWith(s.T.Context(), client)
	s.Must(err)
	s.Must(kerr.ErrorForCode(resp.ErrorCode))
}

func TestWarningFollowsTheMembersOfShareGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, append(settings, "log.retention.check.interval.ms=2000", "offsets.retention.minutes=1")...)
		s.Sluice("queue create jobs -p 1")
		s.Sluice("topic alter jobs -c retention.ms=60000 --yes")
		s.Sluice("queue create idlejobs -p 1")
		s.Sluice("topic alter idlejobs -c retention.ms=60000 --yes")
		s.Sluice("topic create t -p 1 -c retention.ms=60000")
		s.Sluice("topic create other -p 1")
		s.Sluice("group seek idle --share --topic t --to start")
		time.Sleep(time.Minute)
		s.Sluice("group seek hung --share --topic t --to start")
		s.Sluice("group seek moved --share --topic t --to start")

		client := s.Connect()
		for _, when := range []string{"before a loss", "after a loss"} {
			for _, topic := range []string{"jobs", "idlejobs", "t"} {
				s.Sluice("produce "+topic, "unread")
			}
			for second := 0; second < 90; second += 5 {
				joinShareGroup(s, client, "hung", "t")
				joinShareGroup(s, client, "moved", "other")
				joinShareGroup(s, client, "jobs", "other")
				if got := warnedGroups(s, "hung", "idle", "idlejobs", "jobs", "moved"); second == 45 && got != "hung idlejobs jobs " {
					t.Errorf("%s, health warns of: %s", when, got)
				}
				time.Sleep(5 * time.Second)
			}
			s.Expect(0, `"records": *0\b`, "topic describe -o json t")
		}
	})
}
