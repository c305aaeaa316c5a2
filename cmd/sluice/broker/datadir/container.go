package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

// ExplainOwner adds both user ids and the remedy to a denial in a container, whose user has no name on the host.
// dirs are the directories that the broker writes to; an empty one is skipped.
func ExplainOwner(err error, dirs ...string) error {
	return explainOwner(err, uint32(os.Geteuid()), mounts.Read(), dirs)
}

func explainOwner(err error, self uint32, table mounts.Table, dirs []string) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) {
		return err
	}

	name, info := nearestVisible(denied.Path)
	if info == nil {
		return err
	}
	owner := ownerOf(info)
	facts := fmt.Sprintf("the container runs as user %d, and %s is owned by user %d with mode %04o", self, name, owner, info.Mode().Perm())

	written := slices.IndexFunc(dirs, func(dir string) bool {
		return dir != "" && (mounts.Within(dir, name) || mounts.Within(name, dir))
	})
	point := table.Holding(name).Mountpoint
	switch {
	case written < 0 && owner != self && info.Mode()&0o400 != 0:
		return fmt.Errorf(`%w; %s: let user %d read it, or run the container as its owner (user: "%d")`, err, facts, self, owner)
	case written < 0:
		return fmt.Errorf("%w; %s: let user %d read it", err, facts, self)
	case point == "/":
		return fmt.Errorf("%w; %s: use a directory below /var/lib/sluice, or mount one that user %d owns at %s", err, facts, self, dirs[written])
	case owner == self:
		return fmt.Errorf("%w; %s: run chmod -R u+rwX on what is mounted at %s", err, facts, point)
	}
	return fmt.Errorf(`%w; %s: run chown -R %d on what is mounted at %s, or run the container as its owner (user: "%d")`,
		err, facts, self, point, owner)
}

// nearestVisible returns a file, or its nearest ancestor that exists and that this user can see.
func nearestVisible(name string) (string, fs.FileInfo) {
	for name = resolve(name, maxLinks); ; name = filepath.Dir(name) {
		info, _ := os.Stat(name)
		if info != nil || name == filepath.Dir(name) {
			return name, info
		}
	}
}
