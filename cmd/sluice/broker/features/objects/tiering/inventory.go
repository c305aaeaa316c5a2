package tiering

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// maxBad bounds the bad objects that a partition reports, and those of each kind of report that it remembers.
const maxBad = 64

// inventory is what a leader has learned from listing its prefix.
type inventory struct {
	surveyed bool // the head is known
	surveyAt time.Duration
	rejected bucket.Name // an uncommitted manifest that the term must not continue from
	// unconfirmed reports that the prefix was not owned since the last listing. It may be another one now, or erased.
	unconfirmed bool
	// strays reports garbage that only a new manifest makes deletable.
	strays bool
	// sweep is a manifest that this term has committed (T3), or zero. Its garbage is deleted a delay after sweepSince.
	sweep      bucket.Name
	sweepSince time.Duration
	// next replaces a sweep that still fails a delay after nextSince.
	next      bucket.Name
	nextSince time.Duration
	// pausedUntil lets other steps run between the parts of a large sweep.
	pausedUntil time.Duration
	catchUp     catchUp
	// bad are the head's missing, corrupt and marked objects. The last listing lacked those in missing.
	bad     []bucket.Object
	missing map[bucket.Name]bool
	// searchAt is when to look for their records in other objects.
	searchAt time.Duration
	// unchecked reports that reads have failed on further objects since.
	unchecked bool
	// A listing does not show corruption. Merges have found the corrupt objects, and reads the reported ones.
	corrupt, reported []bucket.Name
}

// entry is a listed data object or manifest.
type entry struct {
	name     bucket.Name
	manifest bool
	size     int64
	late     bool // it belongs to a history that a restore has left out, so it is neither used nor deleted

	modifiedMs int64 // by the store's clock
}

// parseEntry rejects the keys that a leader does not write. They are never deleted.
func parseEntry(p bucket.Partition, item bucket.Item) (entry, bool) {
	rest := strings.TrimPrefix(item.Key, p.Prefix())
	text, manifest := strings.CutSuffix(rest, bucket.ManifestSuffix)
	if !manifest {
		text = strings.TrimSuffix(rest, bucket.DataSuffix)
	}
	name, ok := bucket.ParseName(text)
	return entry{name: name, manifest: manifest, size: item.Size, modifiedMs: item.Modified.UnixMilli()}, ok && text != rest
}

func (e entry) key(p bucket.Partition) string {
	if e.manifest {
		return p.ManifestKey(e.name)
	}
	return p.DataKey(e.name)
}

// unreferenced returns the entries that are neither the manifest, nor one of its objects, nor late.
func unreferenced(listing []entry, m *bucket.Manifest) []entry {
	used := map[entry]bool{{name: m.Name, manifest: true}: true}
	for _, o := range m.Objects {
		used[entry{name: o.Name}] = true
	}
	return slices.DeleteFunc(slices.Clone(listing), func(e entry) bool { return e.late || used[entry{name: e.name, manifest: e.manifest}] })
}

// garbage returns what a sweep deletes (T3). A data object that is older than a bad one may have the only copy of its
// records (T10).
func garbage(listing []entry, m *bucket.Manifest, bad []bucket.Object) []entry {
	var newestBad bucket.Name
	sizes := dataSizes(listing)
	for i, o := range slices.Concat(bad, m.Objects) {
		if (i < len(bad) || sizes[o.Name] != o.Size) && o.Name.Compare(newestBad) > 0 && m.State == bucket.Tiered {
			newestBad = o.Name
		}
	}
	return slices.DeleteFunc(unreferenced(listing, m), func(e entry) bool {
		return e.name.Compare(m.Name) >= 0 || !e.manifest && e.name.Compare(newestBad) <= 0
	})
}

func dataSizes(listing []entry) map[bucket.Name]int64 {
	sizes := make(map[bucket.Name]int64, len(listing))
	for _, e := range listing {
		if !e.manifest {
			sizes[e.name] = e.size
		}
	}
	return sizes
}

// scheduleSweep keeps an earlier sweep, so that constant changes do not put off deletion.
func (v *inventory) scheduleSweep(manifest bucket.Name, since time.Duration) {
	if v.sweep == (bucket.Name{}) {
		v.sweep, v.sweepSince = manifest, since
	}
}

