package operations

import (
	"net/http"
	"os"
	"testing"
)

// TestTwoReplicasTolerateOneFailure fails each replica in turn.
//
// Dynamic settings: sluice.two.replica.failover.
func TestTwoReplicasTolerateOneFailure(t *testing.T) {
	s := emptySite(t, 3, noBalancer)
	s.placeTopic("t", "1,2", "-c sluice.durability=relaxed")
	s.placeTopic("orders", "1,2", "-c sluice.two.replica.failover=false")

	s.brokers[0].Kill()
	s.produce("t", 100, 200)
	s.logs(2, s.excerpt(`\| (two-replica partitions[^|]*) \|`))
	s.reports("offline (no reachable leader): orders/0", "under-replicated: t/0", "restart broker 1 with its data", "do not stop another broker")
	s.responds(s.brokers[1].HTTP(), "/api/v1/safe-to-restart", http.StatusConflict, "t-0")
	s.command("topic alter orders -c sluice.two.replica.failover=true")
	s.produce("orders", 100, 200)

	// The stale replica must not lead, although the controller has a quorum.
	s.brokers[1].Kill()
	s.start(1)
	s.reports("only broker 2 has all records of orders/0, t/0")
	s.responds(s.brokers[0].HTTP(), "/readyz", http.StatusServiceUnavailable, "no leader")
	if _, err := s.run("lost\n", "produce", "t", "-b", s.running()[0], "--timeout=2s"); err == nil {
		t.Fatal("the stale replica accepted a write")
	}
	s.start(2)
	s.healthy()
	s.brokers[1].Kill()
	s.holds("t", 0, 200)
	s.holds("orders", 0, 200)
}

func TestTwoReplicasNeverContinueOnLostState(t *testing.T) {
	s := emptySite(t, 3, noBalancer)
	s.placeTopic("t", "1,2")
	s.brokers[0].Kill()
	s.must(os.RemoveAll(s.path(1)))
	s.start(1)
	s.servedBy(1, 0, 100)

	// Broker 2 becomes the only voter, and then returns from a backup that lacks acknowledged records.
	s.stop(2)
	restore := s.backUp(s.path(2))
	s.start(2)
	s.healthy()
	s.produce("t", 100, 200)
	s.stop(1)
	s.produce("t", 200, 300)
	s.brokers[1].Kill()
	restore()
	s.start(1, 2)
	s.reports("offline (no reachable leader): t/0", `stop broker 1,2, run "sluice recover DIR..."`)
	s.stop(1, 2)
	s.recover("200", s.path(1), s.path(2))
	s.start(1, 2)
	s.servedBy(2, 0, 200)
}
