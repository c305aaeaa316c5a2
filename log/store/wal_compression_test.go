package store

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/vfs"
)

var compressible = strings.Repeat(`{"state":"paid"}`, 500)

func newCompressingRig(t *testing.T, compression string) *walRig {
	r := newWALRig(t, 1)
	noError(t, r.Close())
	r.compression = compression
	r.start()
	return r
}

// Until level 9 is finalized, the previous release must be able to replay the log.
func TestWALIsCompressedFromLevel9(t *testing.T) {
	r := newWALRig(t, 1)
	r.o.WALCompression = "always"
	l := r.strict(1)
	for _, level := range []feature.Level{feature.Level8, feature.Level9} {
		noError(t, r.RaiseFormat(level))
		for range 3 {
			r.write(l, compressible)
			noError(t, l.releaseWALLocked())
		}
		for _, name := range []string{"/data/wal/0.redo", "/data/wal/1.redo"} {
			version := must(vfs.ReadFile(r.disk, name, 1<<20))[11]
			if want := level == feature.Level9; (version == 2) != want || (r.WALStats().SavedBytes > 0) != want {
				t.Errorf("level %d: %s has version %d; %+v", level, name, version, r.WALStats())
			}
		}
	}
}

func TestCompressedWALRestoresTheProducersBytes(t *testing.T) {
	r := newCompressingRig(t, "always")
	l := r.strict(1)
	r.write(l, compressible, "short", compressible)
	noError(t, l.mu.active.WriteBuffered())
	name := l.mu.active.Path()
	want := must(vfs.ReadFile(r.disk, name, 1<<20))
	if saved := r.WALStats().SavedBytes; saved < int64(len(compressible)) || bytes.Count(want, []byte(compressible)) != 2 {
		t.Fatalf("saved %d bytes, and the segment has %d", saved, len(want))
	}
	r.loseSegment(l)
	if v := must(Verify(r.disk, "/data"))[0]; v.End != 3 || len(v.Problems) > 0 {
		t.Errorf("verified %+v", v)
	}
	r.compression = "never"
	if r.start(); !bytes.Equal(must(vfs.ReadFile(r.disk, name, 1<<20)), want) {
		t.Error("the replayed segment differs")
	}
}

func TestWALDoesNotCompressCompressedBatches(t *testing.T) {
	r := newCompressingRig(t, "always")
	l := r.strict(1)
	for range 20 { // Their repeated headers would shrink.
		b := batch.NewBuilder(batch.BuilderOptions{Codec: batch.Gzip})
		b.Add(batch.Record{Timestamp: 1, Value: []byte(compressible)})
		appendTo(t, l, must(b.Build()))
	}
	if commitAll(t, l); r.WALStats().Commits != 1 || r.WALStats().SavedBytes != 0 {
		t.Errorf("%+v", r.WALStats())
	}
}

func TestWALIsCompressedOnlyWhileTheDiskLacksBandwidth(t *testing.T) {
	r := newCompressingRig(t, "auto")
	l, other := r.strict(1), r.strict(2)
	for _, c := range []struct {
		idle, sync time.Duration
		want       bool
	}{{0, 100 * time.Microsecond, false}, {0, 200 * time.Millisecond, true}, {2 * time.Minute, 100 * time.Microsecond, false}} {
		r.faults.Clear()
		r.faults.Hook(func(op vfs.Op, name string) error {
			if op == vfs.OpSync && strings.HasSuffix(name, ".log") {
				r.clk.Advance(c.sync)
			}
			return nil
		})
		r.clk.Advance(c.idle)
		before := r.WALStats().SavedBytes
		for range 8 {
			noError(t, r.wal.Maintain())
			appendTo(t, other, values(1, strings.Repeat("b", 200<<10)))
			r.write(l, compressible[:2000])
		}
		if narrow := r.committer.Read().Narrow; narrow != c.want || (r.WALStats().SavedBytes > before) != c.want {
			t.Errorf("syncs of %v: narrow: %v; %+v", c.sync, narrow, r.WALStats())
		}
	}
}