// sweepFailed lets a sweep that keeps failing advance to a later manifest, whose garbage would otherwise stay too.
func (m *machine) sweepFailed(f *facts) {
	switch v := &m.inventory; {
	case v.next.Compare(v.sweep) <= 0 && m.ownsHead(f):
		v.next, v.nextSince = m.head.Manifest, m.changedAt
	case v.next.Compare(v.sweep) > 0 && f.now >= v.nextSince+f.deleteDelay:
		v.sweep, v.sweepSince = v.next, v.nextSince
	}
}

// swept ends a sweep, and schedules the next if the term has committed a manifest since.
func (m *machine) swept(f *facts) {
	v := &m.inventory
	done := v.sweep
	v.catchUp.wanted = false
	if v.sweep = (bucket.Name{}); m.ownsHead(f) && m.head.Manifest != done {
		v.scheduleSweep(m.head.Manifest, m.changedAt)
	}
}

// ownsHead reports whether the head is committed and was written in this term.
func (m *machine) ownsHead(f *facts) bool {
	return m.head.Manifest.Term == m.term && m.head.Manifest == f.committed.Manifest
}

// setReported takes the objects that reads currently fail on.
func (m *machine) setReported(names []bucket.Name, f *facts) {
	if v := &m.inventory; !slices.Equal(names, v.reported) {
		v.reported, v.surveyAt, v.unchecked = names, f.now, len(names) > 0
	}
}

// suspect notes that a merge has found an object missing or corrupt.
func (m *machine) suspect(name bucket.Name, f *facts) {
	if v := &m.inventory; len(v.corrupt) < maxBad && !slices.Contains(v.corrupt, name) {
		v.corrupt, v.surveyAt = append(v.corrupt, name), f.now
	}
}

// listed returns the manifest to compare a listing with, which is zero if there is none (T2).
func (m *machine) listed(f *facts, listing []entry) bucket.Name {
	base := f.committed.Manifest
	for _, e := range listing {
		if e.name.Term == m.term {
			m.counter = max(m.counter, e.name.Counter)
		}
		if e.manifest && !e.late && e.name.Compare(base) > 0 {
			base = e.name
		}
	}
	switch {
	case base.Term > m.term:
		m.stopped = fmt.Sprintf("the bucket has a manifest of term %d, and the leader is in term %d", base.Term, m.term)
	case m.head.unreadable:
		return bucket.Name{}
	case m.inventory.surveyed:
		return m.head.Manifest
	case base == m.inventory.rejected:
		return f.committed.Manifest
	}
	return base
}

// surveyed takes a listing and the manifest that listed has named, or an empty one.
func (m *machine) surveyed(f *facts, listing []entry, base *bucket.Manifest, crc uint32) {
	v := &m.inventory
	if !v.surveyed && !m.head.unreadable && !m.adopt(f, base, crc) {
		return
	}
	v.surveyed, v.unconfirmed, v.unchecked, v.surveyAt = true, false, false, f.now+surveyInterval
	if m.head.unreadable {
		return
	}
	sizes := dataSizes(listing)
	v.bad, v.missing, v.searchAt = nil, map[bucket.Name]bool{}, f.now
	for _, o := range base.Objects {
		if _, listed := sizes[o.Name]; !listed {
			v.missing[o.Name] = true
		}
		if sizes[o.Name] != o.Size || slices.Contains(v.corrupt, o.Name) || slices.Contains(v.reported, o.Name) {
			v.bad = append(v.bad, o)
		}
	}
	v.keep(f, base)
	for _, e := range unreferenced(listing, base) {
		if e.name.Term <= m.term && !(m.ownsHead(f) && e.name.Compare(base.Name) < 0) {
			v.strays = true
		}
		if e.name.Term < m.term {
			v.catchUp.wanted = true
		}
	}
	if m.ownsHead(f) && len(garbage(listing, base, v.bad)) > 0 {
		v.scheduleSweep(base.Name, f.now)
	}
	_, m.head.mergeAtMs = m.mergeable(f, base.Objects)
}

// badNames returns the names of the bad objects.
func (v *inventory) badNames() map[bucket.Name]bool {
	names := make(map[bucket.Name]bool, len(v.bad))
	for _, o := range v.bad {
		names[o.Name] = true
	}
	return names
}

