package remote

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// maxBadObjects are remembered per partition.
	maxBadObjects = 100
	// warnEvery limits the warnings about failures of the store itself.
	warnEvery = time.Minute
)

// BadObject is a data object or manifest that is missing or corrupt.
type BadObject struct {
	Name bucket.Name
	Key  string
	// Manifest is set if the partition's manifest is bad.
	Manifest   bool
	Base, Next kafkaproto.Offset
	Reason     string

	piece key // that failed
}

// health reports failed downloads, and remembers the bad objects of attached partitions.
type health struct {
	logger *slog.Logger
	clock  clock.Clock

	mu         sync.Mutex
	partitions map[bucket.Partition]*attached
	quietUntil time.Duration
}

type attached struct {
	manifest bucket.Name
	bad      []BadObject
}

// attach reports whether the partition had bad objects under an earlier manifest.
func (h *health) attach(p bucket.Partition, manifest bucket.Name) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.partitions[p]
	if a == nil {
		a = &attached{}
		h.partitions[p] = a
	}
	if a.manifest == manifest {
		return false
	}
	a.manifest, a.bad = manifest, slices.DeleteFunc(a.bad, func(b BadObject) bool { return b.Manifest })
	return len(a.bad) > 0
}

func (h *health) detach(p bucket.Partition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.partitions, p)
}

// keepListed forgets the bad objects that the current manifest has dropped.
func (h *health) keepListed(m *bucket.Manifest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if a := h.partitions[m.Partition]; a != nil && a.manifest == m.Name {
		a.bad = slices.DeleteFunc(a.bad, func(b BadObject) bool {
			return !slices.ContainsFunc(m.Objects, func(o bucket.Object) bool { return !b.Manifest && o.Name == b.Name })
		})
	}
}

func (h *health) forget(p bucket.Partition, name bucket.Name) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if a := h.partitions[p]; a != nil {
		a.bad = slices.DeleteFunc(a.bad, func(b BadObject) bool { return b.Name == name })
	}
}

// note takes the final result of a piece. The objects of an earlier manifest may have been deleted on purpose.
func (h *health) note(d *download, k key, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.partitions[k.partition]
	switch now := h.clock.Steady(); {
	case a == nil || errors.Is(err, errClosed) || errors.Is(err, context.Canceled):
	case err == nil:
		a.bad = slices.DeleteFunc(a.bad, func(b BadObject) bool { return b.piece == k })
	case !IsBad(err) && now >= h.quietUntil:
		h.quietUntil = now + warnEvery
		h.logger.Warn("failed to read from object storage; reads of records that are not local fail until it responds", "error", err)
	case IsBad(err) && a.manifest == d.listedIn && len(a.bad) < maxBadObjects &&
		!slices.ContainsFunc(a.bad, func(b BadObject) bool { return b.Key == d.key }):
		a.bad = append(a.bad, BadObject{
			Name: k.name, Key: d.key, Manifest: k.kind == manifestKind, Base: d.base, Next: d.next, Reason: err.Error(), piece: k,
		})
		h.logger.Error("an object is missing or corrupt; reads of its offsets fail until it is uploaded again or put back",
			"key", d.key, "first_offset", d.base, "last_offset", d.next-1, "error", err)
	}
}

func (h *health) list(p bucket.Partition) []BadObject {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.partitions[p]
	if a == nil {
		return nil
	}
	return slices.SortedFunc(slices.Values(a.bad), func(a, b BadObject) int { return cmp.Compare(a.Base, b.Base) })
}

func (h *health) count() (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, a := range h.partitions {
		n += len(a.bad)
	}
	return n
}
