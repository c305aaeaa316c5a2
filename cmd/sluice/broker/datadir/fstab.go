package datadir

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// entry is a line of fstab(5).
type entry struct {
	source, point string
	options       []string
}

var octalEscape = regexp.MustCompile(`\\[0-3][0-7]{2}`)

// parseFstab returns the entries whose mount points can hide a data directory. Like mount(8), it skips invalid lines.
func parseFstab(text string) (listed []entry) {
	for line := range strings.Lines(textfile.Decode([]byte(text))) {
		fields := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		e, kind := entry{source: filepath.Clean(unescape(fields[0])), point: filepath.Clean(unescape(fields[1]))}, fields[2]
		if len(fields) > 3 {
			e.options = strings.Split(unescape(fields[3]), ",")
		}

		mountsNothing := !filepath.IsAbs(e.point) || kind == "swap" || kind == "ignore" || e.source == e.point
		if !mountsNothing && e.point != "/" && e.point != "/tmp" { // "sluice dev" uses /tmp, and keeps nothing.
			listed = append(listed, e)
		}
	}
	return listed
}

func unescape(field string) string {
	return octalEscape.ReplaceAllStringFunc(field, func(escape string) string {
		code, _ := strconv.ParseUint(escape[1:], 8, 8) // The pattern admits only a byte.
		return string([]byte{byte(code)})
	})
}

func (e entry) isBind() bool {
	return filepath.IsAbs(e.source) && (slices.Contains(e.options, "bind") || slices.Contains(e.options, "rbind"))
}

// bindsItself reports whether both sides of a bind mount are one directory, under any names.
func (e entry) bindsItself() bool {
	return e.isBind() && resolve(e.source, maxLinks) == resolve(e.point, maxLinks)
}

// namesSubvolumeAbove reports whether the entry mounts the Btrfs subvolume that holds the root of m.
func (e entry) namesSubvolumeAbove(m *mounts.Mount) bool {
	shown := strings.Split(unescape(m.VFSOptions), ",")
	return slices.ContainsFunc(e.options, func(option string) bool {
		if name, ok := strings.CutPrefix(option, "subvol="); ok {
			return slices.Contains(shown, "subvol="+filepath.Join("/", name))
		}
		return strings.HasPrefix(option, "subvolid=") && slices.Contains(shown, option)
	})
}
