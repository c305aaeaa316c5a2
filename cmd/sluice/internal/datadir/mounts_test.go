package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host/mounts"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func touch(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		must(t, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, nil, 0o644))
	}
}

func TestParseFstab(t *testing.T) {
	text := "\ufeff# /dev/a /comment ext4\n" +
		"UUID=1 / ext4 defaults 0 1\n" +
		"  LABEL=b\t/mnt/with\\040space/\txfs  nofail 0 2\r\n" +
		"/swapfile none swap sw 0 0\n/dev/c /swap swap\n/dev/d /old ignore\n/dev/e /short\n\n" +
		"tmpfs /tmp tmpfs\n/srv /srv none bind\n" +
		"/srv/data //var/lib/./sluice none bind\n" +
		`host:/x /mnt/back\134slash\9#x nfs noauto`
	want := []string{"/mnt/with space", "/var/lib/sluice", `/mnt/back\slash\9#x`}
	if got := parseFstab(text); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzParseFstab(f *testing.F) {
	f.Add("/dev/a /mnt/a\\040b\\777 ext4 defaults 0 0\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, point := range parseFstab(text) {
			if !filepath.IsAbs(point) || point != filepath.Clean(point) || point == "/" {
				t.Errorf("mount point %q", point)
			}
		}
	})
}

func TestCheckMounts(t *testing.T) {
	base := resolve(t.TempDir(), maxLinks)
	t.Chdir(base)
	touch(t, "vol/old/sluice.format", "vol/old/journal/1.wal", "vol/kafka/meta.properties", "vol/log/data.link", "vol/tried/LOCK", "own/sluice.format")
	must(t, os.Symlink("vol", "link"), os.Symlink(base+"/vol/new/data", "broken"), os.Symlink("cycle", "cycle"), os.Symlink("../vol/wal", "own/wal"))

	at := func(point, root, kind string, major int) *mounts.Mount {
		return &mounts.Mount{ID: 2, Parent: 1, Major: major, Mountpoint: filepath.Join(base, point), Root: root, FSType: kind}
	}
	subvolume := at("vol", base+"/vol", "btrfs", 8)
	subvolume.VFSOptions = "rw,subvol=" + subvolume.Root

	const accepted, warned, refused = "accepted", "warned", "refused"
	for name, c := range map[string]struct {
		listed, data, wal string
		mounts            mountTable
		want              string
	}{
		"below the point":      {"vol", "vol/new/data", "", nil, refused},
		"the point itself":     {"vol", base + "/vol/", "", nil, refused},
		"a missing point":      {"absent/vol", "absent/vol/data", "", nil, refused},
		"a failed first start": {"vol", "vol/tried", "", nil, refused},
		"beside the point":     {"vol", "volume", "", nil, accepted},
		"a point inside":       {"data/backups", "data", "", nil, accepted},
		"a linked directory":   {"vol", "link/data", "", nil, refused},
		"a linked point":       {"link", "vol/data", "", nil, refused},
		"a broken link":        {"vol", "broken", "", nil, refused},
		"a cycle":              {"vol", "cycle/data", "", nil, accepted},
		"a linked wal":         {"vol", "own", "", nil, refused},
		"existing data":        {"vol", "vol/old", "", nil, warned},
		"a formatted one":      {"vol", "vol/kafka", "", nil, warned},
		"a new log":            {"vol", "data", base + "/vol/new", nil, refused},
		"a new log, old data":  {"vol", "vol/old", base + "/vol/new", nil, refused},
		"an existing log":      {"vol", "data", base + "/vol/log", nil, warned},
		"mounted":              {"vol", "vol/data", "", mountTable{at("vol", "/", "xfs", 9)}, accepted},
		"mounted by a link":    {"link", "link/data", "", mountTable{at("vol", "/", "xfs", 9)}, accepted},
		"bound from elsewhere": {"vol", "vol/data", "", mountTable{at("vol", "/srv", "ext4", 8)}, accepted},
		"a closer volume":      {"vol", "vol/data", "", mountTable{at("vol/data", "/", "xfs", 9)}, accepted},
		"only an outer volume": {"vol/data", "vol/data", "", mountTable{at("vol", "/", "xfs", 9)}, refused},
		"a failed automount":   {"vol", "vol/data", "", mountTable{at("vol", "/", "autofs", 0)}, refused},
		"an automount":         {"vol", "vol/data", "", mountTable{at("vol", "/", "autofs", 0), at("vol", "/", "xfs", 9)}, accepted},
		"ReadWritePaths":       {"vol", "vol/data", "", mountTable{at("vol", base+"/vol", "ext4", 8)}, refused},
		"ReadWritePaths below": {"vol", "vol/data", "", mountTable{at("vol/data", base+"/vol/data", "ext4", 8)}, refused},
		"a subvolume":          {"vol", "vol/data", "", mountTable{subvolume}, accepted},
	} {
		read := func() mountTable {
			return append(c.mounts, &mounts.Mount{ID: 1, Major: 8, Mountpoint: "/", Root: "/", FSType: "ext4"})
		}
		warning, refusal := checkMounts([]string{filepath.Join(base, c.listed)}, read, c.data, c.wal)
		got := accepted
		if refusal != nil {
			got = refused
		} else if warning != nil {
			got = warned
		}
		if got != c.want || strings.Contains(fmt.Sprint(warning), "\n") {
			t.Errorf("%s: %s, want %s: %v", name, got, c.want, errors.Join(warning, refusal))
		}
	}

	if warning, refusal := checkMounts([]string{base}, func() mountTable { return nil }, "data", ""); warning != nil || refusal != nil {
		t.Errorf("without a mount table: %v, %v", warning, refusal)
	}
}
