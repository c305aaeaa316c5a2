package cli

import (
	"context"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// TestClusterMoves is what is moved by hand. At its end a broker has lost its disk, and comes back with its old
// number as a new one.
func TestClusterMoves(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startCluster(t, 4, "sluice.balancer.enable=false")
		f.script("cluster_moves")
		f.killBroker(4)
		f.script("cluster_remove")
		f.stopBroker(4)
		if err := os.RemoveAll(f.dataOf(4)); err != nil {
			t.Fatal(err)
		}
		f.startBroker(4)
		f.ok("", "cluster", "wait", "--healthy", "--nodes", "4", "--timeout", "10s")
		f.ok("", "topic", "set-replicas", "orders", "4", "--wait", "--timeout", "10s")
	})
}

func TestPartlyPossibleDrainFails(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startCluster(t, 3)
		f.ok("", words("topic create everywhere -p 1 -r 3")...)
		f.ok("", words("topic create single -p 3 -r 1")...)
		f.ok("", words("cluster wait --healthy --nodes 3 --timeout 20s")...)
		f.failsWith("cluster drain 1", exitConflict, "cannot drain broker 1")
		f.settled("with one replica on broker 1", func(p cluster.StatusReport) bool { return p.Brokers[0].Replicas == 1 })
	})
}

func TestHiddenReplicasKeepABroker(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithACLs(t)
		f.ok("", words("topic create payroll -p 2")...)
		f.ok("", words("acl create --principal ANONYMOUS --operation AlterConfigs --cluster")...)
		f.ok("", words("config set broker sluice.balancer.enable=false")...)
		id := strings.TrimSpace(f.ok("", words("partition leader payroll/0 -o name")...))
		f.denied("Describe", "--topic payroll", func() {
			f.failsWith("cluster remove "+id, exitConflict, "has 2 replicas of topics that you may not describe")
			f.failsWith("cluster drain --dry-run "+id, 0, "omits 2 replicas of topics that you may not describe")
			f.failsWith("cluster drain --wait "+id, exitDenied, "still has 2 replicas of topics that you may not describe")
			e := &env{ctx: t.Context(), environ: f.env, surroundings: testSurroundings, stdout: io.Discard, stderr: io.Discard}
			e.bootstrap, e.timeout = []string{f.addr}, time.Minute
			n, _ := strconv.ParseInt(id, 10, 32)
			err := e.admin(func(ctx context.Context, c *client) error { return checkDrained(ctx, c, int32(n), int32(n)+1) })
			if err == nil || !strings.Contains(err.Error(), "has replicas of 2 partitions") {
				t.Errorf("the check before a scale-down returned %v", err)
			}
		})
	})
}
