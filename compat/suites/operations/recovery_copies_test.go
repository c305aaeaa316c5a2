package operations

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// These tests check which copy sluice recover chooses, and that the others stay.

const metadataLog = "__cluster_metadata-0/00000000000000000000.log"

// corruptText inverts the first byte of the first occurrence of a text in a file.
func (s *rig) corruptText(name, text string) {
	s.T.Helper()
	data, err := os.ReadFile(name)
	s.Must(err)
	if !bytes.Contains(data, []byte(text)) {
		s.T.Fatalf("%s does not contain %q", name, text)
	}
	s.Corrupt(name, bytes.Index(data, []byte(text)))
}

// contents returns the files in a broker's data directory whose top-level name matches a pattern.
func (s *rig) contents(broker int, pattern string) map[string][]byte {
	files := make(map[string][]byte)
	for _, top := range s.Files(broker, pattern) {
		s.Must(filepath.WalkDir(top, func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() {
				files[name], err = os.ReadFile(name)
			}
			return err
		}))
	}
	return files
}

// keeps waits until a broker has removed its replaced replicas, and checks that a directory for the operator has a value.
func (s *rig) keeps(broker int, value string) {
	s.T.Helper()
	s.Poll("the end of the rebuild", func() bool { return len(s.Files(broker, "*-damaged")) == 0 })
	for _, dir := range s.Files(broker, "t-0.*-lost") {
		if strings.Contains(s.Exec("", "log", "dump", dir, "--records", "--live").Stdout, value) {
			return
		}
	}
	s.T.Fatalf("broker %d does not keep %q in %v", broker, value, s.Files(broker, "t-0*"))
}

// newProducerID starts an idempotent producer.
func (s *rig) newProducerID() int64 {
	client := s.Connect()
	defer client.Close()
	s.Must(client.ProduceSync(s.T.Context(), &kgo.Record{Topic: "t", Value: []byte("100")}).FirstErr())
	id, _, err := client.ProducerID(s.T.Context())
	s.Must(err)
	return id
}

// TestRecoveryFromCopyThatWasSetAside loses the only other replica before a rebuild has copied anything.
func TestRecoveryFromCopyThatWasSetAside(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.placeTopic("pair", "1,2")
		s.Healthy()
		s.Stop()
		s.Must(os.Rename(s.Path(2, "pair-0"), s.Path(2, "pair-0."+strings.Repeat("0", 32)+"-damaged")))
		s.Must(os.RemoveAll(s.Path(1)))
		s.recover("pair-0 2 0-99 any from 100 continues from pair-0.0000", s.Path(2), s.Path(3), "--lost", "1")
		s.Start()
		s.Healthy()
		s.Holds("pair", 0, 100)
	})
}

// TestRecoveryPrefersMoreRecords has an intact replica that lacks the last record, and one that lacks the first ones.
// A third broker returns later with records that nobody else has.
func TestRecoveryPrefersMoreRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.servedBy(1, 0, 100)
		s.Stop(1)
		s.Sluice("produce t", "on-two")
		s.Stop(2, 3)
		s.Corrupt(s.Path(2, "t-0", "00000000000000000000.log"), 100)

		before := s.contents(2, "*")
		s.recover("t-0 1 0-99 100-100, any from 101 broker 2 keeps 100-100 in t-0.", s.Path(1), s.Path(2), "--lost", "3", "--dry-run")
		s.Must(s.Exec("", "recover", s.Path(2), "--survey").Err())
		if !maps.EqualFunc(before, s.contents(2, "*"), bytes.Equal) {
			t.Error("a dry run or a survey has changed the data directory")
		}
		s.recover("t-0 1 0-99", s.Path(1), s.Path(2), "--lost", "3")
		s.Start()
		s.servedBy(2, 0, 100)
		s.keeps(3, "on-two")
		if kept := s.contents(2, "t-0.*-lost"); !slices.ContainsFunc(slices.Collect(maps.Values(kept)), func(b []byte) bool {
			return bytes.Contains(b, []byte("on-two"))
		}) {
			t.Error("broker 2 has not kept its last record")
		}

		// The operator prefers the copy of the broker that has returned.
		s.Stop()
		s.recover("t-0 3 0-100", s.Path(1), s.Path(2), s.Path(3), "--rewind", "t-0")
		s.Start()
		s.Healthy()
		s.Expect(0, `\n99\non-two\n$`, "consume -e t")
	})
}

