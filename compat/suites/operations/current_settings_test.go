//go:build synctests

package operations

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// leaderOf returns the number of the broker that leads a topic of one partition.
func (s *rig) leaderOf(topic string) int { return slices.Index(s.Brokers, s.Leader(topic)) + 1 }

func TestAbsentBrokerDeletesNothingByOldSettings(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"pause", "cut"} {
		for _, topic := range []string{
			"-r 3 -c cleanup.policy=compact -c min.compaction.lag.ms=15000 -c segment.ms=500 -c min.cleanable.dirty.ratio=0.01",
			"-r 1 -c retention.ms=15000",
		} {
			t.Run(fault+topic[:4], func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					s := emptySite(t, 3, noBalancer, "log.cleaner.backoff.ms=500", "log.retention.check.interval.ms=500")
					s.Sluice("topic create t -p 1 " + topic)
					s.Sluice("produce t -k k", site.Numbers(0, 100)...)
					time.Sleep(time.Second)
					s.Sluice("produce t -k z", "100")
					time.Sleep(time.Second)
					n := s.leaderOf("t")
					absent, others := s.Brokers[n-1], site.Of(t, s.Brokers[n%3], s.Brokers[(n+1)%3])
					back := func() { absent.Signal(syscall.SIGCONT) }
					if fault == "pause" {
						absent.Signal(syscall.SIGSTOP)
					} else {
						back = bubble.Cut(absent, others.Brokers...)
					}
					others.Await("", "topic alter t -c cleanup.policy=delete -c retention.ms=-1 --timeout 3s")
					time.Sleep(20 * time.Second)
					if fault == "cut" {
						s.Responds(absent.HTTP(), "/metrics", 200, `sluice_problems{kind="settings_stale",severity="warning"} 1`)
					}
					back()
					s.Healthy()
					s.NoProblems()
					s.Await("", fmt.Sprint("partition leader t/0 ", n))
					s.Holds("t", 0, 101)
				})
			})
		}
	}
}

func TestHealthReportsAGateThatStaysClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Healthy()
		s.Brokers[1].Kill()
		s.Brokers[2].Kill()
		cleared := s.Problem("settings_stale")
		s.Start(2)
		cleared()
	})
}

func TestRetentionFreesFullDisksOfACluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer, "log.retention.check.interval.ms=1000")
		s.Sluice("topic create t -p 1 -r 3")
		s.Produce("t", 0, 10)
		for _, b := range s.Brokers {
			bubble.SetDisk(b, 1<<34, 1<<34-16<<20)
		}
		s.Problem("disk_full")
		s.Stop()
		s.Start()
		s.Await("", "topic alter t -c retention.ms=1 --yes")
		for n := range s.Brokers {
			s.Poll("retention", func() bool { return len(s.Files(n+1, "t-0/00000000000000000000.log")) == 0 })
		}
	})
}

func TestForcedPromotionSuspendsRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		primary, s := emptySite(t, 1), emptySite(t, 1, "log.retention.check.interval.ms=1000")
		primary.Sluice("topic create t -p 1 -c retention.ms=20000")
		primary.Produce("t", 0, 100)
		s.Sluice("mirror create m --from " + primary.Servers())
		s.Await(`(?m)^99$`, "consume -e t")
		s.Sluice("mirror pause m")
		primary.Sluice("topic alter t -c retention.ms=-1")
		primary.Stop()
		s.Expect(0, "sluice cluster confirm-settings", "mirror promote m --force --yes")
		time.Sleep(time.Minute)
		s.Holds("t", 0, 100)
		confirmed := s.Problem("settings_unconfirmed")
		s.Sluice("cluster confirm-settings")
		confirmed()
		s.Poll("retention", func() bool { return s.Sluice("consume -e t") == "" })
	})
}

