package wal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func oneByOne(n int, do func(int)) {
	for i := range n {
		do(i)
	}
}

type syncFunc func() error

func (f syncFunc) Sync() error           { return f() }
func (f syncFunc) StartWriteback() error { return nil }

type rig struct {
	*Log
	t       testing.TB
	clk     *clock.Manual
	segment syncFunc
}

func newRig(t testing.TB, fsys vfs.FS, dir string, maxBytes int64) *rig {
	r := &rig{t: t, clk: clock.NewManual(time.Unix(1, 0)), segment: func() error { return nil }}
	check(t, fsys.MkdirAll(dir, 0o755))
	r.Log = New(Options{FS: fsys, Dir: dir + "/wal", Clock: r.clk, Logger: slog.New(slog.DiscardHandler), MaxBytes: maxBytes})
	t.Cleanup(func() { check(t, r.Stop(true)) })
	r.write("requests the files")
	check(t, r.Maintain())
	return r
}

func (r *rig) write(data string) bool {
	ok := r.Add(Entry{Data: []byte(data)}, r.segment)
	check(r.t, r.Commit())
	return ok
}

func (r *rig) contents(i int) []byte {
	return must(vfs.ReadFile(r.o.FS, path.Join(r.o.Dir, fileNames[i]), 1<<30))
}

func diskWith(t testing.TB, contents []byte) vfs.FS {
	fsys := vfs.Memory()
	check(t, vfs.WriteFileAtomic(fsys, "/"+fileNames[0], contents))
	return fsys
}

func live(fsys vfs.FS, dir string) (data string, report Report, err error) {
	report, err = scan(fsys, dir, func(e Entry) error { data += string(e.Data); return nil })
	return data, report, err
}

