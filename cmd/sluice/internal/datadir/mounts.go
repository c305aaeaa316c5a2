package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host/mounts"
)

const (
	fstabFile = "/etc/fstab"
	// maxLinks limits a chain of links. The work in a cycle of links doubles with each.
	maxLinks = 8
)

// CheckMounts looks for a mount point that /etc/fstab lists above the data directory or sluice.wal.dir, and that is not
// mounted. It returns a refusal if a start would create the directory there, where the volume may hold the real one. A
// directory that a broker has already used gets a warning. walDir may be empty.
func CheckMounts(dataDir, walDir string) (warning, refusal error) {
	text, _ := os.ReadFile(fstabFile) // Without a readable file, nothing is known to be missing.
	return checkMounts(parseFstab(string(text)), readMounts, dataDir, walDir)
}

func checkMounts(listed []string, read func() mountTable, dataDir, walDir string) (warning, refusal error) {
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
		point := table.missingAbove(resolve(u.dir, maxLinks), listed)
		if point == "" || (u.what == "directory" && slices.Contains(reported, point)) {
			continue
		}
		reported = append(reported, point)

		problem := fmt.Sprintf("%s %s needs the mount point %s, which %s lists but which is not mounted", u.what, u.dir, point, fstabFile)
		if !u.used {
			return nil, fmt.Errorf("%s; the broker creates no new directory there: mount the volume, or remove its entry", problem)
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

var octalEscape = regexp.MustCompile(`\\[0-3][0-7]{2}`)

// parseFstab returns the mount points of fstab(5) that can hide a data directory. Like mount(8), it skips invalid lines.
func parseFstab(text string) (points []string) {
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		fields := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		source, point, kind := unescapePath(fields[0]), unescapePath(fields[1]), fields[2]
		mountsNothing := !filepath.IsAbs(point) || kind == "swap" || kind == "ignore" || source == point
		if !mountsNothing && point != "/" && point != "/tmp" { // "sluice dev" uses /tmp, and keeps nothing.
			points = append(points, point)
		}
	}
	return points
}

func unescapePath(field string) string {
	return filepath.Clean(octalEscape.ReplaceAllStringFunc(field, func(escape string) string {
		code, _ := strconv.ParseUint(escape[1:], 8, 8) // The pattern admits only a byte.
		return string([]byte{byte(code)})
	}))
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

// missingAbove returns a listed mount point at or above dir, unless a volume is mounted there or closer to dir.
func (t mountTable) missingAbove(dir string, listed []string) string {
	var missing []string
	for _, point := range listed {
		if !t.hasVolumeAt(point) { // Resolving a mounted point could hang on a server that has nothing to do with dir.
			missing = append(missing, resolve(point, maxLinks))
		}
	}

	for ; dir != filepath.Dir(dir) && !t.hasVolumeAt(dir); dir = filepath.Dir(dir) {
		if slices.Contains(missing, dir) {
			return dir
		}
	}
	return ""
}

// hasVolumeAt ignores an automount's trigger, and a bind mount of a directory onto itself. systemd creates one of those for
// each of a unit's ReadWritePaths, whether or not the volume is there.
func (t mountTable) hasVolumeAt(point string) bool {
	return slices.ContainsFunc(t, func(m *mounts.Mount) bool {
		return m.Mountpoint == point && m.FSType != "autofs" && !t.bindsItself(m)
	})
}

func (t mountTable) bindsItself(m *mounts.Mount) bool {
	if slices.Contains(strings.Split(m.VFSOptions, ","), "subvol="+m.Root) { // Btrfs may mount a subvolume at its own place.
		return false
	}
	return slices.ContainsFunc(t, func(parent *mounts.Mount) bool {
		sameDevice := parent.Major == m.Major && parent.Minor == m.Minor
		covered := filepath.Join(parent.Root, strings.TrimPrefix(m.Mountpoint, parent.Mountpoint))
		return parent.ID == m.Parent && sameDevice && covered == m.Root
	})
}
