package store

import (
	"fmt"
	"math"
	"path"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/internal/retention"
	"github.com/sluicelog/sluice/log/internal/segments"
)

// backfillName is the name of an empty file that holds a retention.Backfill, because the retention can rise while the
// broker is down. It is not synced: each retention check would find the same backfill again.
const backfillName = "%d-%d.backfill"

// backfillMarker keeps a backfill from expiring earlier after the retention has risen.
type backfillMarker struct {
	mu sync.Mutex
	// replaced has the retention that has changed since the last check, and the log end at that time.
	replaced retention.Backfill
	// stored is in the file's name, and follows found.
	found, stored retention.Backfill
}

// load finds the marker among the names of a directory's files.
func (m *backfillMarker) load(names []string) {
	for _, name := range names {
		var b retention.Backfill
		if _, err := fmt.Sscanf(name, backfillName, &b.End, &b.AgeMs); err == nil {
			m.stored = b
			m.found = m.found.Merge(b, 0)
		}
	}
}

// replace notes a retention that is about to change.
func (m *backfillMarker) replace(ageMs int64, end kafkaproto.Offset) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.replaced = m.replaced.Merge(retention.Backfill{End: end, AgeMs: ageMs}, 0)
}

// update adds the backfills among the local segments, and returns all that are known.
func (m *backfillMarker) update(local []segments.Info, ageMs int64, start kafkaproto.Offset) retention.Backfill {
	m.mu.Lock()
	defer m.mu.Unlock()

	current := retention.Backfill{End: math.MaxInt64, AgeMs: ageMs}
	m.found = m.found.Merge(m.replaced.Find(local), start).Merge(current.Find(local), start)
	m.replaced = retention.Backfill{}
	return m.found
}

// markBackfill brings the file up to date, on the janitor. After a failure, the next retention check tries again.
func (l *Log) markBackfill() {
	m := &l.backfill
	m.mu.Lock()
	found, stored := m.found, m.stored
	m.mu.Unlock()
	if found == stored || l.store.formatLevel() < feature.Level13 {
		return
	}

	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	if l.Offline() != nil {
		return
	}

	name := func(b retention.Backfill) string { return path.Join(l.dir, fmt.Sprintf(backfillName, b.End, b.AgeMs)) }
	var err error
	if found == (retention.Backfill{}) {
		err = removeIfThere(l.store.fs, name(stored))
	} else {
		err = moveMarker(l.store.fs, name(stored), name(found))
	}
	if err != nil {
		l.store.log.Debug("failed to record a backfill; retrying", "partition", l.tp.String(), "error", err)
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.stored = found
}