// TestRecoveryFromOutsideTheAssignment loses the only replica while its previous broker still has the files.
func TestRecoveryFromOutsideTheAssignment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.placeTopic("single", "1")
		s.Stop(1)
		restore := s.BackUp(s.Path(1, "single-0"))
		s.Start(1)
		s.Sluice("partition move single/0 --to 2 --wait")
		s.Healthy()
		s.Stop()
		restore()
		s.Must(os.RemoveAll(s.Path(2, "single-0")))
		s.recover("single-0 1 0-99 any from 100", s.Path(1), s.Path(2), s.Path(3))
		s.Start()
		s.Healthy()
		s.Poll("the move back", func() bool { return len(s.Files(1, "single-0")) == 0 })
		s.Holds("single", 0, 100)
	})
}

func TestRecoveryIgnoresDeletedRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		plain := s.Connect(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		padding := strings.Repeat("x", 200_000) // a read verifies whole blocks, from an index entry before its offset
		for _, value := range []string{"deleted", padding, padding, padding} {
			s.Must(plain.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		}
		s.Produce("t", 104, 200)
		s.Sluice("topic trim t --to 150 --yes")
		s.Sluice("topic create other -p 1")
		s.Produce("other", 0, 10)
		s.Stop(1)
		s.corruptText(s.Path(1, "t-0", "00000000000000000000.log"), "deleted")
		s.Must(os.RemoveAll(s.Path(1, "other-0")))
		before := s.contents(1, "t-0/*.log")
		s.recover("NOTE other-0 1 none 0-9, any from 10", s.Path(1))
		if !maps.EqualFunc(before, s.contents(1, "t-0/*.log"), bytes.Equal) {
			t.Error("the recovery has changed a partition that needed none")
		}
		s.Start(1)
		s.Holds("t", 150, 200)
	})
}

// TestRecoverySkipsProducerIDs loses the metadata of a single node in three ways.
func TestRecoverySkipsProducerIDs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.Stop(1)
		older := s.BackUp(s.Path(1, "__cluster_metadata-0"))
		s.Start(1)
		last := s.newProducerID()
		for _, lose := range []func(){
			func() { older(); s.recover("__cluster_metadata-0 1", s.Path(1)) },
			func() { older(); s.recover("__cluster_metadata-0 1", s.Path(1)) }, // the first skip is lost too
			func() { older(); s.Must(os.RemoveAll(s.Path(1, "journal"))) },
			func() { older(); s.Must(os.RemoveAll(s.Path(1, "journal"))); s.Start(1); s.Stop(1) }, // no producer asks in that run
		} {
			s.Stop(1)
			lose()
			s.Start(1)
			next := s.newProducerID()
			if next <= last {
				t.Fatalf("producer id %d follows %d", next, last)
			}
			last = next
		}
		s.Expect(0, `\n99\n(100\n){5}$`, "consume -e t")
	})
}

func TestRecoveryAdoptsOnSingleNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.Sluice("topic create orders -p 1")
		s.Produce("orders", 0, 50)
		s.Sluice("topic delete t --yes")
		s.Stop(1)
		s.corruptText(s.Path(1, metadataLog), "orders")
		s.recover("--adopt orders restores it", s.Path(1))
		s.Start(1)
		s.Sluice("topic create t -p 1") // its deletion was repeated
		s.Sluice("topic create orders -p 1")
		s.Produce("orders", 50, 60)
		s.Stop(1)
		s.recoverFails("another topic is called orders", s.Path(1), "--adopt", "orders")
		s.recoverFails(`no forgotten topic "other"`, s.Path(1), "--adopt", "other")
		s.recoverFails(`no forgotten topic "typo"`, s.Path(1), "--adopt", "typo=t")
		s.recoverFails(`no forgotten topic "t"`, s.Path(1), "--adopt", "t")
		s.recover("old-0 1 0-49", s.Path(1), "--adopt", "orders=old")
		s.Start(1)
		s.Holds("old", 0, 50)

		s.Stop(1)
		s.Must(os.RemoveAll(s.Path(1, "__cluster_metadata-0")))
		s.recoverFails("no usable metadata", s.Path(1))
		s.recover("orders-0 1 0-9", s.Path(1), "--adopt", "*")
		s.Start(1)
		s.Holds("old", 0, 50)
		s.Holds("orders", 50, 60)
	})
}

