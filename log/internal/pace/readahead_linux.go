package pace

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// unknownReadahead is the default of Btrfs, which names no block device.
const unknownReadahead = 4 << 20

// reach returns how far the kernel may have read ahead of a read from f: two of its windows. It returns 0 for windows
// that are too small to delay a commit. All files of a Priority are on one device.
func (p *Priority) reach(f *os.File) int64 {
	p.readahead.once.Do(func() { p.readahead.bytes = deviceReadahead(f) })
	if p.readahead.bytes < aheadStep {
		return 0
	}
	return min(2*p.readahead.bytes, maxAhead)
}

func deviceReadahead(f *os.File) int64 {
	var st unix.Stat_t
	withDescriptor(f, func(fd int) { _ = unix.Fstat(fd, &st) }) // A failure leaves no device.

	for _, queue := range []string{"queue", "../queue"} { // The second is for a partition of a disk.
		name := fmt.Sprintf("/sys/dev/block/%d:%d/%s/read_ahead_kb", unix.Major(st.Dev), unix.Minor(st.Dev), queue)
		text, _ := os.ReadFile(name) // A failure leaves no number.
		if kib, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 32); err == nil {
			return kib << 10
		}
	}
	return unknownReadahead
}