func TestRejectedJobsWaitForTheConfirmation(t *testing.T) {
	t.Parallel()
	const letters = "config set group jobs errors.deadletterqueue.topic.name=dlq.jobs errors.deadletterqueue.copy.record.enable="
	for name, c := range map[string]struct{ before, after string }{
		"no letters": {"", letters + "true"}, "no copies": {letters + "false", letters + "true"},
		"unchanged": {before: "config set group jobs errors.deadletterqueue.copy.record.enable=false"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 1, "log.retention.check.interval.ms=500")
				s.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=jobs")
				s.Await("", "group seek --share --to start --topic jobs jobs")
				s.Sluice("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true")
				if c.before != "" {
					s.Sluice(c.before)
				}
				s.Stop()
				s.Must(s.Exec("", "recover", "--restored", "--yes", s.Path(1)).Err())
				s.Start()
				s.Produce("jobs", 0, 20)
				s.Sluice("consume jobs --share -g jobs -n 20 --ack reject")
				time.Sleep(10 * time.Second)
				s.Stop()
				s.Start()
				time.Sleep(10 * time.Second)
				if c.after != "" {
					s.Sluice(c.after)
				}
				s.Sluice("cluster confirm-settings")
				s.Produce("jobs", 20, 21)
				s.Expect(0, "^20\n$", "consume jobs --share -g jobs -n 1")
				s.Poll("retention", func() bool { return s.Sluice("consume -e jobs") == "" })
				if c.after != "" {
					s.Holds("dlq.jobs", 0, 20)
				}
			})
		})
	}
}

// TestEveryReaderReportsCorruption changes a byte on a running leader, whose followers are intact.
func TestEveryReaderReportsCorruption(t *testing.T) {
	t.Parallel()
	work := func(s *rig) {
		ran := map[string]bool{}
		s.Poll("all jobs", func() bool {
			for job := range strings.FieldsSeq(s.Try(fmt.Sprint("consume t --share -g t -n ", 30-len(ran))).Stdout) {
				ran[job] = true
			}
			return len(ran) == 30
		})
	}
	move := func(s *rig) { s.Sluice("partition move t/0 --to 1,2,3,4 --wait") }
	consume := func(s *rig) { s.Await(`(?m)^job-15$`, "consume -e t") }
	mirror := func(s *rig) {
		standby := emptySite(s.T.(*testing.T), 1)
		standby.Sluice("mirror create m --from " + s.Servers())
		consume(standby)
	}
	for name, c := range map[string]struct {
		create string
		large  bool // enough for a snapshot
		read   func(s *rig)
	}{
		"key order": {create: "queue create t --key-order", read: work},
		"queue":     {create: "queue create t", read: work},
		"entries":   {create: "topic create t", read: move},
		"snapshot":  {create: "topic create t", large: true, read: move},
		"consumer":  {create: "topic create t", read: consume},
		"sendfile":  {create: "topic create t", large: true, read: consume},
		"mirror":    {create: "topic create t", large: true, read: mirror},
		"view": {create: "topic create t", read: func(s *rig) {
			s.Sluice("topic create v -c view.source=t -c view.filter=value!=''")
			s.Await(`(?m)^job-15$`, "consume -e v")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 4, noBalancer)
				s.Sluice(c.create + " -p 1 -r 3")
				for from := 0; from < 30; from += 10 {
					jobs := site.Numbers(from, from+10)
					for i := range jobs {
						jobs[i] = "job-" + jobs[i]
					}
					s.Sluice("produce t --compression=none", jobs...)
				}
				if c.large {
					s.Sluice("produce t --compression=none", slices.Repeat([]string{strings.Repeat("x", 900_000)}, 20)...)
				}
				time.Sleep(5 * time.Second)
				leader := s.leaderOf("t")
				s.corruptText(s.Path(leader, "t-0", "00000000000000000000.log"), "job-15")
				c.read(s)
				s.Logs(leader, "log is offline")
				s.Healthy()
			})
		})
	}
}

// TestConsumerThatFetchesAgainReportsCorruption changes a byte beyond the first block of a large response.
func TestConsumerThatFetchesAgainReportsCorruption(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Sluice("topic create t -p 1 -r 3")
		for _, name := range []string{"first", "second", "third"} {
			s.Sluice("produce t --compression=none", name+strings.Repeat("x", 100_000))
		}
		time.Sleep(5 * time.Second)
		leader := s.leaderOf("t")
		s.corruptText(s.Path(leader, "t-0", "00000000000000000000.log"), "second")
		client, got := s.Connect(kgo.ConsumeTopics("t")), 0
		s.Poll("all records", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			got += client.PollFetches(ctx).NumRecords()
			return got == 3
		})
		s.Logs(leader, "log is offline")
		s.Healthy()
	})
}

