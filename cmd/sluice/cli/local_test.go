package cli

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// actVar makes this test binary the program itself: "sluice local" starts brokers by running itself. Its
// value is the test's process, without which none of them goes on.
const actVar = "SLUICE_ACT_FOR"

func TestMain(m *testing.M) {
	owner, err := strconv.Atoi(os.Getenv(actVar))
	if err != nil {
		os.Exit(m.Run())
	}
	go func() {
		for syscall.Kill(owner, 0) == nil {
			time.Sleep(time.Second)
		}
		os.Exit(exitFailed)
	}()
	os.Exit(Main(os.Args[1:], os.Environ(), os.Stdin, os.Stdout, os.Stderr))
}

var starting sync.Mutex

// group starts brokers with "sluice local up", as processes of their own that end with the test. Scripts know
// broker N as $N.
func group(t *testing.T, n int, flags ...string) *fixture {
	t.Helper()
	f := offline(t)
	f.env = append(f.env, fmt.Sprint(actVar, "=", os.Getpid()))
	t.Cleanup(func() {
		if t.Failed() {
			for i := range n {
				text, _ := os.ReadFile(filepath.Join(f.dir, ".local/state/sluice/local", fmt.Sprintf("broker-%d.log", i+1)))
				t.Logf("broker %d:\n%s", i+1, text)
			}
		}
		f.ok("", "local", "down", "--purge")
	})
	starting.Lock() // two could find the same ports free
	defer starting.Unlock()
	f.ok("", append([]string{"local", "up", "-q", "--port", "0", "-n", fmt.Sprint(n)}, flags...)...)
	f.env = append(f.env, "SLUICE_BOOTSTRAP_SERVER="+strings.TrimSpace(f.ok("", "local", "status", "-o", "name")))
	for _, b := range f.localPage().Brokers {
		f.names = append(f.names, [2]string{fmt.Sprint("$", b.Broker), b.Address})
	}
	f.names = append(f.names, [2]string{"$PORT", portOf(f.names[0][1])})
	return f
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

func (f *fixture) localPage() localPage {
	f.t.Helper()
	var p localPage
	if err := json.Unmarshal([]byte(f.ok("", "local", "status", "-o", "json")), &p); err != nil {
		f.t.Fatal(err)
	}
	return p
}

// settled waits until a condition holds for the cluster's page.
func (f *fixture) settled(what string, cond func(p cluster.StatusReport) bool) {
	f.t.Helper()
	out := ""
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		var p cluster.StatusReport
		out = f.ok("", "cluster", "status", "-o", "json")
		if err := json.Unmarshal([]byte(out), &p); err != nil {
			f.t.Fatal(err)
		}
		if cond(p) {
			return
		}
	}
	f.t.Fatalf("not %s:\n%s", what, out)
}

// TestLocal is the whole way: a cluster, one broker killed, what it says, the broker back, another one joins.
func TestLocal(t *testing.T) {
	t.Parallel() // it waits most of the time
	f := group(t, 3)
	f.script("cluster")
	f.failsWith("local kill 3", 0, "killed broker 3 (process ")
	f.settled("without broker 3", func(p cluster.StatusReport) bool {
		return p.Partitions.Leaderless == 0 && p.Partitions.UnderReplicated == 2 && p.Brokers[2].State != cluster.Up
	})
	f.script("cluster_degraded")
	f.ok("", "local", "start", "3")
	f.settled("whole", func(p cluster.StatusReport) bool {
		return p.Partitions.Leaderless == 0 && p.Partitions.UnderReplicated == 0
	})
	f.script("local")
	if p := f.localPage(); len(p.Brokers) != 4 || p.Brokers[3].State != "up" {
		t.Errorf("after local up -n 4: %+v", p)
	}
	f.settled("with broker 4", func(p cluster.StatusReport) bool { return len(p.Brokers) == 4 })
	// The cluster empties the broker by itself, once it is told to.
	f.ok("", "cluster", "drain", "3", "--wait", "--timeout", "20s")
	f.settled("without replicas on broker 3", func(p cluster.StatusReport) bool {
		return p.Brokers[2].Draining && p.Brokers[2].Replicas == 0 && p.Brokers[3].Replicas == 2
	})
	f.ok("", "cluster", "undrain", "3")
	f.settled("with broker 3 in use", func(p cluster.StatusReport) bool { return !p.Brokers[2].Draining })
}

// TestLocalRefuses holds the sentences about a cluster that cannot be.
func TestLocalRefuses(t *testing.T) {
	f := start(t)
	f.env = append(f.env, fmt.Sprint(actVar, "=", os.Getpid()))
	f.names = append(f.names, [2]string{"$PORT", portOf(f.addr)})
	other := filepath.Join(f.dir, "other", "broker-1")
	if err := os.MkdirAll(other, 0o755); err != nil {
		t.Fatal(err)
	}
	f.script("local_refuses")
	if _, err := os.Stat(other); err != nil {
		t.Errorf("what was there is gone: %v", err)
	}
}