// TestRecoveryAdoptsInCluster loses the creation of a topic on every broker, and adopts it after the cluster has run again.
func TestRecoveryAdoptsInCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.Sluice("topic create orders -p 2 -r 3")
		s.Produce("orders", 0, 50)
		s.Healthy()
		s.Stop()
		for n := 1; n <= 3; n++ {
			s.corruptText(s.Path(n, metadataLog), "orders")
		}
		s.recover("--adopt orders restores it", s.Path(1), s.Path(2), s.Path(3))
		s.Start()
		s.servedBy(2, 0, 100)
		s.Stop()
		s.recoverFails("--adopt needs every broker", s.Path(1), s.Path(2), "--adopt", "orders")
		s.recover("adopted", s.Path(1), s.Path(2), s.Path(3), "--adopt", "orders")
		s.Start()
		s.Healthy()
		s.Brokers[0].Kill()
		s.Produce("orders", 50, 60)
		got, want := strings.Fields(s.Sluice("consume -e orders")), site.Numbers(0, 60)
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("the topic holds %v", got)
		}
	})
}

// TestRecoveryAfterForgottenReassignment starts a broker with the only copy of a partition that the metadata places elsewhere.
func TestRecoveryAfterForgottenReassignment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.placeTopic("single", "2")
		s.Stop(1)
		s.Sluice("partition move single/0 --to 3 --wait")
		s.Produce("single", 100, 110)
		s.Stop(2, 3)
		s.Must(os.RemoveAll(s.Path(2)))
		s.recoverFails("skipped 1 partition", s.Path(1), "--lost", "2,3", "--yes")
		s.Start()
		s.Logs(3, "kept a replica that may have the only copy")
		s.Stop()
		s.recover("single-0 3 0-109", s.Path(1), s.Path(2), s.Path(3))
		s.Start()
		s.Healthy()
		s.Holds("single", 0, 110)
	})
}

// TestRecoveryAfterLostReassignment loses the record of a move, so that the metadata names a broker that has no copy left.
func TestRecoveryAfterLostReassignment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.placeTopic("single", "1")
		s.Sluice("topic create first-lost -p 1")
		s.Sluice("partition move single/0 --to 2 --wait")
		s.Poll("the removal of the old replica", func() bool { return len(s.Files(1, "single-0")) == 0 })
		s.Healthy()
		s.Stop()
		for n := 1; n <= 3; n++ {
			s.corruptText(s.Path(n, metadataLog), "first-lost")
		}
		s.recover("single-0 2 0-99 any from 100", s.Path(1), s.Path(2), s.Path(3))
		s.Start()
		s.Healthy()
		s.Holds("single", 0, 100)
	})
}

// TestBrokerReturnsAfterRecoveryAndMove has the only copy of some records on a broker that was replaced while it was away.
func TestBrokerReturnsAfterRecoveryAndMove(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"stopped", "paused"} {
		t.Run(how, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSite(t, 3)
				s.placeTopic("pair", "1,3")
				s.Healthy()
				leave, comeBack := func() { s.Stop(3) }, func() { s.Start(3) }
				if how == "paused" {
					leave = func() { s.Brokers[2].Signal(syscall.SIGSTOP) }
					comeBack = func() { s.Brokers[2].Signal(syscall.SIGCONT) }
				}
				s.Stop(1)
				leave()
				s.Must(os.RemoveAll(s.Path(1, "pair-0")))
				s.recover("pair-0 1 none", s.Path(1), "--lost", "3")
				s.Start(1)
				s.Poll("the move", func() bool { return s.Try("partition move pair/0 --to 1,2 --wait").Err() == nil })
				comeBack()
				s.Poll("the removal of the old replica", func() bool { return len(s.Files(3, "pair-0")) == 0 })
				if len(s.Files(3, "pair-0.*-lost"))+len(s.Files(3, "pair-0.*-damaged")) == 0 {
					t.Errorf("broker 3 keeps only %v", s.Files(3, "pair-0*"))
				}
			})
		})
	}
}

