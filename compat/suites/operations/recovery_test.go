package operations

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// These tests run the procedures of docs/operate/recover.md.

// TestRecoveryIsAutomatic damages one broker after the other, so that in the end no original replica is left.
func TestRecoveryIsAutomatic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		end := 100
		for i, lose := range []func(n int){
			func(n int) { s.Must(os.RemoveAll(s.Path(n))) },
			func(n int) {
				restore := s.BackUp(s.Path(n))
				s.Start(n)
				s.Healthy()
				s.Stop(n)
				restore()
			},
			func(n int) { s.Corrupt(s.Path(n, "journal", "*"), 40) },
			func(n int) { s.Corrupt(s.Path(n, "__cluster_metadata-0", "*.log"), 100) },
			func(n int) { s.Must(os.RemoveAll(s.Path(n, "__cluster_metadata-0"))) },
			func(n int) { s.Must(os.RemoveAll(s.Path(n, "t-0"))) },
		} {
			n := i%3 + 1
			t.Logf("fault %d on broker %d", i, n)
			s.Stop(n)
			s.Produce("t", end, end+10)
			end += 10
			lose(n)
			s.Start(n)
			s.servedBy(n, 0, end)
			s.Poll("the removal of the old files", func() bool {
				kept, err := filepath.Glob(s.Path(n, "*-damaged"))
				return err == nil && len(kept) == 0
			})
		}
	})
}

func TestRecoveryRestoresOneBrokerOnBinary(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.Sluice("topic create single -p 1 -r 1")
	s.Sluice("partition move single/0 --to 3 --wait")
	s.Produce("single", 0, 10)
	s.placeTopic("pair", "2,3")
	s.Brokers[2].Signal(syscall.SIGSTOP) // stands in for a snapshot of the file system
	s.Poll("the broker to pause", func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.Brokers[2].PID()))
		return err == nil && strings.Contains(string(stat), ") T ")
	})
	restore := s.BackUp(s.Path(3))
	s.Brokers[2].Signal(syscall.SIGCONT)
	s.Produce("single", 10, 20)
	s.Produce("pair", 100, 110)
	s.Produce("t", 100, 200)
	s.Stop(3)
	restore()
	s.recover("pair-0 - - - rebuilt from broker 2", s.Path(3), "--restored", "--dry-run")
	s.recover("single-0 3 0-9 any from 10", s.Path(3), "--restored")
	s.Start(3)
	s.servedBy(3, 0, 200)
	s.Holds("single", 0, 10)
	s.Holds("pair", 0, 110)

	// A corrupt metadata log does not affect the broker's partitions.
	s.Stop(3)
	s.Must(os.RemoveAll(s.Path(3, "__cluster_metadata-0")))
	s.Start(3)
	s.Healthy()
	s.Holds("single", 0, 10)

	// After a disk replacement, the partition without another replica waits for the operator.
	s.Brokers[2].Kill()
	s.Must(os.RemoveAll(s.Path(3)))
	s.Start(3)
	if out, err := s.run("", "cluster", "health", "-b", s.Brokers[2].Address()); err == nil || !strings.Contains(out, "single/0") {
		t.Fatalf("cluster health does not report the lost partition: %v\n%s", err, out)
	}
	s.Stop(3)
	s.recover("single-0 3 none any from 0", s.Path(3))
	s.Start(3)
	s.servedBy(3, 0, 200)
	s.Produce("single", 0, 5)
	s.Holds("single", 0, 5)
}

func TestRecoveryRestoresOneBackupTwice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.placeTopic("single", "3")
		s.Stop(3)
		restore := s.BackUp(s.Path(3))
		for range 2 {
			restore()
			s.recover("single-0 3 0-99", s.Path(3), "--restored")
			for range 3 { // each start raises the term that the other brokers remember
				s.Start(3)
				s.Healthy()
				s.Stop(3)
			}
		}
		s.Start(3)
		s.Holds("single", 0, 100)
		s.Responds(s.Brokers[2].HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "1 partition (single-0)")
	})
}

func TestHealthWaitsForTheRecoveredCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.servedBy(3, 0, 100)
		s.Stop(1, 2, 3)
		for n := 1; n <= 2; n++ {
			s.Must(os.RemoveAll(s.Path(n, "t-0")))
		}
		s.recover("t-0 3 0-99", s.Path(1), s.Path(2), s.Path(3))
		s.Start(1, 2)
		if report := s.reports("broker 3 may have the only intact copy of t/0: bring it online"); strings.Contains(report, "may lose data") {
			t.Errorf("health advises another recovery:\n%s", report)
		}
		s.Start(3)
		s.Healthy()
		s.servedBy(1, 0, 100)
	})
}

