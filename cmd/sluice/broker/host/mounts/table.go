package mounts

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// Mount is a line of proc_pid_mountinfo(5).
type Mount = mountinfo.Info

// Table is a mount table. It may be empty.
type Table []*Mount

// Read returns the table of this process, which is empty if it cannot be read, as in a chroot without /proc.
func Read() Table {
	table, _ := mountinfo.GetMounts(nil)
	return table
}

// Holding returns the visible mount that holds a resolved path. A table lacks the mount of a chroot's directory, so for
// the paths on it Holding returns a mount of which only the mount point is known.
func (t Table) Holding(path string) *Mount {
	above := slices.DeleteFunc(slices.Clone(t), func(m *Mount) bool { return !Within(path, m.Mountpoint) })
	isTop := func(m *Mount) bool {
		return !slices.ContainsFunc(above, func(parent *Mount) bool { return parent.ID == m.Parent && parent.ID != m.ID })
	}

	holder, follows := &Mount{Mountpoint: "/"}, isTop
	for range above {
		var next *Mount
		for _, m := range above {
			// Of two mounts on one parent, the one nearer to the root hides the other.
			if follows(m) && (next == nil || len(m.Mountpoint) <= len(next.Mountpoint)) {
				next = m
			}
		}
		if next == nil {
			break
		}

		holder = next
		follows = func(m *Mount) bool { return m.Parent == next.ID && m.ID != next.ID }
	}
	return holder
}

// Separates reports whether inner can be absent while outer is there. Both are resolved paths, and otherDevice says whether
// stat gives them different devices. A bind mount can have the same device, and a nested Btrfs subvolume has another.
func (t Table) Separates(outer, inner string, otherDevice bool) bool {
	holder := t.Holding(inner)
	isSubvolume := holder.FSType == "btrfs" && holder == t.Holding(outer)
	return holder.Mountpoint == inner || (otherDevice && !isSubvolume)
}

// InContainer reports whether this is the table of an application container. marked is the result of HasEngineMarker.
//
// Docker, Podman, containerd and CRI-O mount /etc/hosts and /etc/hostname, unless they are told not to. The marker alone
// proves little: virtual machines and WSL distributions that were built from an image keep it, on a disk of their own.
func (t Table) InContainer(marked bool) bool {
	isMounted := func(path string) bool { return t.Holding(path).Mountpoint == path }
	if isMounted("/etc/hosts") && isMounted("/etc/hostname") {
		return true
	}

	root := t.Holding("/")
	isWholeDisk := root.Root == "/" && root.Major != 0
	return marked && !isWholeDisk
}

// HasEngineMarker reports whether the file exists by which Docker or Podman marks a container.
func HasEngineMarker() bool {
	return slices.ContainsFunc([]string{"/.dockerenv", "/run/.containerenv"}, func(name string) bool {
		_, err := os.Stat(name)
		return err == nil
	})
}

// Within reports whether a clean absolute path is dir or lies below it.
func Within(path, dir string) bool {
	return path != "" && strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}

// Resolve returns the absolute path, without symbolic links, of a file or of its nearest ancestor that exists, and the
// relative path from there to the file.
func Resolve(path string) (existing, rest string, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return "", "", err
	}

	for {
		existing, err = filepath.EvalSymlinks(path)
		if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return existing, rest, err
		}
		rest = filepath.Join(filepath.Base(path), rest)
		path = filepath.Dir(path)
	}
}
