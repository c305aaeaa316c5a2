package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestDamagedWithoutMajority: of two replicas one is damaged. Nothing is done by itself, as the one that is left may lack
// records. Health says what to do; once that is done both replicas are there again, with all records.
func TestDamagedWithoutMajority(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startCluster(t, 3, "sluice.balancer.enable=false")
		f.ok("", "topic", "create", "orders", "-p", "1", "-r", "2", "-c", "sluice.two.replica.failover=false")
		f.ok("", "partition", "move", "orders/0", "--to", "1,2", "--wait", "--timeout", "20s")
		f.ok("a\nb\nc\n", "produce", "orders", "-q")
		f.ok("", "cluster", "wait", "--healthy", "--timeout", "20s")
		dirs := []string{filepath.Join(f.dataOf(1), "orders-0"), filepath.Join(f.dataOf(2), "orders-0")}
		f.stopBroker(2)
		logs, err := filepath.Glob(filepath.Join(dirs[1], "*.log"))
		if err != nil || len(logs) == 0 {
			t.Fatal(logs, err)
		}
		if err := os.Truncate(logs[0], 10); err != nil {
			t.Fatal(err)
		}
		f.startBroker(2)

		want := []string{
			"broker 2 has an offline replica of 1 partition because of log corruption: orders/0",
			`too few replicas of orders/0 are intact: stop broker 1,2, run "sluice recover DIR..."`,
		}
		said := func() bool {
			got := f.run("", "cluster", "health")
			return got.code == exitFailed && strings.Contains(got.out, want[0]) && strings.Contains(got.out, want[1])
		}
		for end := time.Now().Add(20 * time.Second); !said(); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("health says\n%s\nwant %q", f.run("", "cluster", "health").out, want)
			}
		}
		f.stopBroker(1)
		f.ok("", "log", "survive", dirs[0], "--yes")
		f.startBroker(1)
		f.ok("", "cluster", "wait", "--healthy", "--timeout", "30s")
		if got := f.ok("", "consume", "orders", "-e"); got != "a\nb\nc\n" {
			t.Errorf("records %q", got)
		}
		if left, err := filepath.Glob(fmt.Sprint(dirs[1], ".*-damaged")); err != nil || len(left) > 0 {
			t.Errorf("what was damaged is left: %s, %v", left, err)
		}
	})
}
