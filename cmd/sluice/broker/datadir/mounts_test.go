package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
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
	var got []string
	for _, e := range parseFstab(text) {
		got = append(got, e.point)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzParseFstab(f *testing.F) {
	f.Add("/dev/a /mnt/a\\040b\\777 ext4 defaults 0 0\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, e := range parseFstab(text) {
			if point := e.point; !filepath.IsAbs(point) || point != filepath.Clean(point) || point == "/" {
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
	} {
		read := func() mountTable {
			return append(c.mounts, &mounts.Mount{ID: 1, Major: 8, Mountpoint: "/", Root: "/", FSType: "ext4"})
		}
		warning, refusal := checkMounts([]entry{{point: filepath.Join(base, c.listed)}}, read, c.data, c.wal)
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

	if warning, refusal := checkMounts([]entry{{point: base}}, func() mountTable { return nil }, "data", ""); warning != nil || refusal != nil {
		t.Errorf("without a mount table: %v, %v", warning, refusal)
	}
}

func TestRequireMount(t *testing.T) {
	point := resolve(t.TempDir(), maxLinks)
	listed := []entry{{point: point}}
	table := mountTable{{ID: 1, Major: 8, Mountpoint: "/", Root: "/", FSType: "ext4"}}
	if err := requireMount(listed, table, point+"/bucket"); err == nil {
		t.Error("a directory below a missing mount is accepted")
	}

	must(t, requireMount(listed, table, point+"-other"), requireMount(listed, nil, point))
	table = append(table, &mounts.Mount{ID: 2, Parent: 1, Minor: 50, Mountpoint: point, Root: "/", FSType: "nfs4"})
	must(t, requireMount(listed, table, point+"/bucket"))
}

func TestCheckMountsThatDependOnOthers(t *testing.T) {
	base := resolve(t.TempDir(), maxLinks)
	must(t, os.MkdirAll(base+"/vol", 0o755), os.Symlink("vol", base+"/link"))
	expand := strings.NewReplacer("~", base).Replace

	// The root file system has the id 1 and the device 8.
	at := func(id, parent, device int, point, root, options string) *mounts.Mount {
		return &mounts.Mount{ID: id, Parent: parent, Major: device, Mountpoint: expand(point), Root: expand(root), VFSOptions: expand(options)}
	}
	const nested = "/dev/b ~/outer/vol xfs\n/dev/a ~/outer xfs"
	const bound = "~/disk/sub ~/vol none bind\n/dev/a ~/disk xfs"
	subvolume := at(2, 1, 8, "~/vol", "~/vol", "rw,subvolid=257,subvol=~/vol")

	for name, c := range map[string]struct {
		fstab, data string
		mounts      mountTable
		refusal     string
	}{
		"a child after its parent":  {nested, "~/outer/vol", mountTable{at(2, 1, 9, "~/outer", "/", ""), at(3, 2, 10, "~/outer/vol", "/", "")}, ""},
		"a child before its parent": {nested, "~/outer/vol", mountTable{at(2, 1, 10, "~/outer/vol", "/", ""), at(3, 1, 9, "~/outer", "/", "")}, "wrong order"},

		"a bind from its volume":   {bound, "~/vol", mountTable{at(2, 1, 9, "~/disk", "/", ""), at(3, 1, 9, "~/vol", "/sub", "")}, ""},
		"a bind without it":        {bound, "~/vol", mountTable{at(2, 1, 8, "~/vol", "~/disk/sub", "")}, "~/disk, which /etc/fstab lists but which is not mounted"},
		"a bind before it":         {bound, "~/vol", mountTable{at(2, 1, 8, "~/vol", "~/disk/sub", ""), at(3, 1, 9, "~/disk", "/", "")}, "wrong order"},
		"another volume instead":   {bound, "~/vol", mountTable{at(2, 1, 10, "~/vol", "/", "")}, ""},
		"a bind of a subvolume":    {bound + " subvol=~/disk", "~/vol", mountTable{at(2, 1, 8, "~/vol", "~/disk/sub", "subvol=~/disk")}, ""},
		"a bind from a link":       {"~/link ~/vol none bind", "~/vol", mountTable{at(2, 1, 8, "~/vol", "~/vol", "")}, ""},
		"a bind onto a link":       {"~/vol ~/link none bind", "~/vol", mountTable{at(2, 1, 8, "~/vol", "~/vol", "")}, ""},
		"ReadWritePaths on a disk": {"/dev/a ~/vol xfs", "~/vol", mountTable{at(2, 1, 9, "~/vol", "/", ""), at(3, 2, 9, "~/vol", "/", "")}, ""},

		"a subvolume at its place":      {"/dev/a ~/vol btrfs subvol=" + base[1:] + "/vol", "~/vol", mountTable{subvolume}, ""},
		"a space in its name":           {`/dev/a ~/a\040b btrfs subvol=~/a\040b`, "~/a b", mountTable{at(2, 1, 8, "~/a b", "~/a b", `subvol=~/a\040b`)}, ""},
		"the same by its id":            {"/dev/a ~/vol btrfs noatime,subvolid=257", "~/vol", mountTable{subvolume}, ""},
		"ReadWritePaths on a subvolume": {"/dev/b ~/vol xfs", "~/vol", mountTable{subvolume}, "is not mounted"},
	} {
		read := func() mountTable { return append(c.mounts, at(1, 0, 8, "/", "/", "")) }
		warning, refusal := checkMounts(parseFstab(expand(c.fstab)), read, expand(c.data)+"/data", "")
		if warning != nil || (refusal == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(refusal), expand(c.refusal)) {
			t.Errorf("%s: warning %v and refusal %v, want %q", name, warning, refusal, c.refusal)
		}
	}
}
