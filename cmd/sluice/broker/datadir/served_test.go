package datadir

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyASharedLockIsABrokers(t *testing.T) {
	dir := t.TempDir()
	for how, want := range map[int]bool{unix.LOCK_SH: true, unix.LOCK_EX: false} {
		lock, err := lockDirectory(dir, how)
		must(t, err)
		got := IsServed(dir)
		must(t, lock.Close())

		if got != want || IsServed(dir) {
			t.Errorf("lock %d: served is %v, and %v after its release", how, got, IsServed(dir))
		}
	}
}
