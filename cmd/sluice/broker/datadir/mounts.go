package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

const (
	fstabFile = "/etc/fstab"
	// maxLinks limits a chain of links. The work in a cycle of links doubles with each.
	maxLinks = 8
)

// CheckMounts looks for a mount point that /etc/fstab lists above the data directory or sluice.wal.dir, and that is not
// mounted, or not in effect. It returns a refusal if a start would create the directory there, where the volume may hold the real one. A
// directory that a broker has already used gets a warning. walDir may be empty.
func CheckMounts(dataDir, walDir string) (warning, refusal error) {
	text, _ := os.ReadFile(fstabFile) // Without a readable file, nothing is known to be missing.
	return checkMounts(parseFstab(string(text)), readMounts, dataDir, walDir)
}

// RequireMount fails if /etc/fstab lists a mount point above dir that is not mounted, or not in effect.
func RequireMount(dir string) error {
	text, _ := os.ReadFile(fstabFile) // Without a readable file, nothing is known to be missing.
	return requireMount(parseFstab(string(text)), readMounts(), dir)
}

func requireMount(listed []entry, table mountTable, dir string) error {
	if len(table) == 0 || inImage(table) {
		return nil
	}

	if point := table.missingFor(resolve(dir, maxLinks), listed); point != "" {
		return fmt.Errorf("directory %s needs the mount point %s, which %s lists but which is not mounted: "+
			"mount the volume, or remove its entry", dir, point, fstabFile)
	}
	return nil
}

func checkMounts(listed []entry, read func() mountTable, dataDir, walDir string) (warning, refusal error) {
	if len(listed) == 0 {
		return nil, nil
	}

	// These calls trigger an automount, so they precede the reading of the mounts.
	uses := []use{{what: "data directory", dir: dataDir, used: holds(dataDir, "sluice.format") || holds(dataDir, "meta.properties")}}
	if walDir != "" {
		uses = append(uses, use{what: "sluice.wal.dir", dir: walDir, used: holds(walDir, "data.link")})
	}
	for _, name := range []string{"journal", "wal"} { // Each may be a link, or a mount of its own.
		dir := filepath.Join(dataDir, name)
		entries, _ := os.ReadDir(dir) // The store reports an unreadable directory.
		uses = append(uses, use{what: "directory", dir: dir, used: len(entries) > 0})
	}

	table := read()
	if len(table) == 0 || inImage(table) {
		return nil, nil
	}
	var reported []string
	for _, u := range uses {
		point := table.missingFor(resolve(u.dir, maxLinks), listed)
		if point == "" || (u.what == "directory" && slices.Contains(reported, point)) {
			continue
		}
		reported = append(reported, point)

		state, remedy := "is not mounted", "mount the volume, or remove its entry"
		if table.isMountedAt(point, listed) {
			state, remedy = "was mounted in the wrong order", "mount each volume before those that are mounted in it or bound from it"
		}
		problem := fmt.Sprintf("%s %s needs the mount point %s, which %s lists but which %s", u.what, u.dir, point, fstabFile, state)
		if !u.used {
			return nil, fmt.Errorf("%s; the broker creates no new directory there: %s", problem, remedy)
		}
		warning = errors.Join(warning, fmt.Errorf("%s; the broker uses the files beneath the mount point, and stops if a mount hides them: "+
			"move them to the volume, or remove its entry", problem))
	}
	return warning, nil
}

// use is a directory that a start opens or creates.
type use struct {
	what, dir string
	used      bool
}

// holds is also true if that is unknown, so that the start reports the real cause.
func holds(dir, name string) bool {
	_, err := os.Stat(filepath.Join(dir, name))
	return !errors.Is(err, fs.ErrNotExist)
}

// resolve returns the absolute path without links at which name is, or would be created. It follows broken links too.
func resolve(name string, links int) string {
	if !filepath.IsAbs(name) {
		working, err := syscall.Getwd()
		if err != nil {
			return name
		}
		name = filepath.Join(working, name)
	}
	name = filepath.Clean(name)
	if name == "/" {
		return name
	}

	parent := resolve(filepath.Dir(name), links)
	name = filepath.Join(parent, filepath.Base(name))
	target, err := os.Readlink(name)
	if err != nil || links == 0 {
		return name
	}
	if !filepath.IsAbs(target) {
		target = filepath.Join(parent, target)
	}
	return resolve(target, links-1)
}

