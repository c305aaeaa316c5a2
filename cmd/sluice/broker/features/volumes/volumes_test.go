package volumes

import (
	"os"
	"path/filepath"
	"testing"
)

func TestIsFilling(t *testing.T) {
	for _, c := range []struct {
		name                   string
		size, headroom, stored int64
		want                   bool
	}{
		{name: "a build machine", size: 270e9, headroom: 63e9, stored: 1e6},
		{name: "a laptop at 95 %", size: 500e9, headroom: 25e9, stored: 1e9},
		{name: "a laptop with a few GB", size: 500e9, headroom: 3e9, stored: 1e6, want: true},
		{name: "a small empty volume", size: 1e9, headroom: 0.9e9},
		{name: "a small volume at 95 %", size: 20e9, headroom: 1e9, want: true},
		{name: "a broker at 85 %", size: 1e12, headroom: 150e9, stored: 850e9},
		{name: "a broker at 95 %", size: 4e12, headroom: 200e9, stored: 3.8e12, want: true},
		{name: "a large disk with the recommended space", size: 16e12, headroom: 300 << 30, stored: 15e12},
	} {
		if got := isFilling(c.size, c.headroom, func() int64 { return c.stored }); got != c.want {
			t.Errorf("%s: filling is %t, want %t", c.name, got, c.want)
		}
	}
}

func TestSharing(t *testing.T) {
	for _, c := range []struct {
		name            string
		root, data, wal uint64
		want            Sharing
	}{
		{name: "three volumes", root: 1, data: 2, wal: 3},
		{name: "data on the root", root: 1, data: 1, wal: 3},
		{name: "one volume", root: 1, data: 1, wal: 1, want: withData},
		{name: "both on the data volume", root: 1, data: 2, wal: 2, want: withData},
		{name: "a forgotten mount", root: 1, data: 2, wal: 1, want: withRoot},
		{name: "nothing known"},
	} {
		devices := map[string]uint64{"/": c.root, "/data": c.data, "/wal": c.wal}
		locate := func(dir string) fileSystem { return fileSystem{device: devices[dir]} }
		if got := sharingOf(locate, "/data", "/wal"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSharingFollowsLinksToDirectoriesThatDoNotExistYet(t *testing.T) {
	dir := t.TempDir()
	if got := WALSharing(filepath.Join(dir, "data"), filepath.Join(dir, "new", "wal")); got != withData {
		t.Errorf("on one file system: got %q", got)
	}

	if err := os.Symlink("/dev", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	if got := WALSharing(dir, filepath.Join(dir, "link", "wal")); got != "" {
		t.Errorf("through a link to another file system: got %q", got)
	}
}
