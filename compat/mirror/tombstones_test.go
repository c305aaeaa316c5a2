package mirror

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// compactAway writes to a topic until compaction has removed the records that match.
func (s *site) compactAway(topic string, match func(*kgo.Record) bool) {
	s.t.Helper()
	s.eventually(func() error {
		if s.write(s.kafka, topic, 0, 20); slices.ContainsFunc(s.read(topic, kgo.ReadUncommitted()), match) {
			return fmt.Errorf("%s is not compacted", topic)
		}
		return nil
	})
}

func TestMissedTombstonesStopPartitions(t *testing.T) {
	t.Parallel()
	old, s := startSite(t, 1, "log.cleaner.backoff.ms=100"), startSite(t, 3, "default.replication.factor=3", "log.cleaner.backoff.ms=3600000")
	const short, long = 2000, 3600000
	for topic, retention := range map[string]int{"tombstone": short, "marker": short, "quiet": short, "lowered": long, "timely": long} {
		old.run(fmt.Sprintf("topic create %s -p 1 -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01 "+
			"-c delete.retention.ms=%d", topic, retention))
		ancient := &kgo.Record{Topic: topic, Key: []byte("gone"), Value: []byte("v"), Timestamp: time.Now().AddDate(-1, 0, 0)}
		old.check(old.kafka.ProduceSync(t.Context(), ancient).FirstErr())
	}
	old.compactAway("timely", func(r *kgo.Record) bool { return r.Offset == 1 })
	open := old.begin("a", "marker", 0)
	s.run("mirror create m --from " + old.servers)
	topics := []string{"tombstone", "marker", "quiet", "lowered", "timely"}
	for _, topic := range topics {
		s.awaitCopy(old, topic)
	}

	s.run("mirror pause m")
	old.run("topic alter lowered -c delete.retention.ms=100")
	old.check(open.EndTransaction(t.Context(), kgo.TryAbort))
	for _, topic := range []string{"tombstone", "lowered"} {
		old.check(old.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("gone")}).FirstErr())
		old.compactAway(topic, func(r *kgo.Record) bool { return string(r.Key) == "gone" })
	}
	end := old.listed(old.ListEndOffsets, "timely")[0]
	old.compactAway("timely", func(r *kgo.Record) bool { return r.Offset == end })
	for _, b := range s.brokers {
		b.Kill()
	}
	old.compactAway("marker", func(r *kgo.Record) bool { return r.Attrs.IsTransactional() })
	old.check(old.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "quiet", Key: []byte("new"), Value: []byte("v")}).FirstErr())
	for _, b := range s.brokers {
		s.check(b.Launch())
	}
	for _, b := range s.brokers {
		s.check(b.AwaitReady())
	}

	resume := func() {
		s.await("", "mirror resume m")
		for topic, end := range map[string]int{"tombstone": 1, "lowered": 1, "marker": 6} {
			s.await(fmt.Sprintf(`%s +0 +%d .* stopped: .*may have removed tombstones`, topic, end), "mirror status m")
		}
		s.awaitCopy(old, "quiet")
		s.awaitCopy(old, "timely")
	}
	resume()
	for _, topic := range []string{"tombstone", "marker"} {
		old.run(fmt.Sprintf("topic alter %s -c delete.retention.ms=%d", topic, long))
		s.await(fmt.Sprint(`delete.retention.ms\W+`, long), "topic describe "+topic)
	}
	leader := s.leaderOf("tombstone")
	leader.Kill()
	resume()
	leader.Restart()
	s.eventually(func() error { _, err := s.try(4, "is stopped", "mirror promote m --yes"); return err })

	old.run(fmt.Sprint("topic alter lowered -c delete.retention.ms=", long))
	s.run("topic delete tombstone marker lowered --yes")
	s.await("is promoted", "mirror promote m --yes")
	s = siteAt(t, s.servers)
	s.equals(old, true, topics...)
	if first := s.committedRecords("tombstone")[0]; string(first.Key) == "gone" {
		t.Error("the new copy has the deleted key")
	}
}
