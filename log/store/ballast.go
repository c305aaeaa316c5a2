package store

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto/units"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	ballastFile = "ballast"
	// ballastShare is the ratio of Options.Reserve to the size of the file, which is at most maxBallastBytes.
	ballastShare    = 64
	maxBallastBytes = 1 << 20
	// ballastStep is released at a time, because the program that filled the disk may take whatever is left over.
	ballastStep = 16 << 10
)

// ballast is a file that holds disk space for the writes without which a broker cannot start or delete a topic.
// Another program can use up Options.Reserve, which is only left free.
type ballast struct {
	mu   sync.Mutex
	full atomic.Bool
}

// WithBallast calls write, and repeats it with space from the ballast file while it fails for lack of space.
// A failed write must leave nothing behind.
func (s *Store) WithBallast(write func() error) error {
	for {
		if err := write(); !vfs.IsNoSpace(err) || !s.ballast.release(s.fs, s.o.Dir) {
			return err
		}
	}
}

// ballastFS gives the ballast to every write. It suits only writes that can be repeated after they have failed in part.
type ballastFS struct {
	vfs.FS
	s *Store
}

func (b ballastFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := b.FS.OpenFile(name, flag, perm)
	if err != nil || flag == os.O_RDONLY {
		return f, err
	}
	return ballastWriter{File: f, s: b.s}, nil
}

type ballastWriter struct {
	vfs.File
	s *Store
}

func (w ballastWriter) WriteAt(b []byte, pos int64) (n int, err error) {
	err = w.s.WithBallast(func() (failed error) {
		n, failed = w.File.WriteAt(b, pos)
		return failed
	})
	return n, err
}

// release shrinks the file by one step, and reports whether it did.
func (b *ballast) release(fsys vfs.FS, dir string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	f, err := fsys.OpenFile(path.Join(dir, ballastFile), os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	b.full.Store(false)
	size, err := f.Size()
	return err == nil && size > 0 && f.Truncate(max(0, size-ballastStep)) == nil
}

// fill brings the file to its full size, unless that would take from the reserve. After a failure, the next call tries again.
func (b *ballast) fill(fsys vfs.FS, dir string, reserve int64) {
	want := min(reserve/ballastShare, maxBallastBytes)
	if want <= 0 || b.full.Load() {
		return
	}
	if free, err := fsys.Free(dir); err != nil || free < units.Add(reserve, want) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	f, err := fsys.OpenFile(path.Join(dir, ballastFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return
	}
	defer f.Close()
	size, err := f.Size()
	if err == nil && size < want {
		noise := make([]byte, want-size) // zeros take no space on a compressing file system
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		if _, err = f.WriteAt(noise, size); err == nil {
			err = f.Sync()
		}
	}
	b.full.Store(err == nil)
}
