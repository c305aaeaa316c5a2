package vfs

import (
	"errors"
	"path/filepath"
	"testing"
	"time"
)

func TestUnreserveKeepsTheModificationTime(t *testing.T) {
	fsys, name, written := OS(), filepath.Join(t.TempDir(), "f"), time.Unix(1_700_000_000, 0)
	f, err := Create(fsys, name)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(Backdate(fsys, name, written), Unreserve(f, 0), f.Close()); err != nil {
		t.Fatal(err)
	}

	info, err := fsys.Stat(name)
	if err != nil || !info.ModTime().Equal(written) {
		t.Fatalf("%v, %v; want the time %v", info, err, written)
	}
}
