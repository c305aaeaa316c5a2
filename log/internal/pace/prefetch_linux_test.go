package pace

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestOnlyColdReadsWaitForTheirTurn(t *testing.T) {
	const size = 1 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.Write(make([]byte, 2*size))
	if err = errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		p := congested()
		p.turn <- struct{}{} // another operation has the turn
		waited := func() time.Duration {
			began := time.Now()
			p.Prefetch(f, 0, size)
			return time.Since(began)
		}
		if got := waited(); got != 0 {
			t.Errorf("a cached read waited %v", got)
		}
		var fs unix.Statfs_t
		// RWF_NOWAIT starts a readahead. If the disk completes that within the call, the kernel reports the page as cached,
		// which under load happens to about one evicted page in ten.
		const samples = 20
		cold := 0
		for range samples {
			if err := errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), unix.Fstatfs(int(f.Fd()), &fs)); err != nil {
				t.Fatal(err)
			}
			if waited() == maxWait {
				cold++
			}
		}
		if cold == 0 && (fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.XFS_SUPER_MAGIC) {
			t.Errorf("none of %d cold reads waited for its turn", samples)
		}
		if got := waited(); got != 0 {
			t.Errorf("a prefetched read waited %v", got)
		}
	})
}
