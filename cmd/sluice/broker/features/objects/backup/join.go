package backup

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// joiner makes one log of a partition's successive manifests. It takes each offset from the first manifest that has it.
// Replicas compact only what is uploaded, so the result has every uploaded tombstone of the records that it brings back.
type joiner struct {
	// floor is the first offset that is wanted.
	floor kafkaproto.Offset
	lacks func(bucket.Object) bool

	// base is the manifest with which log begins, or nil.
	base    *bucket.Manifest
	log     bucket.Manifest
	patches []patch
	// previous are the objects of the last manifest that log covers.
	previous []bucket.Object
}

func newJoiner(floor kafkaproto.Offset, lacks func(bucket.Object) bool) *joiner {
	return &joiner{floor: floor, lacks: lacks}
}

// add continues the log with the next manifest.
func (j *joiner) add(m *bucket.Manifest) {
	objects, start := existing(m, j.floor, j.lacks)
	if len(j.log.Objects) == 0 || start < j.log.LogStart || j.diverges(m) {
		j.restart(m, objects, start)
		return
	}

	if m.End == j.log.End {
		j.previous = m.Objects
	}
	tail := m.Objects[endingAfter(m.Objects, j.log.End):]
	if m.End <= j.log.End || slices.ContainsFunc(tail, j.lacks) {
		return
	}
	from := m.End
	if len(tail) > 0 {
		from = tail[0].Base
	}

	// A stale backup lets the cleaner remove the marker of a crossing transaction, which would then never end.
	compacted := m.State != bucket.Tiered || j.log.State != bucket.Tiered
	markersFit := from <= j.log.End || kafkaproto.Offset(len(j.log.Crossing)) <= from-j.log.End
	if len(j.log.Crossing) > 0 && ((compacted && !j.continuesIn(m)) || !markersFit) {
		j.patches = append(j.patches, patch{base: j.log.End, next: j.log.End, crossing: j.log.Crossing})
		j.log.Crossing = nil
	}
	j.extend(m, tail, from)
	j.previous = m.Objects
}

// continuesIn reports whether a manifest has only appended to the previous one, merged its objects or expired some.
func (j *joiner) continuesIn(m *bucket.Manifest) bool {
	return len(m.Objects) > 0 && indexIn(j.previous, m.Objects[0]) >= 0
}

// extend appends the objects of m that end after the log. They begin at from.
func (j *joiner) extend(m *bucket.Manifest, tail []bucket.Object, from kafkaproto.Offset) {
	log := &j.log
	switch {
	case from > log.End:
		hole := patch{base: log.End, next: from, crossing: log.Crossing}
		if n := len(log.Epochs); n > 0 {
			hole.epoch = log.Epochs[n-1].Epoch
		}
		j.addPatch(hole)
	case from < log.End && j.indexOf(tail[0]) >= 0:
		log.Objects = log.Objects[:j.indexOf(tail[0])]
		j.patches = slices.DeleteFunc(j.patches, func(p patch) bool { return p.next > from })
	case from < log.End:
		j.addPatch(patch{base: log.End, next: tail[0].Next, source: &tail[0]})
		tail = tail[1:]
	}
	log.Objects = append(log.Objects, tail...)

	for _, e := range m.Epochs {
		if n := len(log.Epochs); n == 0 || e.Epoch > log.Epochs[n-1].Epoch {
			e.Start = max(e.Start, from)
			log.Epochs = append(slices.DeleteFunc(log.Epochs, func(o bucket.Epoch) bool { return o.Start >= e.Start }), e)
		}
	}
	log.End = m.End
	log.Crossing = m.Crossing
}

func (j *joiner) addPatch(p patch) {
	o := bucket.Object{Base: p.base, Next: p.next, MaxTimestamp: -1}
	if p.source != nil {
		o.Bytes = p.source.Bytes
	}
	j.log.Objects = append(j.log.Objects, o)
	j.patches = append(j.patches, p)
}

func (j *joiner) restart(m *bucket.Manifest, objects []bucket.Object, start kafkaproto.Offset) {
	j.base = m
	j.patches = nil
	j.previous = m.Objects
	j.log = *m
	j.log.LogStart = start
	j.log.Objects = slices.Clone(objects)
	j.log.Epochs = slices.Clone(m.Epochs)
}

// indexOf returns the place in the log of an object, or of the first one that was merged into it, or -1.
func (j *joiner) indexOf(o bucket.Object) int { return indexIn(j.log.Objects, o) }

func indexIn(objects []bucket.Object, o bucket.Object) int {
	return slices.IndexFunc(objects, func(own bucket.Object) bool {
		return own.Base == o.Base && own.FirstWrittenMs == o.FirstWrittenMs
	})
}

// diverges reports whether a recovery has written other records at offsets of the log.
func (j *joiner) diverges(m *bucket.Manifest) bool {
	n := len(j.log.Epochs)
	return n > 0 && slices.ContainsFunc(m.Epochs, func(e bucket.Epoch) bool {
		return e.Epoch > j.log.Epochs[n-1].Epoch && e.Start < j.log.End
	})
}

// reaches reports whether the manifests between the log and a later one cannot add anything.
func (j *joiner) reaches(m *bucket.Manifest) bool {
	if len(j.log.Objects) == 0 || j.log.LogStart > j.floor {
		return false
	}
	return j.log.End == m.End || (len(m.Objects) > 0 && j.indexOf(m.Objects[0]) >= 0)
}

// result returns a manifest without a name, or nil if it would have no more than the newest one, which was added last.
func (j *joiner) result(newest *bucket.Manifest) *bucket.Manifest {
	m := j.log
	if m.End != newest.End || len(m.Objects) == 0 || (j.base == newest && m.LogStart >= newest.LogStart) {
		return nil
	}

	m.Name = bucket.Name{}
	m.WrittenMs = newest.WrittenMs
	m.Crossing = newest.Crossing
	if m.State != bucket.Tiered { // Records that were written to a tiered log must not be compacted (R8).
		m.State = newest.State
	}
	return &m
}

// extent returns the offsets that the log has.
func (j *joiner) extent() extent {
	e := extent{start: j.log.LogStart, end: j.log.End, base: firstObjectOf(j.base)}
	for _, p := range j.patches {
		if p.isHole() {
			e.holes = append(e.holes, span{base: p.base, next: p.next})
		}
	}
	return e
}

// existing returns the last objects of a manifest that exist and end after floor, and the first wanted offset in them.
// That can precede the manifest's log start, because a leader keeps an object until all its records are deleted.
func existing(m *bucket.Manifest, floor kafkaproto.Offset, lacks func(bucket.Object) bool) ([]bucket.Object, kafkaproto.Offset) {
	first := len(m.Objects)
	for first > 0 && m.Objects[first-1].Next > floor && !lacks(m.Objects[first-1]) {
		first--
	}
	if first == len(m.Objects) {
		return nil, max(m.End, floor)
	}
	return m.Objects[first:], max(m.Objects[first].Base, floor)
}

// endingAfter returns the index of the first object that ends after an offset.
func endingAfter(objects []bucket.Object, offset kafkaproto.Offset) int {
	if at := slices.IndexFunc(objects, func(o bucket.Object) bool { return o.Next > offset }); at >= 0 {
		return at
	}
	return len(objects)
}