// mountTable is the mounts of this process. It is empty if they are unknown.
type mountTable mounts.Table

func readMounts() mountTable {
	if runtime.GOOS != "linux" {
		return nil
	}
	return mountTable(mounts.Read())
}

// inImage recognizes a container without systemd. Nothing mounts the entries of its fstab, which came with the image.
func inImage(t mountTable) bool {
	return mounts.Table(t).InContainer(mounts.HasEngineMarker()) && !holds("/run/systemd", "system")
}

// missingFor returns a listed mount point whose volume should hold dir, and does not.
func (t mountTable) missingFor(dir string, listed []entry) string {
	absent := make(map[string]entry)
	for _, e := range listed {
		if t.volumeAt(e.point, listed) == nil { // Resolving a mounted point could hang on a server that has nothing to do with dir.
			absent[resolve(e.point, maxLinks)] = e
		}
	}

	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if m := t.volumeAt(dir, listed); m != nil {
			return t.missingUnder(m, listed)
		}
		if e, ok := absent[dir]; ok && !e.bindsItself() {
			return dir
		}
	}
	return ""
}

// missingUnder returns a listed mount point above the source of a listed bind mount, if the bind mount shows the directory
// beneath that point. mount(8) binds it without complaint while the source's volume is missing.
func (t mountTable) missingUnder(bind *mounts.Mount, listed []entry) string {
	at := slices.IndexFunc(listed, func(e entry) bool { return e.isBind() && t.resolve(e.point) == bind.Mountpoint })
	if at < 0 {
		return ""
	}

	source := resolve(listed[at].source, maxLinks)
	for _, e := range listed {
		point := t.resolve(e.point)
		if point == bind.Mountpoint || !mounts.Within(source, point) || e.bindsItself() || e.namesSubvolumeAbove(bind) {
			continue
		}
		if shows(bind, mounts.Table(t).Holding(filepath.Dir(point)), source) {
			return point
		}
	}
	return ""
}

// resolve leaves a point alone that has a mount, which may hang.
func (t mountTable) resolve(point string) string {
	if slices.ContainsFunc(t, func(m *mounts.Mount) bool { return m.Mountpoint == point }) {
		return point
	}
	return resolve(point, maxLinks)
}

// volumeAt returns the visible volume at a point, or nil. A mount that a later one hides is still in the table.
func (t mountTable) volumeAt(point string, listed []entry) *mounts.Mount {
	m := mounts.Table(t).Holding(point)
	for range t {
		if m.Mountpoint != point || m.FSType == "autofs" {
			return nil
		}
		if !t.bindsItself(m, listed) {
			return m
		}
		m = t.parentOf(m)
	}
	return nil
}

// isMountedAt also counts a hidden volume.
func (t mountTable) isMountedAt(point string, listed []entry) bool {
	return slices.ContainsFunc(t, func(m *mounts.Mount) bool {
		return m.Mountpoint == point && m.FSType != "autofs" && !t.bindsItself(m, listed)
	})
}

// bindsItself recognizes a bind mount of a directory onto itself. systemd creates one for each of a unit's ReadWritePaths,
// whether or not the volume is there. A Btrfs subvolume at its own place looks the same, and only its entry tells them apart.
func (t mountTable) bindsItself(m *mounts.Mount, listed []entry) bool {
	parent := t.parentOf(m)
	if parent == nil || !shows(m, parent, m.Mountpoint) {
		return false
	}
	return !slices.ContainsFunc(listed, func(e entry) bool { return e.namesSubvolumeAbove(m) && t.resolve(e.point) == m.Mountpoint })
}

func (t mountTable) parentOf(m *mounts.Mount) *mounts.Mount {
	if at := slices.IndexFunc(t, func(parent *mounts.Mount) bool { return parent.ID == m.Parent && parent != m }); at >= 0 {
		return t[at]
	}
	return nil
}

// shows reports whether the root of m is the directory that other has at a path.
func shows(m, other *mounts.Mount, path string) bool {
	sameDevice := other.Major == m.Major && other.Minor == m.Minor
	return sameDevice && filepath.Join(other.Root, strings.TrimPrefix(path, other.Mountpoint)) == m.Root
}
