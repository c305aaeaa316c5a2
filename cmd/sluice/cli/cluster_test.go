package cli

import (
	"os"
	"strings"
	"testing"
)

// TestClusterMoves is what is moved by hand. At its end a broker has lost its disk, and comes back with its old
// number as a new one.
func TestClusterMoves(t *testing.T) {
	t.Parallel()
	f := group(t, 4, "--override", "sluice.balancer.enable=false")
	f.script("cluster_moves")
	if err := os.RemoveAll(f.localPage().Brokers[3].Data); err != nil {
		t.Fatal(err)
	}
	f.ok("", "local", "start", "4")
	f.ok("", "cluster", "wait", "--healthy", "--nodes", "4", "--timeout", "10s")
	f.ok("", "topic", "set-replicas", "orders", "4", "--wait", "--timeout", "10s")
}

func TestHiddenReplicasKeepABroker(t *testing.T) {
	f := startWithACLs(t)
	f.ok("", words("topic create payroll -p 2")...)
	f.ok("", words("acl create --principal ANONYMOUS --operation AlterConfigs --cluster")...)
	f.ok("", words("config set broker sluice.balancer.enable=false")...)
	id := strings.TrimSpace(f.ok("", words("partition leader payroll/0 -o name")...))
	f.denied("Describe", "--topic payroll", func() {
		f.failsWith("cluster remove "+id, exitConflict, "has 2 replicas of topics that you may not describe")
		f.failsWith("cluster drain --wait "+id, exitDenied, "still has 2 replicas of topics that you may not describe")
	})
}
