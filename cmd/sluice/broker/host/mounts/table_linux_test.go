package mounts

import (
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
)

func parse(t *testing.T, text string) Table {
	t.Helper()
	table, err := mountinfo.GetMountsFromReader(strings.NewReader(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestHolding(t *testing.T) {
	table := parse(t, `40 30 0:35 /@wal /mnt/my\040wal rw shared:2 - btrfs /dev/sda2 rw,subvol=/@wal
30 1 0:35 /@ / rw shared:1 - btrfs /dev/sda2 rw,subvol=/@
41 30 0:50 / /mnt/data rw - btrfs /dev/sdb rw
43 42 8:48 / /mnt/covered rw - ext4 /dev/sdd rw
42 30 0:51 / /mnt/covered rw - btrfs /dev/sdc rw
44 30 8:64 / /srv/hidden rw - xfs /dev/sde rw
45 30 8:80 / /srv rw - xfs /dev/sdf rw
`)
	for path, want := range map[string]int{
		"/": 30, "/mnt/my wal/log": 40, "/mnt/data": 41, "/mnt/data2": 30, "/mnt/covered/log": 43, "/srv/hidden/log": 45,
	} {
		if got := table.Holding(path).ID; got != want {
			t.Errorf("%s is on mount %d, want %d", path, got, want)
		}
	}

	if got := Table(nil).Holding("/data"); *got != (Mount{Mountpoint: "/"}) {
		t.Errorf("without a table: got %+v", got)
	}
}

func TestInContainer(t *testing.T) {
	const (
		disk    = "30 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
		overlay = "30 1 0:40 / / rw - overlay overlay rw,lowerdir=/l,upperdir=/u,workdir=/w\n"
		hosts   = "31 30 8:2 /c/hosts /etc/hosts rw - ext4 /dev/sda2 rw\n"
		name    = "32 30 8:2 /c/hostname /etc/hostname rw - ext4 /dev/sda2 rw\n"
	)
	for _, c := range []struct {
		name, table  string
		marked, want bool
	}{
		{name: "a host", table: disk},
		{name: "a host with an overlay as its root", table: overlay},
		{name: "ip netns exec with a hosts file", table: disk + hosts},
		{name: "a virtual machine built from an image", table: disk, marked: true},
		{name: "Docker", table: overlay + hosts + name, marked: true, want: true},
		{name: "containerd", table: overlay + hosts + name, want: true},
		{name: "containerd on devmapper", table: disk + hosts + name, want: true},
		{name: "Podman with --no-hosts", table: overlay + name, marked: true, want: true},
	} {
		if got := parse(t, c.table).InContainer(c.marked); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