func TestRecoveryRebuildsCorruptMinority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.servedBy(1, 0, 100)
		s.Stop(1, 2, 3)
		s.Corrupt(s.Path(1, "t-0", "*.log"), 100)
		s.recoverFails("t-0 on broker 1 from its intact replicas", s.Path(1), s.Path(2), s.Path(3))
		s.recover("", s.Path(1), s.Path(2), s.Path(3))
		s.Start(1, 2, 3)
		s.Logs(1, "the batch at position 0 is corrupt")
		s.Healthy()
		s.Stop(1)
		_, err := s.run("", "log", "verify", s.Path(1))
		s.Must(err)
	})
}

func TestRecoveryRejectsRootInDirectoryOfAnotherUserOnBinary(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		cluster.SkipUnlessRequired(t, "needs root")
	}
	s := newSite(t, 1)
	s.Stop(1)
	s.Must(os.Chown(s.Path(1, "LOCK"), 54321, 54321))
	s.recoverFails("belongs to another user", s.Path(1), "--yes")
}

func TestRecoveryAfterQuorumLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.placeTopic("single", "2")
		s.Sluice("topic alter t -c min.insync.replicas=2")
		s.servedBy(1, 0, 100)
		s.recoverFails("in use by a broker", s.Path(1))
		s.Stop(1)
		s.Produce("t", 100, 150)
		s.Sluice("topic create forgotten -p 1 -r 2")
		s.Brokers[1].Kill()
		s.Brokers[2].Kill()
		s.Must(os.RemoveAll(s.Path(2)))

		s.recoverFails("the cluster has the brokers [1 2 3]", s.Path(1), "--lost", "2,4")
		s.recoverFails("pass --yes", s.Path(1), "--lost", "2,3")
		s.recover("", s.Path(1), "--lost", "3")
		s.recoverFails("__cluster_metadata-0 1", s.Path(1), "--lost", "2,3", "--dry-run")
		s.recoverFails("t-0 1 0-99 any from 100", s.Path(1), "--lost", "2,3", "--yes") // it recovers t-0 and skips single-0
		s.Start(1)
		s.Produce("t", 100, 110)
		if _, metrics, err := site.Request(http.MethodGet, s.Brokers[0].HTTP()+"/metrics", ""); err != nil ||
			!regexp.MustCompile(`uncleanleaderelections_total [1-9]`).MatchString(metrics) {
			t.Errorf("the recovery is not counted as an unclean election: %v", err)
		}
		report := s.reports("under-replicated", "start or decommission broker 2,3", "all replicas of single/0 are lost")
		if strings.Contains(report, "writes fail") || strings.Contains(report, "with their data directories") {
			t.Errorf("health ignores the recovery:\n%s", report)
		}
		s.Start(2, 3) // broker 3 returns with a diverging log
		s.reports("an empty, restored or incomplete data directory: single/0", "too few replicas of single/0 are intact: stop broker 2")
		s.Stop(2)
		s.recover("single-0 2 none", s.Path(2))
		s.Start(2)
		s.Produce("single", 0, 5)
		s.servedBy(3, 0, 110)
		s.Brokers[0].Kill()
		s.Sluice("topic create later -p 1 -r 2")
		s.Holds("t", 0, 110)
	})
}

func TestRecoveryRestoresCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		var restores []func()
		for n := 1; n <= 3; n++ {
			s.servedBy(n, 0, 100*n)
			s.Stop(n)
			restores = append(restores, s.BackUp(s.Path(n)))
			s.Start(n)
			s.Produce("t", 100*n, 100*n+100)
		}
		var surveys []string
		var all string
		for i, restore := range restores {
			s.Brokers[i].Kill()
			restore()
			survey, err := s.run("", "recover", s.Path(i+1), "--survey")
			s.Must(err)
			all += survey
			surveys = append(surveys, filepath.Join(t.TempDir(), "survey.json"))
			s.Must(os.WriteFile(surveys[i], []byte(survey), 0o600))
		}
		s.recoverFails("brokers [3] may have a better copy", s.Path(1), surveys[1], "--restored")
		s.recoverFails("standard input has no survey", s.Path(1), "-", "--restored")
		for n := 1; n <= 2; n++ {
			s.recover("t-0 3 0-299 any from 300", s.Path(n), surveys[n%3], surveys[(n+1)%3], "--restored")
		}
		if _, err := s.run(all+"{", "recover", s.Path(3), "-", "--restored", "--yes"); !strings.Contains(fmt.Sprint(err), "survey 4 of") {
			t.Errorf("a truncated survey gives %v", err)
		}
		plan, err := s.run(all, "recover", s.Path(3), "-", "--restored", "--yes")
		if !strings.Contains(plan, "any from 300") {
			t.Fatalf("with the surveys on standard input: %v\n%s", err, plan)
		}
		s.Start(1, 2, 3)
		s.Produce("t", 300, 310)
		s.servedBy(1, 0, 310)
	})
}

