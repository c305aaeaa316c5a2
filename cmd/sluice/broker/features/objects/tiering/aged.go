package tiering

import (
	"context"
	"errors"
	"slices"

	"github.com/sluicelog/sluice/log/bucket"
)

// FirstRewritten is the lowest counter in the names that a restore or a recovery writes.
const FirstRewritten = 1 << 32

// Aged is what a backup that is older than the delete delay states of a partition. The zero value states nothing.
type Aged struct {
	// Manifest was committed at that time.
	Manifest bucket.Name
	// UntieredMs is the store's time of the backup, if the topic was not tiered then and has not changed since.
	UntieredMs int64
}

// catchUp is a leader's progress with the garbage of earlier terms, whose delay began before its own term (T15).
type catchUp struct {
	// wanted lasts from a listing with such garbage until a sweep that has waited for the whole delay.
	wanted bool
	done   Aged
}

func (m *machine) sweepDue(f *facts) bool {
	v := &m.inventory
	if v.sweep == (bucket.Name{}) || f.now < v.pausedUntil || f.pinned {
		return false
	}

	aged := v.catchUp.wanted && f.aged != Aged{} && f.aged != v.catchUp.done
	return aged || f.now >= v.sweepSince+f.deleteDelay
}

// agedManifest returns the listed manifest whose garbage has waited for the delay, or the zero name.
func agedManifest(listing []entry, aged Aged) (name bucket.Name) {
	for _, e := range listing {
		precedes := aged.UntieredMs > 0 && e.modifiedMs > 0 && e.modifiedMs < aged.UntieredMs
		if e.manifest && !e.late && (e.name == aged.Manifest || precedes) && e.name.Compare(name) > 0 {
			name = e.name
		}
	}

	// A restore or a recovery can bring back objects that the manifest omits. Their delay starts again.
	rewritten := func(e entry) bool { return e.manifest && e.name.Counter >= FirstRewritten && e.name.Compare(name) > 0 }
	if slices.ContainsFunc(listing, rewritten) {
		return bucket.Name{}
	}
	return name
}

// onlyAged reduces the garbage of a sweep to that which has waited for the delay.
func (j job) onlyAged(ctx context.Context, f *facts, listing, doomed []entry) ([]entry, error) {
	name := agedManifest(listing, f.aged)
	if name == (bucket.Name{}) {
		return nil, nil
	}

	m, _, err := j.load(ctx, name)
	if _, bad := errors.AsType[*badObject](err); bad { // The partition does not depend on this manifest.
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	stated := name == f.aged.Manifest || m.State == bucket.Off
	if !stated || f.nowMs-m.WrittenMs < f.deleteDelay.Milliseconds() {
		return nil, nil
	}

	aged := make(map[entry]bool)
	for _, e := range garbage(listing, m, j.inventory.bad) {
		aged[e] = e.name.Term > 0 // The name of a supplied object does not show its age (T9).
	}
	return slices.DeleteFunc(doomed, func(e entry) bool { return !aged[e] }), nil
}
