package operations

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/cluster"
)

// singleBroker starts a single-node broker without an HTTP listener.
func singleBroker(t *testing.T) []*cluster.Broker {
	return []*cluster.Broker{cluster.Start(t, cluster.Options{ReadyWithin: time.Minute, Overrides: []string{"sluice.http.listeners="}})}
}

// TestHealthWarnings runs the commands that the warnings print, and then fails a broker that every topic uses.
func TestHealthWarnings(t *testing.T) {
	s := emptySite(t, 2, noBalancer)
	s.reports("add a third broker")
	s.addBroker()
	s.placeTopic("one", "1")
	s.placeTopic("both", "1,2", "-c min.insync.replicas=2")
	s.placeTopic("above", "1,2", "-c min.insync.replicas=3")
	s.placeTopic("off", "1,2", "-c sluice.two.replica.failover=false")
	s.placeTopic("all", "1,2,3", "-c min.insync.replicas=3")
	s.responds(s.brokers[0].HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "5 partitions")
	warnings := regexp.MustCompile(`warning: .*\((\w+)\): (.*)`).FindAllStringSubmatch(s.reports("healthy"), -1)
	if len(warnings) != 5 {
		t.Fatalf("got the warnings %q, want one for each topic", warnings)
	}
	for _, w := range warnings {
		alternatives := strings.Split(w[2], " or ")
		for _, quoted := range regexp.MustCompile(`"sluice ([^"]*)"`).FindAllStringSubmatch(alternatives[len(alternatives)-1], -1) {
			s.command(strings.ReplaceAll(quoted[1], "TOPIC", w[1]))
		}
	}
	if strings.Contains(s.reports("all replicas in sync"), "warning") {
		t.Fatal("a warning remains")
	}
	s.brokers[0].Kill()
	for _, w := range warnings {
		s.produce(w[1], 100, 110)
		s.holds(w[1], 0, 110)
	}
}

// TestHealthChecksAgree keeps a replica from opening by putting a file in the place of its directory.
func TestHealthChecksAgree(t *testing.T) {
	s := newSite(t, 3)
	s.healthy()
	s.stop(3)
	s.command("topic create blocked -p 1 -r 3")
	s.must(os.WriteFile(s.path(3, "blocked-0"), nil, 0o600))
	s.start(3)
	if _, err := s.run("", "cluster", "wait", "--healthy", "--timeout=1s", "-b", s.running()[0]); err == nil {
		t.Error("cluster wait succeeded without a replica")
	}
	s.reports("a failure to open or write it: blocked/0", "fix the error that /readyz?verbose shows on broker 3")
	s.responds(s.brokers[2].HTTP(), "/readyz?verbose", http.StatusServiceUnavailable, s.path(3, "blocked-0"))
	s.responds(s.brokers[0].HTTP(), "/api/v1/safe-to-restart?node=2", http.StatusConflict, "blocked-0")
	s.responds(s.brokers[0].HTTP(), "/readyz", http.StatusOK, "")
	s.must(os.Remove(s.path(3, "blocked-0")))
	s.start(3)
	s.documented("cluster wait --healthy")
	s.responds(s.brokers[2].HTTP(), "/readyz", http.StatusOK, "")
	s.responds(s.brokers[0].HTTP(), "/api/v1/safe-to-restart?node=2", http.StatusOK, "")
}

func TestHealthAdviceWithoutMajority(t *testing.T) {
	s := newSite(t, 3)
	s.healthy()
	s.brokers[1].Kill()
	s.brokers[2].Kill()
	s.reports("check that broker 2 is running", "check that broker 3 is running", `"Quorum loss" in docs/recovery.md`)
	s.start(2, 3)
	s.logs(2, s.excerpt(`\| (recovered logs after[^|]*) \|`))
	s.servedBy(2, 0, 100)
}

func TestHealthAdviceWhileRebuilding(t *testing.T) {
	s := emptySite(t, 5, noBalancer)
	s.placeTopic("t", "1,2,3")
	s.stop(2, 3)
	s.reports("restart brokers 2,3 with their data directories")
	s.must(os.Truncate(s.files(3, "t-0/*.log")[0], 10))
	s.start(3)
	s.reports("restart broker 2", "wait until the corrupt replicas of t/0 are rebuilt")
	s.start(2)
	s.servedBy(3, 0, 100)
}

func TestHealthAdviceOnFullDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := &site{t: t}
	s.must(os.Mkdir(filepath.Join(dir, "data"), 0o700))
	if err := cluster.MountDisk(t, filepath.Join(dir, "data"), 256); err != nil {
		t.Skipf("cannot mount a small disk: %v", err)
	}
	web := cluster.FreeAddress(t)
	s.brokers = []*cluster.Broker{cluster.Start(t, cluster.Options{Dir: dir, ReadyWithin: time.Minute, Overrides: []string{
		"sluice.http.listeners=" + web, "log.retention.check.interval.ms=100", "log.segment.delete.delay.ms=0", "log.segment.bytes=8388608",
	}})}
	s.command("topic create t -p 1")
	chunk := strings.Repeat(strings.Repeat("x", 500_000)+"\n", 40)
	for i, remedy := range []string{"topic delete big -y", "topic alter big -c retention.bytes=1"} {
		s.command("topic create big -p 1")
		s.poll("a full disk", func() bool {
			_, err := s.run(chunk, "produce", "big", "--compression=none", "--timeout=1s", "-b", s.running()[0])
			return err != nil && strings.Contains(err.Error(), "low on disk space")
		})
		s.reports("free disk space on broker 1")
		s.responds(web, "/readyz?verbose", http.StatusOK, "nearly full")
		s.responds(web, "/metrics", http.StatusOK, "sluice_data_directory_low 1")
		s.command(remedy)
		s.healthy()
		s.produce("t", i, i+1)
	}
	s.holds("t", 0, 2)
}
