package wal

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// diskWithFree reports a fixed amount of free space.
type diskWithFree struct {
	vfs.FS
	free int64
}

func (d diskWithFree) Free(string) (int64, error) { return d.free, nil }

func TestFileSizeFollowsTheWork(t *testing.T) {
	const mib, gib, reserve = 1 << 20, 1 << 30, 1 << 30
	for name, c := range map[string]struct {
		maxBytes, spare, size int64
		segments              int
		notFull, own, fast    bool
		want                  int64
	}{
		"a new file":                   {spare: gib, want: initialSize},
		"growth in steps":              {spare: 100 * gib, size: 2 * mib, segments: 5000, want: 16 * mib},
		"a sudden load":                {spare: 100 * gib, size: initialSize, segments: 30, fast: true, want: usualSize},
		"on few partitions":            {spare: 100 * gib, size: initialSize, segments: 3, fast: true, want: 2 * mib},
		"on a tiny disk":               {spare: 16 * mib, size: 2 * mib, segments: 30, fast: true, want: 3 * mib},
		"hundreds of partitions":       {spare: 100 * gib, size: 16 * mib, segments: 300, want: usualSize},
		"more partitions":              {spare: 100 * gib, size: usualSize, segments: 1024, want: 96 * mib},
		"thousands of partitions":      {spare: 100 * gib, size: usualSize, segments: 5000, want: largestSize},
		"a light load":                 {spare: 100 * gib, size: usualSize, segments: 5000, notFull: true, want: usualSize},
		"fewer partitions than before": {spare: 100 * gib, size: largestSize, segments: 10, want: largestSize},
		"a small disk":                 {spare: 4 * gib, size: usualSize, segments: 5000, want: usualSize},
		"a small volume of its own":    {spare: 4 * gib, own: true, size: usualSize, segments: 5000, want: largestSize},
		"a tiny disk":                  {spare: 16 * mib, size: 2 * mib, segments: 5000, want: 3 * mib},
		"only the reserve":             {spare: -mib, size: 2 * mib, segments: 5000, want: 2 * mib},
		"a disk that fills up":         {spare: gib, size: largestSize, notFull: true, want: usualSize},
		"an explicit limit":            {maxBytes: 128 * mib, spare: 100 * gib, size: usualSize, segments: 5000, want: usualSize},
		"a large explicit limit":       {maxBytes: gib, spare: 100 * gib, size: 128 * mib, segments: 1, want: gib / 2},
		"which a full disk keeps":      {maxBytes: gib, size: gib / 2, want: gib / 2},
	} {
		l := New(Options{FS: diskWithFree{free: reserve + c.spare}, MaxBytes: c.maxBytes, Reserve: reserve, OwnVolume: c.own})
		f := &file{size: c.size, full: !c.notFull, segments: map[SegmentID]Segment{}}
		for i := range c.segments {
			f.segments[SegmentID{Base: kafkaproto.Offset(i)}] = nil
		}
		filledIn := maxAge
		if c.fast {
			filledIn = 0
		}
		if got := l.nextSize(f, filledIn); got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestShrunkFileKeepsNoOldRecordsAndTakesNewOnes(t *testing.T) {
	const size = 16 * blockSize
	r := newRig(t, vfs.Memory(), "/data", 0)
	r.write(strings.Repeat("secret", 13_000))
	f := r.mu.active
	r.rotateLocked()
	check(t, r.prepare(f, size))
	r.write("a")
	check(t, r.Release(Urgent, SegmentID{}))
	r.write("b")
	if got, _, err := live(r.o.FS, r.o.Dir); got != "b" || err != nil || len(r.contents(0)) != size || r.size.Load() != initialSize+size {
		t.Errorf("live %.20q, %v; the file has %d bytes, and the log reports %d", got, err, len(r.contents(0)), r.size.Load())
	}
	check(t, r.Release(Urgent, SegmentID{}))
	if bytes.Contains(r.contents(0), []byte("secret")) || len(r.contents(0)) != size {
		t.Error("the record is still there, or the file has grown")
	}
}

// A log that is larger than the replay's buffer is written in several passes, which end on block boundaries.
func TestReplayInSeveralPasses(t *testing.T) {
	const segments, entrySize = 3, 700_001
	data, sizes := noise(replayBuffer/2), [segments]int64{}
	contents := make([]byte, firstFrame, 2*replayBuffer)
	header{salt: 1}.put(contents)
	for i := 0; len(contents) < replayBuffer+4*entrySize; i++ {
		n, size := i%segments, int64(entrySize)
		if n == 0 { // less than a block
			size = 10
		} else if sizes[n]+size > int64(len(data)) {
			data = append(data, data...)
		}
		e := Entry{Segment: SegmentID{Base: kafkaproto.Offset(n)}, Position: sizes[n], Data: data[sizes[n]:][:size]}
		frame := appendEntry(make([]byte, frameHeaderSize, size+2*blockSize), e)
		contents, sizes[n] = append(contents, sealFrame(frame, 1, int64(len(contents)))...), e.end()
	}
	fsys := diskWith(t, contents)
	locate := func(id SegmentID) (string, bool) { return fmt.Sprint("/", int64(id.Base)), true }
	for n := range segments {
		check(t, vfs.WriteFileAtomic(fsys, fmt.Sprint("/", n), nil))
	}
	passes := 0
	report, err := Replay(fsys, "/", locate, func(n int, do func(int)) {
		for i := 1; passes == 1 && i < segments; i++ {
			if size := must(fsys.Stat(fmt.Sprint("/", i))).Size(); size == 0 || size%blockSize != 0 {
				t.Errorf("segment %d has %d bytes after the first pass", i, size)
			}
		}
		passes++
		oneByOne(n, do)
	})
	if err != nil || passes != 2 || report.Incomplete != nil {
		t.Fatalf("%d passes: %+v, %v", passes, report, err)
	}
	for n, size := range sizes {
		if !bytes.Equal(must(vfs.ReadFile(fsys, fmt.Sprint("/", n), size)), data[:size]) {
			t.Errorf("segment %d differs", n)
		}
	}
}
