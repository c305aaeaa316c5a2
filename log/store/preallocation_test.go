package store

import (
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// preallocatingFS has one segment, which takes three times its size until its preallocation is stopped.
type preallocatingFS struct {
	vfs.FS
	capacity, size, stops, stoppedAt atomic.Int64
}

func (p *preallocatingFS) Capacity(string) (int64, error) { return p.capacity.Load(), nil }

func (p *preallocatingFS) Free(string) (int64, error) {
	if p.stops.Load() > 0 {
		return p.capacity.Load() - p.size.Load(), nil
	}
	return p.capacity.Load() - 3*p.size.Load(), nil
}

func (p *preallocatingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := p.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return preallocatingFile{File: f, disk: p}, nil
}

type preallocatingFile struct {
	vfs.File
	disk *preallocatingFS
}

func (f preallocatingFile) Reserve(off, n int64) error { return vfs.Reserve(f.File, off, n) }

func (f preallocatingFile) StopPreallocation() error {
	f.disk.stops.Add(1)
	f.disk.stoppedAt.Store(must(f.Size()))
	return nil
}

func TestPreallocationIsTakenBack(t *testing.T) {
	const reserve = 16 << 10
	for name, c := range map[string]struct {
		free, stops int64
		roll        bool
	}{
		"plentiful":   {free: 1 << 30},
		"getting low": {free: 4 * reserve, stops: 1},
		"nearly full": {free: reserve / 2, stops: 1},
		"sealed":      {free: 1 << 30, stops: 1, roll: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk := &preallocatingFS{FS: vfs.Memory()}
			disk.capacity.Store(1 << 30)
			o := testOptions(t, disk, clock.NewManual(testStart))
			o.Reserve = reserve
			o.WALBytes = 1 << 20
			o.knobs.manual = true
			s := openStore(t, o)
			defer closeStore(t, s)

			noError(t, startWAL(s))
			l := openLog(t, s, 1, Config{Strict: true})
			for range 70 {
				appendTo(t, l, values(1, strings.Repeat("x", 1000)))
			}
			if s.tails.Used() == 0 {
				t.Fatal("no batch is buffered")
			}
			if c.roll {
				noError(t, l.Roll())
				l.Commit(l.EndOffset())
				s.janitor.sealReady()
			}

			disk.size.Store(l.Size())
			disk.capacity.Store(3*l.Size() + c.free)
			for range 2 {
				s.space.exhausted()
				s.space.refresh(s, testStart)
				if s.LowOnSpace() || disk.stops.Load() != c.stops {
					t.Fatalf("low on space: %t, after %d stops", s.LowOnSpace(), disk.stops.Load())
				}
			}
			if c.stops > 0 && disk.stoppedAt.Load() != l.Size() {
				t.Errorf("the reservation ended with %d of %d bytes written", disk.stoppedAt.Load(), l.Size())
			}
		})
	}
}
