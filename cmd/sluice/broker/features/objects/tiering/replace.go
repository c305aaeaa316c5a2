package tiering

import (
	"context"
	"errors"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

// replaceResultLasts is how long MayReplace repeats the result of a check.
const replaceResultLasts = 5 * time.Second

var errCopyDisabled = errors.New("an object is missing or corrupt, and uploads are paused")

// replaceCheck is a running or recent check of a log's records before end.
type replaceCheck struct {
	end    kafkaproto.Offset
	passed atomic.Bool
}

// MayReplace reports whether a snapshot may replace a follower's log. A snapshot omits uploaded records, and a follower that
// was down has not seen the manifest that marks their object as bad. So the follower first reads the snapshot's manifest and
// supplies what it has of such objects. That happens in the background, and the caller must ask again.
func (c *Confirmer) MayReplace(l *store.Log, m *store.Manifest) bool {
	omitted := m.Next
	if len(m.Segments) > 0 {
		omitted = m.Segments[0].Base
	}
	from, end := max(m.LogStart, l.LocalStart()), l.EndOffset()
	if m.Remote.State != bucket.Tiered || from >= min(omitted, end) {
		return true
	}
	if found, asked := c.replacing.Load(l); asked {
		last := found.(*replaceCheck)
		if !last.passed.Load() {
			return false
		}
		// Entries that were in flight can extend the log after its check. Their records need a new check.
		if l.Gate().Allows(gate.CopyUpTo("object storage", min(omitted, end), last.end)) {
			return true
		}
	}
	pointer, check := m.Remote, &replaceCheck{end: end}
	c.replacing.Store(l, check)
	c.tasks.Go(func(ctx context.Context) {
		defer c.replacing.CompareAndDelete(l, check)
		err := c.supplyWithin(ctx, l, pointer, from, end)
		if err == nil {
			check.passed.Store(true)
		} else if ctx.Err() == nil {
			c.o.Logger.Warn("this replica may have the only copy of some uploaded records, so it keeps them and does not catch up; "+
				"see sluice remote status", "partition", l.TP().String(), "error", err)
		}
		_ = task.Sleep(ctx, c.o.Clock, replaceResultLasts) // it ends early only at Close
	})
	return false
}

// supplyWithin uploads the log's records in a range that belong to the bad objects of a manifest.
func (c *Confirmer) supplyWithin(ctx context.Context, l *store.Log, p bucket.Pointer, from, end kafkaproto.Offset) error {
	m, err := remote.GetManifest(ctx, c.requests, prefixOf(l), p)
	if err != nil {
		return err
	}
	// A replica that was killed has lost its high watermark. Its records are committed as far as their epochs are the manifest's.
	end = max(min(end, m.End), from)
	end = from + kafkaproto.Offset(sort.Search(int(end-from), func(n int) bool {
		at := from + kafkaproto.Offset(n)
		return at >= l.HighWatermark() && (l.EpochOf(at) != epochAt(m.Epochs, at) || l.EpochOf(at) == kafkaproto.NoEpoch)
	}))
	if slices.ContainsFunc(m.Objects, func(o bucket.Object) bool { return o.MarkedBad() && max(o.Base, from) < min(o.Next, end) }) {
		l.Commit(end)
	}
	end = min(end, l.FirstUndecided())
	var bad []bucket.Object
	for _, o := range m.Objects {
		if o.Next = min(o.Next, end); o.MarkedBad() && max(o.Base, from) < o.Next {
			bad = append(bad, o)
		}
	}
	all, err := c.supply(ctx, &replica{log: l}, bad)
	if err == nil && !all {
		return errCopyDisabled
	}
	return err
}
