//go:build synctests

package operations

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// ledBy lists the partitions of a topic that a broker leads.
func (s *rig) ledBy(broker int, topic string) (names []string) {
	for _, p := range site.JSON[[]struct{ Partition, Leader int }](s.Site, "topic replicas "+topic) {
		if p.Leader == broker {
			names = append(names, fmt.Sprint(topic, "/", p.Partition))
		}
	}
	return names
}

// logged reports whether any broker has logged a text.
func (s *rig) logged(text string) bool {
	for _, b := range s.Brokers {
		if strings.Contains(b.Output(), text) {
			return true
		}
	}
	return false
}

func TestLeadersStayOffAnAilingBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.Healthy()
		s.Sluice("topic create orders -p 6 -r 3")
		staysOff := func(topic string) {
			t.Helper()
			s.Poll("the leaders to leave", func() bool { return len(s.ledBy(3, topic)) == 0 })
			time.Sleep(45 * time.Second) // a round of the balancer, and the transfers after it
			if led := s.ledBy(3, topic); len(led) > 0 {
				t.Fatalf("broker 3 leads %v", led)
			}
		}

		s.documented("config set broker 3 sluice.broker.drain=true")
		staysOff("orders")
		s.Expect(4, `"sluice topic set-replicas"; this affects orders`, "cluster drain 3")
		s.documented("cluster undrain 3")
		s.Poll("the leaders to return", func() bool { return len(s.ledBy(3, "orders")) == 2 })

		s.documented("config set broker sluice.balancer.enable=false")
		moved := s.ledBy(3, "orders")
		for _, name := range moved {
			if r := s.Try("partition leader " + name + " 1"); r.Status != 0 || strings.Contains(r.Stderr, "balancer") {
				t.Errorf("with a paused balancer: %+v", r)
			}
		}
		staysOff("orders")

		s.documented("config set broker --unset sluice.balancer.enable")
		s.Sluice("topic create other -p 1 -r 3")
		s.Expect(0, "the balancer may undo this", "partition move other/0 --to 1,2,3 --wait")
		s.Expect(0, "the balancer may undo this", "partition leader other/0 3")
	})
}

func TestOnlyALastingRelayIsLogged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const warning = "reachable only through other brokers"
		s := emptySite(t, 3)
		s.Healthy()

		// The returning broker connects to one peer later than to the other.
		s.Stop(3)
		heal := bubble.Cut(s.Brokers[2], s.Brokers[1])
		time.AfterFunc(2*time.Second, heal)
		s.Start(3)
		time.Sleep(10 * time.Second)
		if s.logged(warning) {
			t.Error("a restart is logged as a failed link")
		}

		defer bubble.Cut(s.Brokers[2], s.Brokers[1])()
		s.Logs(2, warning)
		s.Logs(3, warning)
	})
}

func TestReassignmentOnAFullDiskIsQuiet(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Healthy()
		s.placeTopic("big", "1")
		s.Sluice("produce big --compression=none", strings.Repeat(strings.Repeat("x", 1<<19)+"\n", 33)) // enough for a snapshot

		bubble.SetDisk(s.Brokers[0], 1<<34, 1<<34-60<<20)
		s.Problem("disk_full")
		s.Sluice("partition move big/0 --to 1,2 --wait") // The log is trimmed only if a voter stays.
		if s.logged("failed to trim the retained Raft log") {
			t.Error("the reassignment warns of the Raft log")
		}
	})
}

// A symbolic link stands in for a file system that ignores case.
func TestTopicNamesThatDifferInCase(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Healthy()
		s.placeTopic("orders", "1,2,3")
		for broker := 1; broker <= 3; broker++ {
			if err := os.Symlink("orders-0", s.Path(broker, "Orders-0")); !os.IsExist(err) {
				s.Must(err)
			}
		}

		s.Expect(0, `warning: replicas of 1 partition are offline \(Orders/0\)`, "topic create Orders -p 1 -r 3")
		s.Logs(1, "holds the records of topic orders")
		s.Logs(1, "sluice topic delete Orders")
		s.Sluice("topic delete Orders --yes")
		s.Healthy()
		s.Holds("orders", 0, 100)
	})
}

func TestDryRunCancelsNoReassignment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.Healthy()
		s.placeTopic("orders", "1")
		s.Stop(3)
		s.Sluice("partition move orders/0 --to 3")

		s.Expect(0, "would cancel", "partition move orders/0 --cancel --dry-run")
		s.Expect(0, "canceled the reassignment", "partition move orders/0 --cancel")
	})
}
