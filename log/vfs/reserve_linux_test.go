package vfs

import (
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

func TestReserveAllocatesUntilTruncate(t *testing.T) {
	const n = 1 << 20
	f, err := Create(OS(), filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err = Reserve(f, 0, n); errors.Is(err, ErrUnsupported) {
		isolate.SkipUnlessRequired(t, "the temporary directory's file system cannot reserve space")
	}
	var reserved, trimmed unix.Stat_t
	if err := errors.Join(err, unix.Stat(f.Name(), &reserved), f.Truncate(0), unix.Stat(f.Name(), &trimmed)); err != nil {
		t.Fatal(err)
	}
	if reserved.Size != 0 || reserved.Blocks*512 < n || trimmed.Blocks*512 >= n {
		t.Errorf("size %d with %d blocks, and %d blocks after Truncate", reserved.Size, reserved.Blocks, trimmed.Blocks)
	}
}
