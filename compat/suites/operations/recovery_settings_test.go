package operations

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestLostMetadataSuspendsDeletion undoes the changes that keep the records of some topics. The change to "probe" is
// not repeated, which shows that deletion resumes.
func TestLostMetadataSuspendsDeletion(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " brokers"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const check = 100 * time.Millisecond
				s := emptySite(t, size, noBalancer, fmt.Sprint("log.retention.check.interval.ms=", check.Milliseconds()),
					fmt.Sprint("log.cleaner.backoff.ms=", check.Milliseconds()))
				const compact = " -c cleanup.policy=compact -c segment.ms=1 -c max.compaction.lag.ms=1"
				s.Sluice(fmt.Sprint("topic create replicated probe -p 1 -c retention.ms=1 -r ", size))
				s.Sluice(fmt.Sprint("topic create single -r 1 -c retention.ms=1 -p ", size))
				s.Sluice(fmt.Sprint("topic create keyed", compact, " -p 1 -r ", size))
				s.Sluice("topic create unrelated -p 1")
				keep := []string{"replicated -c retention.ms=-1", "single -c retention.ms=-1", "keyed -c cleanup.policy=delete"}
				for _, change := range append(keep, "probe -c retention.ms=-1") {
					s.Sluice("topic alter " + change)
				}
				s.Healthy()
				topics := []string{"replicated", "single", "keyed", "probe"}
				client := s.Connect(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
				for _, topic := range topics {
					for range 9 {
						s.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v")}).FirstErr())
					}
				}
				client.Close()
				left := func(topic string) int { return strings.Count(s.Sluice("consume -e "+topic), "v") }
				intact := func(topics []string) {
					t.Helper()
					for _, topic := range topics {
						if n := left(topic); n != 9 {
							t.Fatalf("%s has %d of 9 records", topic, n)
						}
					}
				}
				s.Stop()
				var dirs []string
				for n := 1; n <= size; n++ {
					s.corruptText(s.Path(n, metadataLog), "unrelated")
					dirs = append(dirs, s.Path(n))
				}
				s.recover("undone: alter topic replicated: retention.ms=-1 undone: alter topic single: retention.ms=-1", dirs...)

				for range 2 {
					s.Stop()
					s.Start()
					s.Healthy()
					s.Expect(1, `retention and compaction are suspended(?s:.*)sluice cluster confirm-settings`, "cluster health")
					time.Sleep(1500 * time.Millisecond) // nothing shows that a retention check has run and deleted nothing
					intact(topics)
				}
				for _, change := range keep {
					s.Sluice("topic alter " + change)
				}
				confirmed := s.Problem("settings_unconfirmed")
				s.Sluice("cluster confirm-settings")
				confirmed()
				s.Await("^healthy", "cluster health")
				s.Poll("retention", func() bool { return left("probe") == 0 })
				intact(topics[:3])
			})
		})
	}
}

// TestRecoveryCountsTheWriteAheadLog leaves the newest records in wal/ alone, and makes the topic id unreadable.
func TestRecoveryCountsTheWriteAheadLog(t *testing.T) {
	t.Parallel()
	for _, repair := range []string{"restore the file", "recover"} {
		t.Run(repair, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 1)
				s.Sluice("topic create t -p 1")
				client, n := s.Connect(), 0
				segment := s.Path(1, "t-0", "00000000000000000000.log")
				var size int64
				s.Poll("the write-ahead log to be used", func() bool {
					info, err := os.Stat(segment)
					s.Must(err)
					size = info.Size()
					value := fmt.Sprintf("record-%04d", n)
					s.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
					n++
					for _, data := range s.contents(1, "wal") {
						if strings.Contains(string(data), value) {
							return true
						}
					}
					return false
				})
				s.Brokers[0].Kill()
				client.Close()
				s.Must(os.Truncate(segment, size))
				id := s.Path(1, "t-0", "partition.metadata")
				saved, err := os.ReadFile(id)
				s.Must(err)
				s.Must(os.WriteFile(id, nil, 0o600))
				s.Start()
				site.AwaitOutput(t, s.Brokers[0], "keeping entries of the write-ahead log")
				s.Stop()
				if repair == "recover" {
					s.recover(fmt.Sprintf("t-0 1 0-%d", n-1), s.Path(1))
				} else {
					s.Must(os.WriteFile(id, saved, 0o600))
				}
				s.Start()
				s.Healthy()
				if got := strings.Count(s.Sluice("consume -e t"), "record-"); got != n || len(s.Files(1, "wal-kept/*")) > 0 {
					t.Errorf("%d of %d records are served; kept: %v", got, n, s.Files(1, "wal-kept/*"))
				}
			})
		})
	}
}

// TestEveryLossOfMetadataSuspendsDeletion covers the losses that have no list of undone changes.
func TestEveryLossOfMetadataSuspendsDeletion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size int
		lose func(*rig)
	}{
		"log survive": {3, func(s *rig) {
			s.Stop()
			s.Must(s.Exec("", "log", "survive", "--yes", s.Path(1, "__cluster_metadata-0"), s.Path(1, "t-0")).Err())
		}},
		"lost journal": {1, func(s *rig) {
			s.Stop()
			s.Must(os.RemoveAll(s.Path(1, "journal")))
		}},
		"restored": {1, func(s *rig) {
			s.Stop()
			s.Must(s.Exec("", "recover", "--restored", "--yes", s.Path(1)).Err())
		}},
		"corrupt write-ahead log": {1, (*rig).corruptWriteAheadLog},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, c.size, noBalancer, "log.retention.check.interval.ms=100")
				s.Sluice(fmt.Sprint("topic create t -p 1 -c retention.ms=1 -r ", c.size))
				s.Healthy()
				c.lose(s)
				s.Start(1)
				s.Poll("health to report it", func() bool { return strings.Contains(s.Try("cluster health").Stdout, "confirm-settings") })
				s.Produce("t", 0, 9)
				time.Sleep(time.Second) // nothing shows that a retention check has run and deleted nothing
				s.Holds("t", 0, 9)
				s.Sluice("cluster confirm-settings")
				s.Stop(1)
				s.Start(1)
				s.Poll("retention", func() bool { return s.Sluice("consume -e t") == "" })
			})
		})
	}
}

// corruptWriteAheadLog kills a single node, and corrupts an entry that another one follows.
func (s *rig) corruptWriteAheadLog() {
	s.Sluice("topic create busy -p 1")
	client, n := s.Connect(), 0
	defer client.Close()
	var file string
	var at int
	s.Poll("the write-ahead log to be used", func() bool {
		n++
		s.Must(client.ProduceSync(s.T.Context(), &kgo.Record{Topic: "busy", Value: fmt.Appendf(nil, "record-%04d", n)}).FirstErr())
		return slices.ContainsFunc(s.Files(1, "wal/*"), func(name string) bool {
			data, _ := os.ReadFile(name) // a checkpoint may remove it
			file, at = name, strings.Index(string(data), fmt.Sprintf("record-%04d", n-1))
			return at >= 0 && strings.Contains(string(data), fmt.Sprintf("record-%04d", n))
		})
	})
	s.Brokers[0].Kill()
	s.Corrupt(file, at)
}
