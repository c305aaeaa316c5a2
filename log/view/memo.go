package view

import (
	"slices"
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
)

// run is a range of the source that may hold matches, both ends included. Not every record in it matches, and
// compaction may have removed those that did.
type run struct{ first, last kafkaproto.Offset }

// span is a stretch [from, to) that was looked through, with all its matches in runs.
type span struct {
	from, to kafkaproto.Offset
	runs     []run
}

// memo is what is known of a source's matches. Records below the high watermark never change, so
// that what was found once holds for every reader and for ever; compaction can only take matches
// away. It is a pure machine, without a lock.
//
//	source   0 ......................................................... high watermark
//	spans        [      run run        )          [run            run   )
//	next(x)            x ---> run                     x ---------> run   ^ not known from here on
type memo struct {
	spans []span // in order, with something unknown between them
	runs  int    // in all spans
}

// maxRuns bounds the memory of one partition's memo to a megabyte. Beyond it runs that stand close
// to each other become one: readers then look at more records that do not match.
const maxRuns = 1 << 16

// at is the place of the first span that ends behind off.
func (m *memo) at(off kafkaproto.Offset) int {
	return sort.Search(len(m.spans), func(i int) bool { return m.spans[i].to > off })
}

// next is the first offset from off on at which a match may be. known: that goes by what was found, up to until.
// Otherwise nobody has looked there yet, and until is where somebody has.
func (m *memo) next(off kafkaproto.Offset) (at kafkaproto.Offset, known bool, until kafkaproto.Offset) {
	i := m.at(off)
	if i < len(m.spans) && m.spans[i].from <= off {
		s := &m.spans[i]
		n := sort.Search(len(s.runs), func(n int) bool { return s.runs[n].last >= off })
		if n < len(s.runs) {
			return max(off, s.runs[n].first), true, s.to
		}
		off = s.to
		i++
	}
	if i < len(m.spans) {
		return off, false, m.spans[i].from
	}
	return off, false, maxOffset
}

const maxOffset = kafkaproto.Offset(1<<63 - 1)

// below says what is known of the records in front of hi: with known that the last match there is in
// the run r, or that there is none from r.first on (r.last < r.first). Without known nobody has looked
// through [r.first, hi).
func (m *memo) below(hi kafkaproto.Offset) (r run, known bool) {
	i := m.at(hi - 1)
	if i == len(m.spans) || m.spans[i].from >= hi {
		if i == 0 {
			return run{first: 0}, false
		}
		return run{first: m.spans[i-1].to}, false
	}
	s := &m.spans[i]
	n := sort.Search(len(s.runs), func(n int) bool { return s.runs[n].first >= hi })
	if n == 0 {
		return run{first: s.from, last: s.from - 1}, true
	}
	return s.runs[n-1], true
}

// learn takes in that [from, to) was looked through. What was known of it before stays.
func (m *memo) learn(from, to kafkaproto.Offset, runs []run) {
	for from < to {
		i := m.at(from)
		if i < len(m.spans) && m.spans[i].from <= from {
			from = m.spans[i].to
			continue
		}
		until := to
		if i < len(m.spans) {
			until = min(to, m.spans[i].from)
		}
		sure, part := until, []run(nil)
		for _, r := range runs {
			switch {
			case r.last < from || r.first >= until:
			case r.last >= until: // its last match before until is not known: that part stays unknown
				sure = max(r.first, from)
			default:
				part = append(part, run{max(r.first, from), r.last})
			}
		}
		m.add(from, sure, part)
		from = until
	}
}

// add takes in that [from, to), which was not known, was looked through.
func (m *memo) add(from, to kafkaproto.Offset, runs []run) {
	if from >= to {
		return
	}
	i := m.at(from - 1) // the first that ends at or behind from
	s := span{from: from, to: to}
	end := i
	if i < len(m.spans) && m.spans[i].to == from { // it goes on where that one ended
		s = m.spans[i]
		s.to = to
		end++
	}
	m.runs -= len(s.runs)
	for _, r := range runs {
		s.join(r, 1)
	}
	m.runs += len(s.runs)
	if end < len(m.spans) && m.spans[end].from == to { // and the next one goes on here
		after := m.spans[end]
		m.runs -= len(s.runs) + len(after.runs)
		for n, r := range after.runs {
			if n > 0 {
				s.runs = append(s.runs, after.runs[n:]...)
				break
			}
			s.join(r, 1)
		}
		m.runs += len(s.runs)
		s.to = after.to
		end++
	}
	m.spans = slices.Replace(m.spans, i, end, s)
	if m.runs > maxRuns {
		m.thin()
	}
}

// join puts a run behind the others, or makes one of it and the last if it begins so close behind that.
func (s *span) join(r run, within kafkaproto.Offset) {
	if n := len(s.runs); n > 0 && r.first-s.runs[n-1].last <= within {
		s.runs[n-1].last = max(s.runs[n-1].last, r.last)
		return
	}
	s.runs = append(s.runs, r)
}

// thin halves the number of runs, at least, by joining those with the least between them.
func (m *memo) thin() {
	var gaps []kafkaproto.Offset
	for _, s := range m.spans {
		for i := 1; i < len(s.runs); i++ {
			gaps = append(gaps, s.runs[i].first-s.runs[i-1].last)
		}
	}
	slices.Sort(gaps)
	limit := kafkaproto.Offset(0)
	if len(gaps) > 0 {
		limit = gaps[len(gaps)/2]
	}
	m.runs = 0
	for i := range m.spans {
		old := m.spans[i].runs
		m.spans[i].runs = nil
		for _, r := range old {
			m.spans[i].join(r, limit)
		}
		m.runs += len(m.spans[i].runs)
	}
}

// drop forgets everything below start.
func (m *memo) drop(start kafkaproto.Offset) {
	i := m.at(start)
	for _, s := range m.spans[:i] {
		m.runs -= len(s.runs)
	}
	m.spans = slices.Delete(m.spans, 0, i)
	if len(m.spans) > 0 && m.spans[0].from < start {
		s := &m.spans[0]
		n := sort.Search(len(s.runs), func(n int) bool { return s.runs[n].last >= start })
		m.runs -= n
		s.from, s.runs = start, slices.Clone(s.runs[n:])
		if len(s.runs) > 0 {
			s.runs[0].first = max(s.runs[0].first, start)
		}
	}
}

// end is where the last span ends, 0 without one.
func (m *memo) end() kafkaproto.Offset {
	if len(m.spans) == 0 {
		return 0
	}
	return m.spans[len(m.spans)-1].to
}
