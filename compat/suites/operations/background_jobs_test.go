//go:build synctests

package operations

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/vfs"
)

// Each job meets an error that lasts, is named by health, and completes its work after the error without a restart.
func TestBackgroundJobsAreNamedAndRetried(t *testing.T) {
	roll := func(s *site.Site) {
		s.Sluice("produce t -k key", strings.Repeat("x", 600_000))
		s.Sluice("produce t -k key", strings.Repeat("y", 600_000))
		s.Sluice("produce t -k key", strings.Repeat("z", 600_000))
	}
	has := func(pattern string, want bool) func(*site.Site) bool {
		return func(s *site.Site) bool { return (len(s.Files(1, pattern)) > 0) == want }
	}

	for job, c := range map[string]struct {
		topic, broker string // settings
		fault         vfs.Rule
		cause         func(*site.Site)
		done          func(*site.Site) bool
	}{
		"compaction": {
			topic: "cleanup.policy=compact", cause: roll,
			fault: vfs.Rule{Op: vfs.OpWrite | vfs.OpRemove, Glob: "*.log.cleaned"},
			done:  func(s *site.Site) bool { return !strings.Contains(s.Sluice("consume t -e"), "x") },
		},
		"retention": {
			topic: "retention.bytes=1", broker: "log.retention.check.interval.ms=5000", cause: roll,
			fault: vfs.Rule{Op: vfs.OpCreate, Glob: "*epoch*"},
			done:  has("t-0/00000000000000000000.log", false),
		},
		"key indexing": {
			topic: "index.keys=key", cause: func(s *site.Site) {
				roll(s)
				time.Sleep(time.Minute)
			},
			fault: vfs.Rule{Op: vfs.OpCreate, Glob: "*.keyindex*"},
			done:  has("t-0/00000000000000000000.keyindex", true),
		},
		"segment removal": {
			topic: "retention.bytes=1", broker: "log.retention.check.interval.ms=5000", cause: roll,
			fault: vfs.Rule{Op: vfs.OpRemove, Glob: "*.log.deleted"},
			done:  has("t-0/*.deleted", false),
		},
		"producer snapshot": {
			cause: roll,
			fault: vfs.Rule{Op: vfs.OpCreate, Glob: "*.snapshot*"},
			done:  has("t-0/*.snapshot", true),
		},
		"directory removal": {
			topic: "file.delete.delay.ms=0", cause: func(s *site.Site) { s.Sluice("topic delete t --yes") },
			fault: vfs.Rule{Op: vfs.OpRemove, Glob: "*-delete"},
			done:  has("*-delete", false),
		},
		"replica deletion": {
			cause: func(s *site.Site) { s.Sluice("topic delete t --yes") },
			fault: vfs.Rule{Op: vfs.OpRename, Glob: "t-0*"},
			done:  has("t-0", false),
		},
		"metadata snapshot": {
			broker: "metadata.log.max.snapshot.interval.ms=10000", cause: func(*site.Site) {},
			fault: vfs.Rule{Op: vfs.OpCreate, Glob: "*.checkpoint*"},
			done:  has("__cluster_metadata-0/*.checkpoint", true),
		},
	} {
		t.Run(job, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				web := cluster.FreeAddress(t)
				s := site.Start(t, 1, append(strings.Fields(c.broker), "sluice.http.listeners="+web)...)
				s.Sluice(strings.TrimSuffix("topic create t -p 1 -c segment.bytes=1048576 -c "+c.topic, " -c "))
				heal := bubble.FailFiles(s.Brokers[0], c.fault)
				c.cause(s)
				time.Sleep(45 * time.Second)

				cleared := s.Problem("background_job_failing")
				s.Expect(0, job+" keeps failing on node 1 \\(input/output error", "cluster health")
				s.Responds(web, "/metrics", http.StatusOK, fmt.Sprintf("jobs_failing{name=%q}", strings.ReplaceAll(job, " ", "_")))
				if job == "compaction" {
					s.Responds(web, "/metrics", http.StatusOK, "\nkafka_log_logcleanermanager_uncleanable_partitions_count 1\n")
				}
				if c.done(s) {
					t.Fatal("the fault has not stopped the job")
				}

				heal()
				time.Sleep(time.Minute)
				cleared()
				s.Poll("the job", func() bool { return c.done(s) })
				s.Responds(web, "/metrics", http.StatusOK, "\nkafka_log_logcleanermanager_uncleanable_partitions_count 0\n")
			})
		})
	}
}

func TestFailedSyncOfADeletionAsksForARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create t -p 1")
		s.Sluice("produce t", "x")
		heal := bubble.FailFiles(s.Brokers[0], vfs.Rule{Op: vfs.OpSyncDir, Glob: filepath.Base(s.Brokers[0].DataDir())})
		s.Sluice("topic delete t --yes")
		heal()
		time.Sleep(2 * time.Minute)

		cleared := s.Problem("background_job_failing")
		s.Expect(0, "(?s)replica deletion has failed on node 1.*restart the node", "cluster health")

		s.Brokers[0].Restart()
		cleared()
		s.Poll("the deletion", func() bool { return len(s.Files(1, "t-0*")) == 0 })
	})
}