// TestCorruptInternalLogIsRebuilt changes a byte on a running follower, which reads it once it leads.
func TestCorruptInternalLogIsRebuilt(t *testing.T) {
	t.Parallel()
	for topic, text := range map[string]string{"__consumer_offsets": "billing", "__transaction_state": "payments"} {
		t.Run(topic, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3, noBalancer, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
				s.Sluice("topic create t -p 1 -r 3")
				s.Produce("t", 0, 10)
				use := func() {
					s.Await("", "consume t -g billing -n 1")
					s.Eventually(func() error {
						c := s.Connect(kgo.TransactionalID("payments"))
						defer c.Close()
						_, _, err := c.ProducerID(t.Context())
						return err
					})
				}
				use()
				time.Sleep(5 * time.Second)
				follower := s.leaderOf(topic)%3 + 1
				s.corruptText(s.Path(follower, topic+"-0", "00000000000000000000.log"), text)
				s.Try(fmt.Sprintf("partition leader %s/0 %d --timeout 5s", topic, follower))
				s.Logs(follower, "log is offline")
				use()
				s.Healthy()
				s.Await(`t +0 +2 `, "group describe billing")
			})
		})
	}
}

func TestCorruptMetadataOfTheControllerIsRebuilt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Healthy()
		s.Stop(3)
		s.Await("", "topic create missed -p 1 -r 1")
		time.Sleep(time.Minute)
		metadata, err := site.Metadata(t.Context(), s.Connect())
		s.Must(err)
		controller := int(metadata.ControllerID)
		s.corruptText(s.Path(controller, metadataLog), "missed")
		s.Start(3)
		s.Logs(controller, "log is offline")
		s.Poll("the exit", func() bool { return !s.Brokers[controller-1].Running() })
		s.Start(controller)
		s.Healthy()
		site.Of(t, s.Brokers[2]).Await("missed", "topic list")
	})
}

// TestRetentionFreesDisksWithoutAFreeByte needs the lease of the settings, and so the metadata, on such a disk.
func TestRetentionFreesDisksWithoutAFreeByte(t *testing.T) {
	t.Parallel()
	for _, full := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(full), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3, noBalancer, "log.retention.check.interval.ms=1000")
				s.Sluice("topic create old kept -p 1 -r 1 -c retention.ms=60000 -c segment.ms=1000")
				for from := range 2 {
					s.Produce("old", from, from+1)
					s.Produce("kept", from, from+1)
					time.Sleep(3 * time.Second)
				}
				n := s.leaderOf("old")
				s.Sluice(fmt.Sprintf("partition move kept/0 --to %d --wait", n))
				for i := range full {
					m, used := (n-1+i)%3+1, int64(0)
					for _, data := range s.contents(m, "*") {
						used += int64(len(data))
					}
					bubble.SetDisk(s.Brokers[m-1], 1<<34, 1<<34-used)
				}
				s.Problem("disk_full")
				s.Await("", "topic alter kept -c retention.ms=-1")
				time.Sleep(time.Minute)
				s.Poll("retention", func() bool { return len(s.Files(n, "old-0/00000000000000000000.log")) == 0 })
				s.Holds("kept", 0, 2)
			})
		})
	}
}

func TestAdviceForRetentionBytesFreesSpace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Sluice("topic create t -p 1 -r 3")
		s.Sluice("produce t --compression=none", slices.Repeat([]string{strings.Repeat("x", 900_000)}, 4)...)
		s.Expect(0, "only whole segments .* sluice topic trim t --to end", "topic alter t -c retention.bytes=1000000 --yes")
		s.Sluice("topic trim t --to end --yes")
		time.Sleep(6 * time.Minute)
		for n := range s.Brokers {
			s.Poll("retention", func() bool { return len(s.Files(n+1, "t-0/00000000000000000000.log")) == 0 })
		}
	})
}