// keep forgets the bad objects that a manifest does not name, and adds those that it marks.
func (v *inventory) keep(f *facts, m *bucket.Manifest) {
	v.corrupt = slices.DeleteFunc(v.corrupt, func(n bucket.Name) bool {
		return !slices.ContainsFunc(m.Objects, func(o bucket.Object) bool { return o.Name == n })
	})
	known := v.badNames()
	v.bad = nil
	for _, o := range m.Objects {
		if known[o.Name] || o.MarkedBad() {
			v.bad = append(v.bad, o)
		}
	}
	if len(v.bad) > 0 && !f.rebuildable() { // an operator may put them back
		v.surveyAt = min(v.surveyAt, f.now+f.deleteDelay)
	}
}

// adopt makes a manifest from the bucket the head, unless it contradicts the log.
func (m *machine) adopt(f *facts, base *bucket.Manifest, crc uint32) bool {
	uncommitted := base.Name != f.committed.Manifest
	if uncommitted && base.State == bucket.Off && f.committed.State != bucket.Off && f.committed.Manifest != (bucket.Name{}) {
		// Disabling did not commit, so replicas still rely on the objects.
		m.inventory.rejected, m.inventory.surveyAt = base.Name, f.now
		return false
	}
	last := base.End - 1
	switch {
	case base.End > f.logEnd:
		m.stopped = fmt.Sprintf("the bucket has records up to offset %d, and the log ends at %d", base.End, f.logEnd)
	case uncommitted && last >= max(f.localStart, f.logStart, base.LogStart) && differ(epochAt(base.Epochs, last), f.epochAt(last)):
		m.stopped = fmt.Sprintf("offset %d has leader epoch %d in the bucket and %d in the log", last, epochAt(base.Epochs, last), f.epochAt(last))
	case f.state() != bucket.Off && f.localStart > max(base.End, f.logStart):
		m.stopped = fmt.Sprintf("offsets %d to %d are neither local nor in the bucket", max(base.End, f.logStart), f.localStart-1)
	default:
		m.setHead(f, base, crc)
	}
	return m.stopped == ""
}

func epochAt(epochs []bucket.Epoch, off kafkaproto.Offset) kafkaproto.LeaderEpoch {
	for _, e := range slices.Backward(epochs) {
		if e.Start <= off {
			return e.Epoch
		}
	}
	return kafkaproto.NoEpoch
}

func differ(a, b kafkaproto.LeaderEpoch) bool {
	return a != b && a != kafkaproto.NoEpoch && b != kafkaproto.NoEpoch
}

// reconsider gives up the conclusions that the facts have overtaken.
func (m *machine) reconsider(f *facts) {
	v := &m.inventory
	v.unconfirmed = (v.unconfirmed || !f.owned) && f.committed.State == bucket.Tiered
	switch {
	case m.stopped != "" && !m.head.unreadable && f.abandons(): // the next listing stops again for a later term
		m.stopped, m.head.unreadable, v.surveyed = "", true, false
	case m.head.unreadable && !f.allLocal() && f.state() != bucket.Off && !f.rebuildable(): // nothing can replace the manifest any more
		m.head.unreadable, v.surveyed, v.surveyAt = false, false, f.now
	}
}

// unsure reports a reason to doubt all objects.
func (m *machine) unsure() bool {
	return m.stopped != "" || m.inventory.unconfirmed || m.inventory.unchecked || m.head.unreadable ||
		slices.ContainsFunc(m.retries, func(r retry) bool { return lacksManifest(r.err) })
}

// doubts reports whether the local records may be the only copy, although the committed pointer covers them (T7).
func (m *machine) doubts(f *facts) bool {
	return m.unsure() || endingAfter(m.inventory.bad, max(f.localStart, f.logStart)) < len(m.inventory.bad)
}

// doubtedFrom is the first offset of which another replica may have the only copy.
func (m *machine) doubtedFrom(f *facts) kafkaproto.Offset {
	bad := m.inventory.bad
	switch i := endingAfter(bad, f.logStart); {
	case m.unsure():
		return 0
	case i < len(bad):
		return bad[i].Base
	}
	return math.MaxInt64
}

// lost handles a manifest that stays missing or corrupt. Where nothing can replace it, the step keeps failing.
func (m *machine) lost(f *facts, name bucket.Name) {
	v := &m.inventory
	switch {
	case name == v.sweep && name != m.head.Manifest:
		m.swept(f)
	case !v.surveyed && name != f.committed.Manifest:
		if f.committed.Manifest != (bucket.Name{}) {
			v.rejected = name
		}
	case f.allLocal() || f.state() == bucket.Off || f.rebuildable():
		m.head.unreadable, v.sweep = true, bucket.Name{}
	}
}
