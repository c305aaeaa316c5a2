//go:build synctests

package operations

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

const month = 30 * 24 * time.Hour

func clockSite(t *testing.T, brokers int) *rig {
	t.Helper()
	return emptySite(t, brokers, noBalancer, "log.retention.check.interval.ms=1000", "offsets.retention.check.interval.ms=1000",
		"offsets.topic.num.partitions=1", "offsets.retention.minutes=10080") // Time alone expires offsets only if that is set.
}

func (s *rig) leadAll(broker int, topics ...string) {
	s.T.Helper()
	for _, topic := range topics {
		s.Await("", fmt.Sprintf("partition leader %s/0 %d", topic, broker))
	}
}

func (s *rig) startsAfterZero(topic string) bool {
	s.T.Helper()
	client := s.Connect()
	defer client.Close()
	starts, err := kadm.NewClient(client).ListStartOffsets(s.T.Context(), topic)
	s.Must(err)
	return starts[topic][0].Offset > 0
}

func TestWrongClockExpiresNothingEarly(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ atStart, later time.Duration }{
		"ahead at a start": {month, month}, "behind at a start": {-month, -month}, "behind later": {0, -month},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := clockSite(t, 3)
				admin := kadm.NewClient(s.Connect())
				commit := func(group string) {
					s.Eventually(func() error {
						return admin.CommitAllOffsets(t.Context(), group, kadm.Offsets{"t": {0: {Topic: "t", At: 5, LeaderEpoch: -1}}})
					})
				}
				s.Sluice("topic create t -p 1 -r 3")
				s.Sluice("topic create stamped -p 1 -r 3 -c message.timestamp.type=LogAppendTime")
				s.Sluice("topic create brief -p 1 -r 3 -c retention.ms=90000")
				s.Sluice("topic create small -p 1 -r 3 -c retention.bytes=1 -c segment.ms=1000")
				s.Produce("t", 0, 10)
				s.Produce("brief", 0, 10)
				commit("before")

				victim := s.Brokers[2]
				bubble.SetClock(victim, c.atStart)
				victim.Restart()
				s.Healthy()
				s.leadAll(3, "t", "stamped", "brief", "small", "__consumer_offsets")
				bubble.SetClock(victim, c.later)
				cleared := s.Problem("clock_skew")
				if out := s.Expect(1, "the clock of node 3 is 720h0m0s", "cluster health"); strings.Contains(out, "clock of node 1") {
					t.Errorf("health names a right clock: %s", out)
				}
				s.Produce("t", 10, 20)
				s.Produce("stamped", 0, 10)
				s.Produce("small", 0, 10)
				commit("meanwhile")
				time.Sleep(25 * time.Second)
				s.Produce("small", 10, 20)
				s.Poll("the size limit applies", func() bool { return s.startsAfterZero("small") })
				s.Holds("brief", 0, 10)
				time.Sleep(time.Minute)
				s.Poll("retention continues", func() bool { return s.startsAfterZero("brief") })

				bubble.SetClock(victim, 0)
				cleared()
				victim.Restart()
				s.Healthy()
				s.leadAll(1, "t", "stamped", "__consumer_offsets")
				time.Sleep(3 * time.Second)
				s.Holds("t", 0, 20)
				s.Holds("stamped", 0, 10)
				for _, group := range []string{"before", "meanwhile"} {
					if got, err := admin.FetchOffsets(t.Context(), group); err != nil || got["t"][0].At != 5 {
						t.Errorf("group %s has the offsets %v: %v", group, got, err)
					}
				}
			})
		})
	}
}

func TestTwoClocksThatDifferExpireByTheEarlier(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := clockSite(t, 2)
		admin := kadm.NewClient(s.Connect())
		s.Sluice("topic create t -p 1 -r 2")
		s.Sluice("topic create old -p 1 -r 2 -c retention.ms=-1")
		s.Sluice("topic create keyed -p 1 -r 2 -c cleanup.policy=compact -c max.compaction.lag.ms=1000")
		s.Produce("t", 0, 10)
		s.Produce("old", 0, 10)
		s.Eventually(func() error {
			return admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 5, LeaderEpoch: -1}}})
		})
		s.Stop()
		bubble.SetClock(s.Brokers[1], month)
		s.Start()
		s.Healthy()
		s.leadAll(2, "t", "old", "keyed", "__consumer_offsets")
		cleared := s.Problem("clock_skew")
		s.Expect(1, "no majority agrees", "cluster health")
		s.Sluice("topic alter old -c retention.ms=1000 --yes")
		s.Poll("retention continues", func() bool { return s.startsAfterZero("old") })
		s.Must(s.Connect().ProduceSync(t.Context(),
			&kgo.Record{Topic: "keyed", Key: []byte("k"), Value: []byte("first")},
			&kgo.Record{Topic: "keyed", Key: []byte("k"), Value: []byte("second")}).FirstErr())
		s.Poll("compaction continues", func() bool {
			r := s.Try("consume keyed -e")
			return strings.Contains(r.Stdout, "second") && !strings.Contains(r.Stdout, "first")
		})
		bubble.SetClock(s.Brokers[1], 0)
		cleared()
		s.Holds("t", 0, 10)
		if got, err := admin.FetchOffsets(t.Context(), "g"); err != nil || got["t"][0].At != 5 {
			t.Errorf("the group has the offsets %v: %v", got, err)
		}
	})
}

func TestReplacedDiskRejoinsWithAnEarlierClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := clockSite(t, 3)
		s.Sluice("topic create t -p 1 -r 3")
		s.Produce("t", 0, 10)
		victim := s.Brokers[2]
		bubble.SetClock(victim, time.Hour)
		victim.Restart()
		s.Healthy()
		victim.Kill()
		s.Must(os.RemoveAll(victim.DataDir()))
		bubble.SetClock(victim, 0)
		victim.Restart()
		s.Healthy()
		s.leadAll(3, "t")
		s.Holds("t", 0, 10)
	})
}

func TestLongPauseIsNoWrongClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := clockSite(t, 3)
		s.Healthy()
		s.Brokers[2].Signal(syscall.SIGSTOP)
		time.Sleep(90 * time.Second)
		s.Brokers[2].Signal(syscall.SIGCONT)
		time.Sleep(10 * time.Second)
		s.NoProblems()
		for i, b := range s.Brokers {
			if out := b.Output(); strings.Contains(out, "synchronize the clocks") || strings.Contains(out, "disk is stalled") {
				t.Errorf("broker %d blames a clock or a disk: %s", i+1, out)
			}
		}
	})
}

// The leader is corrected first, so the majority's time is still a month behind its own and the producer's.
func TestCurrentTimestampsAreAcceptedAfterAStep(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := clockSite(t, 3)
		s.Sluice("topic create t -p 1 -r 3")
		s.Stop()
		for _, b := range s.Brokers {
			bubble.SetClock(b, -month)
		}
		s.Start()
		s.Healthy()
		s.leadAll(3, "t")
		bubble.SetClock(s.Brokers[2], 0)
		for ahead, accepted := range map[time.Duration]bool{0: true, 2 * time.Hour: false} {
			err := s.Connect().ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(ahead)}).FirstErr()
			if (err == nil) != accepted {
				t.Errorf("a timestamp that is %v ahead: %v", ahead, err)
			}
		}
	})
}
