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

	// Without readahead, only Prefetch decides what is cached.
	_, err = f.Write(make([]byte, 4*size))
	if err = errors.Join(err, f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		p := congested()
		p.turn <- struct{}{} // another operation has the turn
		p.readahead.once.Do(func() { p.readahead.bytes = 2 * size })
		waits := func() (n int) {
			for range 20 {
				began := time.Now()
				p.Prefetch(f, 0, size)
				if time.Since(began) > 0 {
					n++
				}
			}
			return n
		}
		if got := waits(); got != 0 {
			t.Errorf("%d cached reads have waited", got)
		}

		for name, evicted := range map[string][2]int64{"the range": {0, 2 * size}, "its readahead": {2 * size, 2 * size}} {
			p.until.Store(int64(p.clock.Steady() + time.Hour))
			if err := unix.Fadvise(int(f.Fd()), evicted[0], evicted[1], unix.FADV_DONTNEED); err != nil {
				t.Fatal(err)
			}

			if waits() == 0 && TakesHints(f) {
				t.Errorf("no read has waited for %s", name)
			}
			if got := waits(); got != 0 {
				t.Errorf("%d reads have waited after %s was prefetched", got, name)
			}
		}

		p.readahead.bytes = 128 << 10
		if err := unix.Fadvise(int(f.Fd()), 2*size, 0, unix.FADV_DONTNEED); err != nil || waits() != 0 {
			t.Errorf("a cached read has waited for a small readahead (error %v)", err)
		}
	})
}
