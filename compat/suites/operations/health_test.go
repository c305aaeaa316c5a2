package operations

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestHealthWarnings runs the commands that the warnings print, and then fails a broker that every topic uses.
func TestHealthWarnings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 2, noBalancer)
		s.reports("add a third broker")
		s.addBroker()
		s.placeTopic("one", "1")
		s.placeTopic("both", "1,2", "-c min.insync.replicas=2")
		s.placeTopic("above", "1,2", "-c min.insync.replicas=3")
		s.placeTopic("off", "1,2", "-c sluice.two.replica.failover=false")
		s.placeTopic("all", "1,2,3", "-c min.insync.replicas=3")
		s.Responds(s.Brokers[0].HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "5 partitions")
		warnings := regexp.MustCompile(`warning: .*\((\w+)\): (.*)`).FindAllStringSubmatch(s.reports("healthy"), -1)
		if len(warnings) != 5 {
			t.Fatalf("got the warnings %q, want one for each topic", warnings)
		}
		tolerant := s.Problem("no_fault_tolerance")
		for _, w := range warnings {
			alternatives := strings.Split(w[2], " or ")
			for _, quoted := range regexp.MustCompile(`"sluice ([^"]*)"`).FindAllStringSubmatch(alternatives[len(alternatives)-1], -1) {
				s.Sluice(strings.ReplaceAll(quoted[1], "TOPIC", w[1]))
			}
		}
		tolerant()
		if strings.Contains(s.reports("all replicas in sync"), "warning") {
			t.Fatal("a warning remains")
		}
		s.Brokers[0].Kill()
		for _, w := range warnings {
			s.Produce(w[1], 100, 110)
			s.Holds(w[1], 0, 110)
		}
	})
}

// TestHealthChecksAgree keeps a replica from opening by putting a file in the place of its directory.
func TestHealthChecksAgree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.Healthy()
		s.Stop(3)
		s.Sluice("topic create blocked -p 1 -r 3")
		s.Must(os.WriteFile(s.Path(3, "blocked-0"), nil, 0o600))
		s.Start(3)
		if _, err := s.run("", "cluster", "wait", "--healthy", "--timeout=1s", "-b", s.Seeds()[0]); err == nil {
			t.Error("cluster wait succeeded without a replica")
		}
		s.reports("a failure to open or write it: blocked/0", "fix the error that /readyz?verbose shows on broker 3")
		s.Responds(s.Brokers[2].HTTP(), "/readyz?verbose", http.StatusServiceUnavailable, s.Path(3, "blocked-0"))
		s.Responds(s.Brokers[0].HTTP(), "/api/v1/safe-to-restart?node=2", http.StatusConflict, "blocked-0")
		s.Responds(s.Brokers[0].HTTP(), "/readyz", http.StatusOK, "")
		defer s.Problem("replica_unusable")()
		s.Must(os.Remove(s.Path(3, "blocked-0")))
		s.Start(3)
		s.documented("cluster wait --healthy")
		s.Responds(s.Brokers[2].HTTP(), "/readyz", http.StatusOK, "")
		s.Responds(s.Brokers[0].HTTP(), "/api/v1/safe-to-restart?node=2", http.StatusOK, "")
	})
}

func TestHealthAdviceWithoutMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.Healthy()
		s.Brokers[1].Kill()
		s.Brokers[2].Kill()
		s.reports("check that broker 2 is running", "check that broker 3 is running", `"Quorum loss" in "sluice docs operate/recover"`)
		s.Start(2, 3)
		s.Logs(2, s.excerpt(`\| (recovered logs after[^|]*) \|`))
		s.servedBy(2, 0, 100)
	})
}

func TestHealthAdviceWhileRebuilding(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 5, noBalancer)
		s.placeTopic("t", "1,2,3")
		s.Stop(2, 3)
		s.reports("restart brokers 2,3 with their data directories")
		s.Must(os.Truncate(s.Files(3, "t-0/*.log")[0], 10))
		s.Start(3)
		s.reports("restart broker 2", "wait until the corrupt replicas of t/0 are rebuilt")
		s.Start(2)
		s.servedBy(3, 0, 100)
	})
}

func TestHealthAdviceOnFullDiskOnBinary(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := &rig{site.Of(t)}
	s.Must(os.Mkdir(filepath.Join(dir, "data"), 0o700))
	if err := cluster.MountDisk(t, filepath.Join(dir, "data"), 256); err != nil {
		cluster.SkipUnlessRequired(t, "cannot mount a small disk: %v", err)
	}
	web := cluster.FreeAddress(t)
	s.Brokers = []*cluster.Broker{cluster.Start(t, cluster.Options{Dir: dir, ReadyWithin: time.Minute, Overrides: []string{
		"sluice.http.listeners=" + web, "log.retention.check.interval.ms=100", "log.segment.delete.delay.ms=0", "log.segment.bytes=8388608",
	}})}
	s.Sluice("topic create t -p 1")
	chunk := strings.Repeat(strings.Repeat("x", 500_000)+"\n", 40)
	for i, remedy := range []string{"topic delete big -y", "topic alter big -c retention.bytes=1"} {
		s.Sluice("topic create big -p 1")
		s.Poll("a full disk", func() bool {
			_, err := s.run(chunk, "produce", "big", "--compression=none", "--timeout=1s", "-b", s.Seeds()[0])
			return err != nil && strings.Contains(err.Error(), "low on disk space")
		})
		// Appends stop right at the reserve, so any small file that the broker removes could end the shortage.
		s.Must(os.WriteFile(filepath.Join(dir, "data", fmt.Sprint("other", i)), make([]byte, 16<<20), 0o600))
		s.reports("free disk space on broker 1")
		s.Responds(web, "/readyz?verbose", http.StatusOK, "nearly full")
		s.Responds(web, "/metrics", http.StatusOK, "sluice_data_directory_low 1")
		freed := s.Problem("disk_full")
		s.Sluice(remedy)
		freed()
		s.Healthy()
		s.Produce("t", i, i+1)
	}
	s.Holds("t", 0, 2)
}

func TestOpenFileLimitIsNamedOnBinary(t *testing.T) {
	t.Parallel()
	limited := cluster.Options{Within: []string{"sh", "-c", `ulimit -n 128 && exec "$@"`, "sh"}, ReadyWithin: time.Minute}
	s := &rig{site.Of(t, cluster.Start(t, limited))}

	s.Expect(0, `warning: replicas of \d+ partitions are offline`, "topic create orders -p 70")
	s.reports("raise the open file limit (ulimit -n) of broker 1")
	s.Sluice("topic delete orders --yes")
	s.Healthy()
}
