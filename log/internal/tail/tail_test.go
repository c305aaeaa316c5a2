package tail

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/vfs"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t *testing.T, p *Pool, fsys vfs.FS, name string) *File {
	t.Helper()
	f, err := vfs.Create(fsys, name)
	check(t, err)
	check(t, fsys.SyncDir("/"))
	return p.Wrap(f)
}

// modeled is a file with the contents that it must show, and the length that a power loss must keep.
type modeled struct {
	*File
	want   []byte
	synced int
}

func (m *modeled) checkRead(t *testing.T, pos, n int) {
	t.Helper()
	want, got := m.want[min(pos, len(m.want)):min(pos+n, len(m.want))], make([]byte, n)
	for _, f := range []vfs.File{m.File, m.Below(int64(pos + n))} {
		read, err := f.ReadAt(got, int64(pos))
		if !bytes.Equal(got[:read], want) || errors.Is(err, io.EOF) != (read < n) {
			t.Fatalf("read %d of %d bytes at %d of %d: %v", read, n, pos, len(m.want), err)
		}
	}
}

func TestFilesBehaveAsIfWrittenAtOnce(t *testing.T) {
	for seed := range tier.Of(t, 40, 0).Seeds() {
		rng, disk := rand.New(rand.NewPCG(seed, 1)), vfs.PowerLoss(seed)
		pool := NewPool(8 << 10 << rng.IntN(5))
		var files [4]modeled
		for i := range files {
			files[i].File = create(t, pool, disk, fmt.Sprint("/", i))
		}
		for step := range 200 {
			m, b := &files[rng.IntN(len(files))], bytes.Repeat([]byte{byte(step)}, 1+rng.IntN(1<<rng.IntN(14)))
			var err error
			switch op := rng.IntN(40); op {
			case 0:
				err, m.synced = m.Sync(), len(m.want)
			case 1:
				err = pool.FS(disk).SyncFS("/")
				for i := range files {
					files[i].synced = len(files[i].want)
				}
				if pool.Used() != 0 {
					t.Fatalf("seed %d: %d bytes of buffers after a flush", seed, pool.Used())
				}
			case 2:
				m.want = m.want[:len(m.want)-rng.IntN(min(len(m.want), 500)+1)]
				err, m.synced = m.Truncate(int64(len(m.want))), min(m.synced, len(m.want))
			case 3:
				_, err = m.WriteAt(b, int64(len(m.want)))
				m.want = append(m.want, b...)
			default:
				_, err = m.Append(b, int64(len(m.want)))
				m.want = append(m.want, b...)
			}
			check(t, err)
			m.checkRead(t, max(len(m.want)+10-rng.IntN(5000), 0), 1+rng.IntN(5000))
			if size, err := m.Size(); err != nil || size != int64(len(m.want)) || pool.Used() > pool.limit {
				t.Fatalf("seed %d: size %d of %d, %d bytes of buffers: %v", seed, size, len(m.want), pool.Used(), err)
			}
		}
		disk = disk.Crash(vfs.PowerCrash)
		for _, m := range files {
			if got, err := vfs.ReadFile(disk, m.Name(), 1<<30); err != nil || !bytes.HasPrefix(got, m.want[:m.synced]) {
				t.Fatalf("seed %d: %s lost some of its %d synced bytes: %v", seed, m.Name(), m.synced, err)
			}
		}
	}
}

func TestWritesGrowLarge(t *testing.T) {
	disk, writes := vfs.Inject(vfs.PowerLoss(1)), 0
	f, b := create(t, NewPool(1<<20), disk, "/f"), make([]byte, 1<<10)
	disk.Hook(func(vfs.Op, string) error { writes++; return nil })
	for i := range 1000 {
		_, err := f.Append(b, int64(i*len(b)))
		check(t, err)
	}
	if writes > 8 {
		t.Errorf("1,000 appends took %d writes", writes)
	}
}

func TestFullDiskRejectsTheAppend(t *testing.T) {
	disk := vfs.Inject(vfs.PowerLoss(1))
	f, b, size := create(t, NewPool(1<<20), disk, "/f"), make([]byte, 100), int64(0)
	for i := range 1000 {
		if i == 50 {
			disk.SetBudget(0)
		}
		if _, err := f.Append(b, size); err != nil {
			break
		}
		size += int64(len(b))
	}
	check(t, f.Sync())
	if got, err := f.File.Size(); size < 5000 || size > 10_000 || got < size {
		t.Errorf("%d bytes were accepted, and the file has %d: %v", size, got, err)
	}
}

func TestFailedWriteKeepsTheBytes(t *testing.T) {
	disk, pool := vfs.Inject(vfs.PowerLoss(1)), NewPool(1<<20)
	m := modeled{File: create(t, pool, disk, "/f"), want: []byte("acknowledged")}
	_, err := m.Append(m.want, 0)
	check(t, err)
	disk.Add(vfs.Rule{Op: vfs.OpWrite, Times: -1, Short: 3})
	syncs := []func() error{m.Sync, func() error { return pool.FS(disk).SyncFS("/") }}
	for _, step := range append(syncs, func() error { m.checkRead(t, 0, 12); return m.Close() }) {
		if err := step(); !errors.Is(err, syscall.EIO) {
			t.Fatalf("got %v with bytes that cannot be written", err)
		}
	}
	disk.Clear()
	for _, sync := range syncs {
		if err := sync(); !errors.Is(err, syscall.EIO) || pool.Used() != 0 {
			t.Errorf("got %v and %d bytes of buffers after bytes were lost", err, pool.Used())
		}
	}
}

func TestReadersRunBesideAppendsAndFlushes(t *testing.T) {
	const total = 2000
	pool := NewPool(16 << 10)
	f := create(t, pool, vfs.PowerLoss(1), "/f")
	record := func(i int64) []byte { return fmt.Appendf(nil, "%0100d", i) }
	var appended atomic.Int64
	var others sync.WaitGroup
	others.Go(func() {
		for got := make([]byte, 100); appended.Load() < total; {
			if i := appended.Load() - 1; i >= 0 {
				if _, err := f.Below(100*i+100).ReadAt(got, 100*i); err != nil || !bytes.Equal(got, record(i)) {
					t.Errorf("record %d is %q: %v", i, got, err)
					return
				}
				if i%7 == 0 && pool.Flush() != nil {
					t.Error("a flush failed")
				}
			}
		}
	})
	for i := range int64(total) {
		if _, err := f.Append(record(i), 100*i); err != nil {
			t.Error(err)
		}
		appended.Add(1)
	}
	others.Wait()
}
