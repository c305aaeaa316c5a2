package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

func TestExplainOwner(t *testing.T) {
	volume := resolve(t.TempDir(), maxLinks)
	owner := uint32(os.Geteuid())
	root := mounts.Table{{ID: 1, Mountpoint: "/"}}
	mounted := mounts.Table{root[0], {ID: 2, Parent: 1, Mountpoint: volume}}
	denied := &fs.PathError{Op: "mkdir", Path: volume + "/data", Err: syscall.EACCES}

	for _, c := range []struct {
		self      uint32
		table     mounts.Table
		dir, want string
	}{
		{owner + 1, mounted, volume + "/data", fmt.Sprintf(`chown -R %d on what is mounted at %s, or run the container as its owner (user: "%d")`,
			owner+1, volume, owner)},
		{owner, mounted, volume + "/data", "chmod -R u+rwX"},
		{owner + 1, root, volume + "/data", "use a directory below /var/lib/sluice"},
		{owner + 1, mounted, "/var/lib/sluice", fmt.Sprintf(`let user %d read it, or run the container as its owner (user: "%d")`, owner+1, owner)},
	} {
		got := explainOwner(denied, c.self, c.table, []string{"", c.dir}).Error()
		ids := fmt.Sprintf("runs as user %d, and %s is owned by user %d", c.self, volume, owner)
		if !strings.Contains(got, c.want) || !strings.Contains(got, ids) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
