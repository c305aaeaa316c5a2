package operations

import (
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestTwoReplicasTolerateOneFailureOnBinary fails each replica in turn.
//
// Dynamic settings: sluice.two.replica.failover.
func TestTwoReplicasTolerateOneFailureOnBinary(t *testing.T) {
	t.Parallel()
	s := emptySite(t, 3, noBalancer)
	s.placeTopic("t", "1,2", "-c sluice.durability=relaxed")
	s.placeTopic("orders", "1,2", "-c sluice.two.replica.failover=false")

	s.Brokers[0].Kill()
	s.Produce("t", 100, 200)
	s.Logs(2, s.excerpt(`\| (two-replica partitions[^|]*) \|`))
	s.reports("offline (no reachable leader): orders/0", "under-replicated: t/0", "restart broker 1 with its data", "do not stop another broker")
	s.Responds(s.Brokers[1].HTTP(), "/api/v1/safe-to-restart", http.StatusConflict, "t-0")
	s.Sluice("topic alter orders -c sluice.two.replica.failover=true")
	s.Produce("orders", 100, 200)

	// The stale replica must not lead, although the controller has a quorum.
	s.Brokers[1].Kill()
	s.Start(1)
	s.reports("only broker 2 has all records of orders/0, t/0")
	s.Responds(s.Brokers[0].HTTP(), "/readyz", http.StatusServiceUnavailable, "no leader")
	if _, err := s.run("lost\n", "produce", "t", "-b", s.Seeds()[0], "--timeout=2s"); err == nil {
		t.Fatal("the stale replica accepted a write")
	}
	s.Start(2)
	s.Healthy()
	s.Brokers[1].Kill()
	s.Holds("t", 0, 200)
	s.Holds("orders", 0, 200)
}

// The throttled copy to broker 3 takes five minutes. Meanwhile the replica that stays restarts, or the one that leaves.
func TestTwoReplicasRejoinDuringAThrottledReassignment(t *testing.T) {
	for restarted, other := range map[int]int{1: 2, 2: 1} {
		t.Run(fmt.Sprint("broker ", restarted), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := emptySite(t, 3, noBalancer, "sluice.balancer.bytes.per.second=20000")
				s.placeTopic("t", "1,2")
				client := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
				for _, number := range site.Numbers(100, 200) {
					record := &kgo.Record{Topic: "t", Key: make([]byte, 60_000), Value: []byte(number)}
					s.Must(client.ProduceSync(t.Context(), record).FirstErr())
				}

				s.Sluice("partition move t/0 --to 1,3")
				time.Sleep(time.Second)
				s.Stop(restarted)
				s.Produce("t", 200, 300)
				s.Start(restarted)
				time.Sleep(30 * time.Second)

				topics, err := kadm.NewClient(client).ListTopics(t.Context(), "t")
				s.Must(err)
				if p := topics["t"].Partitions[0]; len(p.ISR) != 2 || len(p.Replicas) != 3 {
					t.Fatalf("the ISR of %v is %v", p.Replicas, p.ISR)
				}

				s.Brokers[other-1].Kill()
				s.Produce("t", 300, 400)
				s.Start(other)
				s.Sluice("config set broker sluice.balancer.bytes.per.second=50MB")
				s.Sluice("partition move t/0 --to 1,3 --wait")
				s.Holds("t", 0, 400)
			})
		})
	}
}

// The new replica catches up while the leader shuts down. It would not be eligible in time to continue alone.
func TestTwoReplicasSurviveAStopAtTheEndOfAReassignment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1,2")
		s.Sluice("partition move t/0 --to 1,3")
		s.Stop(1)
		s.Produce("t", 100, 200)

		s.Start(1)
		s.Sluice("partition move t/0 --to 1,3 --wait")
		s.Holds("t", 0, 200)
	})
}

func TestTwoReplicasNeverContinueOnLostState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, noBalancer)
		s.placeTopic("t", "1,2")
		s.Brokers[0].Kill()
		s.Must(os.RemoveAll(s.Path(1)))
		s.Start(1)
		s.servedBy(1, 0, 100)

		// Broker 2 becomes the only voter, and then returns from a backup that lacks acknowledged records.
		s.Stop(2)
		restore := s.BackUp(s.Path(2))
		s.Start(2)
		s.Healthy()
		s.Produce("t", 100, 200)
		s.Stop(1)
		s.Produce("t", 200, 300)
		s.Brokers[1].Kill()
		restore()
		s.Start(1, 2)
		s.reports("offline (no reachable leader): t/0", `stop broker 1,2, run "sluice recover DIR..."`)
		s.Stop(1, 2)
		s.recover("200", s.Path(1), s.Path(2))
		s.Start(1, 2)
		s.servedBy(2, 0, 200)
	})
}
