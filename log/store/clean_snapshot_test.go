package store

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// A pass can start after the snapshot's segments are visible, and before the cleaner has dropped the old checkpoint.
func TestPassDuringSnapshotInstall(t *testing.T) {
	for _, race := range []bool{false, true} {
		t.Run(fmt.Sprint("race=", race), func(t *testing.T) {
			clk := clock.NewManual(testStart)
			cfg := Config{SegmentBytes: 400, Strict: true, Compact: true, MinCleanableRatio: -1, DeleteRetention: time.Hour}
			write := func(s *Store, l *Log, n int) {
				es := []Entry{{Index: 1, Term: 1, Kind: EntryNoop}}
				for i := range n {
					o, r := batch.BuilderOptions{}, batch.Record{Timestamp: testStart.UnixMilli(), Key: fmt.Append(nil, "f", i), Value: []byte("v")}
					if i < 2 {
						r.Key = []byte("gone")
					}
					if i == 1 { // has a horizon already: from a mirror's source, or from a pass with a full map
						r.Value, o.DeleteHorizon = nil, new(testStart.UnixMilli()+1000)
					}
					bb := batch.NewBuilder(o)
					bb.Add(r)
					b := must(bb.Build())
					b.SetBaseOffset(kafkaproto.Offset(i))
					b.SetLeaderEpoch(1)
					es = append(es, Entry{Index: uint64(i + 2), Term: 1, Kind: EntryData, Batch: b})
				}
				appendEntries(t, l, es)
				if err := l.Flush(); err != nil {
					t.Fatal(err)
				}
				l.CommitEntries(uint64(n+1), kafkaproto.Offset(n))
				s.janitor.pass()
			}
			src, from := replicaOf(t, vfs.Memory(), clk, cfg)
			defer closeStore(t, src)
			write(src, from, 40)
			fsys := vfs.Inject(vfs.Memory())
			s, l := replicaOf(t, fsys, clk, cfg)
			defer closeStore(t, s)
			write(s, l, 20)
			if !s.cleaner.CleanFilthiest() {
				t.Fatal("no pass")
			}
			clk.Advance(2 * time.Hour)
			x := mustExport(t, from)
			defer x.Close()
			st := must(take(l, x, nil))
			var wg sync.WaitGroup
			var started atomic.Bool
			waiting, begun := context.WithCancel(t.Context())
			defer begun()
			fsys.Hook(func(_ vfs.Op, name string) error {
				if started.Load() { // the installation waits below, so the pass is reading
					begun()
				}
				if race && strings.Contains(name, ".log") && l.EndOffset() == 40 && !started.Swap(true) {
					wg.Go(func() {
						defer begun()
						s.cleaner.CleanFilthiest()
					})
					<-waiting.Done()
				}
				return nil
			})
			if _, err := l.InstallSnapshot(x.Snapshot, st); err != nil {
				t.Fatal(err)
			}
			if wg.Wait(); started.Load() != race {
				t.Fatal("no pass ran during the installation")
			}
			s.janitor.pass()
			for s.cleaner.CleanFilthiest() {
			}
			val := ""
			for _, r := range readAll(t, l, 0) {
				if r.key == "gone" {
					val = r.val
				}
			}
			if val != "" {
				t.Errorf("the deleted key is back with %q", val)
			}
		})
	}
}
