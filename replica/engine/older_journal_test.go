package engine

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/vfs"
)

// filesIn returns the contents of a directory's files, by path.
func (b *testBroker) filesIn(dir string) map[string][]byte {
	entries, err := b.fs.ReadDir(dir)
	contents := map[string][]byte{}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		content, readErr := vfs.ReadFile(b.fs, name, 1<<30)
		contents[name], err = content, errors.Join(err, readErr)
	}
	if err != nil {
		b.f.t.Fatal(err)
	}
	return contents
}

// TestJournalWithoutAnEntryBetweenBatches reverts a follower's journal within one term, so that all its batches look valid.
// No leader remembers what it has acknowledged.
func TestJournalWithoutAnEntryBetweenBatches(t *testing.T) {
	for _, c := range []struct{ older, indexed bool }{{}, {indexed: true}, {older: true}, {older: true, indexed: true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			onThree(t, func(t *testing.T, f *fabric, leader *Partition) {
				victim := f.brokers[slices.IndexFunc(f.brokers, func(b *testBroker) bool { return f.at(b.node) != leader })]
				time.Sleep(5 * time.Second)
				journal := victim.filesIn("/data/journal")
				if _, err := leader.DeleteRecords(1); err != nil {
					t.Fatal(err)
				}
				mustCommit(t, leader, "two")
				mustCommit(t, leader, "three")
				time.Sleep(5 * time.Second)

				dir := path.Join("/data", leader.tp.String())
				victim.engine.Close()
				err := victim.store.Close()
				for name, content := range journal {
					if c.older {
						err = errors.Join(err, vfs.WriteFileAtomic(victim.fs, name, content))
					}
				}
				for name := range victim.filesIn(dir) {
					if !c.indexed && path.Ext(name) == ".raftindex" {
						err = errors.Join(err, victim.fs.Remove(name))
					}
				}
				if err != nil {
					t.Fatal(err)
				}
				for _, b := range f.brokers {
					if b == victim {
						b.start()
					} else {
						b.restart()
					}
				}
				f.allUp()
				f.open(Spec{Replicas: on(1, 2, 3)})
				mustCommit(t, f.leader(), "four")
				synctest.Wait()

				for _, b := range f.brokers {
					if p, want := f.at(b.node), c.older && b == victim; p.Damaged() != want {
						t.Errorf("broker %d: corrupt: %v, want %v (%v)", b.node, p.Damaged(), want, p.log.Offline())
					}
				}
			})
		})
	}
}