// TestInterruptedRecoveryRemembersLostJournal fails a recovery after it has made a new journal.
func TestInterruptedRecoveryRemembersLostJournal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.Produce("t", 100, 300)
		s.Stop(1)
		s.Must(os.RemoveAll(s.Path(1, "journal")))
		s.Corrupt(s.Path(1, "t-0", "00000000000000000000.log"), 62)
		s.Must(os.Mkdir(s.Path(1, "t-0", "damaged.tmp"), 0o755))
		s.recoverFails("run the command again", s.Path(1), "--yes")
		s.Must(os.RemoveAll(s.Path(1, "t-0", "damaged.tmp")))
		s.recover("__cluster_metadata-0 1", s.Path(1))
		s.Start(1)
		s.Holds("t", 100, 300)
	})
}

// TestRecoveryFromMetadataThatWasSetAside loses the other brokers when a new incarnation has copied no metadata yet.
func TestRecoveryFromMetadataThatWasSetAside(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.servedBy(1, 0, 100)
		s.Stop(1)
		earlier := s.BackUp(s.Path(1, "__cluster_metadata-0"))
		s.Must(os.RemoveAll(s.Path(1, "__cluster_metadata-0")))
		s.Start(1)
		s.servedBy(1, 0, 100)
		s.Stop()
		earlier()
		aside := "__cluster_metadata-0." + strings.Repeat("0", 32) + "-damaged"
		s.Must(os.Rename(s.Path(1, "__cluster_metadata-0"), s.Path(1, aside)))
		s.Must(os.RemoveAll(s.Path(2)))
		s.Must(os.RemoveAll(s.Path(3)))
		s.recover("continues from "+aside, s.Path(1), "--lost", "2,3")
		s.Start(1)
		s.Holds("t", 0, 100)
		s.Start(2, 3)
		s.Produce("t", 100, 110)
		s.servedBy(2, 0, 110)
	})
}

// TestFailedStartRemembersLostJournal opens only the store, as a start does that dies before the controller runs.
func TestFailedStartRemembersLostJournal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.Stop(1)
		older := s.BackUp(s.Path(1, "__cluster_metadata-0"))
		s.Start(1)
		last := s.newProducerID()
		s.Stop(1)
		older()
		s.Must(os.RemoveAll(s.Path(1, "journal")))
		opened, err := store.Open(store.Options{FS: vfs.OS(), Dir: s.Path(1), Manual: true, KeepJournalLoss: true})
		s.Must(err)
		s.Must(opened.Close())
		s.Start(1)
		if next := s.newProducerID(); next <= last {
			t.Errorf("producer id %d follows %d", next, last)
		}
		if left := s.Files(1, "journal-lost"); len(left) > 0 {
			t.Errorf("the broker has left %v", left)
		}
	})
}

// Brokers 1 and 2 have no trace of their replicas, which must not count as an intact majority.
func TestRecoveryOfDirectoriesLostWithTheJournal(t *testing.T) {
	for name, removed := range map[string][]string{
		"one log":  {"journal", "t-0"},
		"all logs": {"journal", "*-[0-9]*"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSite(t, 3)
				s.servedBy(3, 0, 100)
				s.Stop(1, 2, 3)
				for _, pattern := range removed {
					for _, dir := range slices.Concat(s.Files(1, pattern), s.Files(2, pattern)) {
						s.Must(os.RemoveAll(dir))
					}
				}

				s.recover("t-0 3 0-99", s.Path(1), s.Path(2), s.Path(3))
				s.Start(1, 2, 3)
				s.servedBy(1, 0, 100)
			})
		})
	}
}