func TestGoldenFormat(t *testing.T) {
	head := make([]byte, headerSize)
	header{generation: 7, salt: 0x1122334455667788}.put(head)
	id := SegmentID{kafkaproto.PartitionID{Topic: kafkaproto.TopicID{0: 1, 15: 2}, Partition: 3}, 4}
	frame := appendEntry(alignedBuffer(blockSize)[:frameHeaderSize], Entry{Segment: id, Position: 5, Data: []byte("data")})
	sealFrame(frame, 0x1122334455667788, firstFrame)
	got := hex.EncodeToString(head) + "\n" + hex.EncodeToString(frame) + "\n"
	if want := must(vfs.ReadFile(vfs.OS(), "testdata/version1.hex", 1<<10)); got != string(want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestGrowsToItsLimitOnRealDisk(t *testing.T) {
	r := newRig(t, vfs.OS(), t.TempDir(), 1<<20)
	for range 30 {
		if !r.write(strings.Repeat("x", 70_001)) {
			t.Fatal("entry rejected")
		}
		check(t, r.Maintain())
	}
	check(t, r.Release(Urgent, SegmentID{}))
	r.write("last")
	data, _, err := live(r.o.FS, r.o.Dir)
	if size := len(r.contents(0)) + len(r.contents(1)); size != 1<<20 || r.size.Load() != 1<<20 || data != "last" || err != nil {
		t.Errorf("%d bytes, reported %d; live %.20q; %v", size, r.size.Load(), data, err)
	}
}

// A rename takes the files from their names, as a mount over the directory does.
func TestStopEmptiesHiddenFiles(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		fsys, dir := vfs.OS(), t.TempDir()
		l := New(Options{FS: fsys, Dir: dir + "/wal", Clock: clock.NewManual(time.Unix(1, 0)), Logger: slog.New(slog.DiscardHandler)})
		r := &rig{Log: l, t: t, segment: func() error { return nil }}
		r.write("requests the files")
		check(t, r.Maintain())
		r.write("record")

		check(t, errors.Join(fsys.Rename(dir+"/wal", dir+"/hidden"), fsys.MkdirAll(dir+"/wal", 0o755)))
		if replaced {
			check(t, vfs.WriteFileAtomic(fsys, path.Join(dir, "wal", fileNames[0]), nil))
		}
		before, _, err := live(fsys, dir+"/hidden")
		check(t, errors.Join(err, r.Stop(true)))

		if after, report, err := live(fsys, dir+"/hidden"); before != "record" || after != "" || len(report.Corrupt) > 0 || err != nil {
			t.Errorf("replaced %v: live %q before the stop and %q after it; %+v, %v", replaced, before, after, report, err)
		}
	}
}

func TestWaitsForFreeSpace(t *testing.T) {
	fsys := vfs.Inject(vfs.Memory())
	fsys.SetBudget(10_000)
	r := newRig(t, fsys, "/data", 0)
	if r.write("a") || r.size.Load() != 0 {
		t.Errorf("uses %d bytes of a full disk", r.size.Load())
	}
	fsys.Clear()
	r.clk.Advance(maxAge)
	check(t, r.Maintain())
	if fsys.SetBudget(0); !r.write("a") || r.commits.Load() != 1 {
		t.Error("a commit needs free space")
	}
}

func TestCommitsDoNotWaitForCheckpoint(t *testing.T) {
	r, during := newRig(t, vfs.Memory(), "/data", 64<<10), 0
	idle := r.segment
	r.segment = func() error {
		for r.segment = idle; r.write("b"); {
			during++
		}
		return nil
	}
	r.write("a")
	r.clk.Advance(maxAge)
	check(t, r.Maintain())
	if during != 6 || !r.write("c") {
		t.Errorf("%d commits during the checkpoint, want 6 and then free space", during)
	}
}

func TestOldRecordsAreErased(t *testing.T) {
	for _, idle := range []bool{true, false} {
		r := newRig(t, vfs.Memory(), "/data", 0)
		r.write(strings.Repeat("secret", 20_000))
		for range 3 {
			if !idle {
				r.write("other")
			}
			r.clk.Advance(maxAge)
			check(t, r.Maintain())
		}
		if bytes.Contains(append(r.contents(0), r.contents(1)...), []byte("secret")) {
			t.Errorf("idle %v: the record is still there", idle)
		}
		r.clk.Advance(maxAge)
		if check(t, r.Maintain()); idle && r.checkpoints.Load() != 3 {
			t.Error("an empty log keeps running checkpoints")
		}
	}
}

func threeFrames(t testing.TB) []byte {
	r := newRig(t, vfs.Memory(), "/data", 40<<10)
	r.mu.active.size += 2 * blockSize // no rotation
	for _, data := range []string{"a", "b", "c"} {
		r.write(data)
	}
	return r.contents(0)
}

func TestCorruption(t *testing.T) {
	for name, c := range map[string]struct {
		flip    []int
		want    string
		reports int
	}{
		"one header":   {[]int{11}, "abc", 0},
		"both headers": {[]int{20, blockSize + 20}, "", 1},
		"middle frame": {[]int{firstFrame + blockSize + 14}, "ac", 1},
		"torn tail":    {[]int{firstFrame + 2*blockSize + 30}, "ab", 0},
	} {
		b := threeFrames(t)
		for _, at := range c.flip {
			b[at] ^= 0x10
		}
		if got, report, err := live(diskWith(t, b), "/"); got != c.want || len(report.Corrupt) != c.reports || err != nil {
			t.Errorf("%s: %q, %+v, %v", name, got, report, err)
		}
	}
}

func TestNewerFormatIsRejected(t *testing.T) {
	b := threeFrames(t)
	b[11] = compressedVersion + 1
	be.PutUint32(b[28:], checksum(0, b[:28]))
	if _, _, err := live(diskWith(t, b), "/"); !errors.Is(err, errNewerFormat) {
		t.Errorf("got %v", err)
	}
}

// FuzzReplay puts arbitrary bytes inside and after a valid frame. Replay must agree with Overlay and leave no hole.
func FuzzReplay(f *testing.F) {
	two := appendEntry(appendEntry(nil, Entry{Position: 2, Data: []byte("abcdef")}), Entry{Position: 99, Data: []byte("x")})
	f.Add(two, []byte{7: 1, 15: 200})
	f.Add(two[:40], []byte{7: 1, 12: 255, 15: 0})
	f.Fuzz(func(t *testing.T, body, raw []byte) {
		b := make([]byte, firstFrame)
		header{salt: 1}.put(b)
		frame := append(make([]byte, frameHeaderSize, len(body)+2*blockSize), body...)
		fsys := diskWith(t, slices.Concat(b, sealFrame(frame, 1, firstFrame), raw, make([]byte, blockSize)))
		check(t, vfs.WriteFileAtomic(fsys, "/segment", []byte("1234")))
		locate := func(id SegmentID) (string, bool) { return "/segment", id == SegmentID{} }
		limit := int64(4 + len(body) + len(raw) + blockSize)
		want := must(vfs.ReadFile(must(Overlay(fsys, "/", locate)), "/segment", limit))
		must(Replay(fsys, "/", locate, oneByOne))
		if got := must(vfs.ReadFile(fsys, "/segment", limit)); !bytes.Equal(got, want) {
			t.Errorf("replayed %q, overlay %q", got, want)
		}
	})
}