func TestRecoveryOfRemovedDirectories(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.servedBy(2, 0, 100)
		s.Stop(1, 2, 3)
		restore := s.BackUp(s.Path(2, "t-0"))
		removeAll := func() {
			for n := 1; n <= 3; n++ {
				s.Must(os.RemoveAll(s.Path(n, "t-0")))
			}
		}
		removeAll()
		s.recover("none 0-99, any from 100", s.Path(1), s.Path(2), s.Path(3))
		s.Start(1, 2, 3)
		s.Produce("t", 100, 110)
		s.servedBy(3, 100, 110)

		s.Stop(1, 2, 3)
		removeAll()
		restore()
		s.recover("--rewind t-0 brings them back", s.Path(1), s.Path(2), s.Path(3), "--dry-run")
		s.recover("t-0 2 0-99 100-109", s.Path(1), s.Path(2), s.Path(3), "--rewind", "t-0")
		s.Start(1, 2, 3)
		s.servedBy(1, 0, 100)
	})
}

func TestRecoveryOnSingleNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.Stop(1)
		restore, restoreAll := s.BackUp(s.Path(1, "t-0")), s.BackUp(s.Path(1))
		s.Start(1)
		s.Produce("t", 100, 200)
		s.Stop(1)
		restore()
		s.recover("t-0 1 0-99 100-199, any from 200", s.Path(1))
		s.Start(1)
		s.Produce("t", 100, 101)
		s.Holds("t", 0, 101)

		s.Stop(1)
		s.Corrupt(s.Path(1, "t-0", "*100.log"), -1)
		s.recover("t-0 1 0-99 100-100", s.Path(1))
		s.recover("", s.Path(1))
		s.Start(1)
		s.Holds("t", 0, 100)

		s.Sluice("topic create last")
		s.Stop(1)
		s.Corrupt(s.Path(1, "__cluster_metadata-0", "*.log"), -1)
		s.recover("__cluster_metadata-0 1", s.Path(1))
		s.Start(1)
		s.Produce("t", 100, 110)
		s.Holds("t", 0, 110)

		s.Stop(1)
		restoreAll()
		s.Start(1)
		s.Holds("t", 0, 100)
	})
}

// TestRecoveryOfOnlySeed wipes the broker that bootstrapped the cluster and knows no other seed.
func TestRecoveryOfOnlySeed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, seed := &rig{site.Of(t)}, cluster.FreeAddress(t)
		broker := func(id int, peer string) *cluster.Broker {
			return cluster.New(t, cluster.Options{ReadyWithin: time.Minute, Overrides: []string{fmt.Sprint("node.id=", id),
				"sluice.seeds=" + seed, "sluice.peer.listener=" + peer, "sluice.http.listeners=" + cluster.FreeAddress(t)}})
		}
		s.Brokers = []*cluster.Broker{broker(1, seed), broker(2, cluster.FreeAddress(t)), broker(3, cluster.FreeAddress(t))}
		s.Start(1, 2, 3)
		s.Sluice("topic create t -p 1 -r 3")
		s.Produce("t", 0, 100)
		duplicate := broker(2, cluster.FreeAddress(t))
		if err := duplicate.TryRestart(); err == nil || !strings.Contains(duplicate.Output(), "whose broker is running") {
			t.Fatalf("a duplicate of a live broker was not rejected: %v", err)
		}
		s.servedBy(2, 0, 100)
		s.Stop(1)
		s.Must(os.RemoveAll(s.Path(1)))
		s.Start(1)
		s.servedBy(1, 0, 100)

		// Without a quorum it waits instead of bootstrapping.
		s.Brokers[0].Kill()
		s.Brokers[1].Kill()
		s.Must(os.RemoveAll(s.Path(1)))
		earlier := len(s.Brokers[0].Output())
		s.Must(s.Brokers[0].Launch())
		s.Poll("the seed to find the cluster", func() bool { return strings.Contains(s.Brokers[0].Output()[earlier:], "the cluster exists") })
		s.Start(2)
		s.Must(s.Brokers[0].AwaitReady())
		s.servedBy(1, 0, 100)

		// A replacement has a new listener, but at first its entry among the voters has another port.
		s.Stop(3)
		dir, peer := t.TempDir(), cluster.FreeAddress(t)
		replacement := func(entry string) *cluster.Broker {
			return cluster.New(t, cluster.Options{Dir: dir, ReadyWithin: time.Minute, Overrides: []string{"node.id=3",
				"controller.quorum.voters=1@" + seed + ",3@" + entry, "sluice.peer.listener=" + peer, "sluice.http.listeners="}})
		}
		s.Brokers[2] = replacement(cluster.FreeAddress(t))
		s.Must(s.Brokers[2].Launch())
		s.Logs(3, "has a port on which it does not listen")
		s.Logs(3, "member of a cluster")
		s.Brokers[2].Kill()
		s.Brokers[2] = replacement(peer)
		s.Start(3)
		s.servedBy(3, 0, 100)
	})
}
