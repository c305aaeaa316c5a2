package admin

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// amplificationWindow is the least time that the ratio covers. It spans two checkpoints of the write-ahead log.
const amplificationWindow = time.Minute

// writeSample is two counters of bytes at one time.
type writeSample struct {
	at               time.Time
	device, appended int64
}

// amplification computes the bytes that devices write for each appended byte, from the samples of scrapes.
type amplification struct {
	mu           sync.Mutex
	older, newer writeSample
}

// ratio covers the time since a scrape that is at least amplificationWindow old, or since the first one. It is 0 without appends.
func (a *amplification) ratio(now writeSample) float64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.newer.at.IsZero() {
		a.older, a.newer = now, now
	} else if now.at.Sub(a.newer.at) >= amplificationWindow {
		a.older, a.newer = a.newer, now
	}
	if now.appended <= a.older.appended {
		return 0
	}
	return float64(max(now.device-a.older.device, 0)) / float64(now.appended-a.older.appended)
}

// deviceBytes returns what all processes have written to the block devices below dirs. It is 0 where Linux's sysfs names none.
func deviceBytes(dirs ...string) (sum int64) {
	const sectorsWritten, sectorBytes = 6, 512 // the column of the file, and its unit on every device
	var seen []string
	for _, dir := range dirs {
		var st unix.Stat_t
		if dir == "" || unix.Stat(dir, &st) != nil {
			continue
		}
		device := uint64(st.Dev) //nolint:unconvert // the type differs between systems
		name := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device))
		text, _ := os.ReadFile(name) // a missing file has no columns
		if columns := strings.Fields(string(text)); len(columns) > sectorsWritten && !slices.Contains(seen, name) {
			sectors, _ := strconv.ParseInt(columns[sectorsWritten], 10, 64)
			sum, seen = sum+sectors*sectorBytes, append(seen, name)
		}
	}
	return sum
}
