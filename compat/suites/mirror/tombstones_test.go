package mirror

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// compactAway writes to a topic until compaction has removed the records that match.
func (s *side) compactAway(topic string, match func(*kgo.Record) bool) {
	s.T.Helper()
	s.Eventually(func() error {
		if s.write(s.kafka, topic, 0, 20); slices.ContainsFunc(s.read(topic, kgo.ReadUncommitted()), match) {
			return fmt.Errorf("%s is not compacted", topic)
		}
		return nil
	})
}

func TestMissedTombstonesStopPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1, "log.cleaner.backoff.ms=100"), startSite(t, 3, "default.replication.factor=3", "log.cleaner.enable=false")
		const short, long = 2000, 3600000
		for topic, retention := range map[string]int{"tombstone": short, "marker": short, "quiet": short, "lowered": long, "timely": long} {
			old.Sluice(fmt.Sprintf("topic create %s -p 1 -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01 "+
				"-c delete.retention.ms=%d", topic, retention))
			ancient := &kgo.Record{Topic: topic, Key: []byte("gone"), Value: []byte("v"), Timestamp: time.Now().AddDate(-1, 0, 0)}
			old.Must(old.kafka.ProduceSync(t.Context(), ancient).FirstErr())
		}
		old.compactAway("timely", func(r *kgo.Record) bool { return r.Offset == 1 })
		open := old.begin("a", "marker", 0)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		topics := []string{"tombstone", "marker", "quiet", "lowered", "timely"}
		for _, topic := range topics {
			s.awaitCopy(old, topic)
		}

		s.Sluice("mirror pause m")
		old.Sluice("topic alter lowered -c delete.retention.ms=100")
		old.Must(open.EndTransaction(t.Context(), kgo.TryAbort))
		for _, topic := range []string{"tombstone", "lowered"} {
			old.Must(old.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("gone")}).FirstErr())
			old.compactAway(topic, func(r *kgo.Record) bool { return string(r.Key) == "gone" })
		}
		end := old.listed(old.ListEndOffsets, "timely")[0]
		old.compactAway("timely", func(r *kgo.Record) bool { return r.Offset == end })
		for _, b := range s.Brokers {
			b.Kill()
		}
		old.compactAway("marker", func(r *kgo.Record) bool { return r.Attrs.IsTransactional() })
		old.Must(old.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "quiet", Key: []byte("new"), Value: []byte("v")}).FirstErr())
		for _, b := range s.Brokers {
			s.Must(b.Launch())
		}
		for _, b := range s.Brokers {
			s.Must(b.AwaitReady())
		}

		resume := func() {
			s.Await("", "mirror resume m")
			for topic, end := range map[string]int{"tombstone": 1, "lowered": 1, "marker": 6} {
				s.Await(fmt.Sprintf(`%s +0 +%d .* stopped: .*may have removed tombstones`, topic, end), "mirror status m")
			}
			s.awaitCopy(old, "quiet")
			s.awaitCopy(old, "timely")
		}
		resume()
		for _, topic := range []string{"tombstone", "marker"} {
			old.Sluice(fmt.Sprintf("topic alter %s -c delete.retention.ms=%d", topic, long))
			s.Await(fmt.Sprint(`delete.retention.ms\W+`, long), "topic describe "+topic)
		}
		leader := s.Leader("tombstone")
		leader.Kill()
		resume()
		leader.Restart()
		s.Eventually(func() error { _, err := s.Match(4, "is stopped", "mirror promote m --yes"); return err })

		s.Expect(0, "raise delete.retention.ms on the source.*mirror resume m --accept tombstones:lowered", "mirror status m")
		s.Expect(2, "cannot accept", "mirror resume m --accept tombstones:missing")
		s.Sluice("mirror resume m --accept tombstones:lowered")
		s.awaitCopy(old, "lowered")
		s.Await(`(?s)tombstone +0 +1 .* stopped: .*topic lowered: an operator accepted`, "mirror status m")
		s.Sluice("topic delete tombstone marker --yes")
		s.Await("is promoted", "mirror promote m --yes")
		s = siteAt(t, s.Bootstrap)
		s.equals(old, true, topics...)
		if first := s.committedRecords("tombstone")[0]; string(first.Key) == "gone" {
			t.Error("the new copy has the deleted key")
		}
	})
}
