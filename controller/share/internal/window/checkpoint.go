package window

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
)

// pageOffsets is the number of offsets in a page. It also bounds the runs in a head.
const pageOffsets = 512

// unsaved tracks the changes since the last checkpoint.
type unsaved struct {
	changed bool
	paged   kafkaproto.Offset // runs below it are stored in pages, the others in the head
	pages   map[kafkaproto.Offset]struct{}
}

func pageOf(off kafkaproto.Offset) kafkaproto.Offset { return off - off%pageOffsets }

func (u *unsaved) touch(r Range) {
	u.changed = true
	u.touchPages(r)
}

func (u *unsaved) touchPages(r Range) {
	for base := pageOf(r.First); base <= r.Last && base < u.paged; base += pageOffsets {
		if u.pages == nil {
			u.pages = make(map[kafkaproto.Offset]struct{})
		}
		u.pages[base] = struct{}{}
	}
}

// Checkpoint brings the stored state up to date. The pages must be stored before the progress.
type Checkpoint struct {
	Pages    []state.Page
	Progress state.Progress

	settled []kafkaproto.Offset
}

// Changed reports whether a checkpoint is needed.
func (w *Window) Changed() bool { return w.unsaved.changed }

// Checkpoint returns the changes since the previous call. The caller must store every checkpoint, in order.
func (w *Window) Checkpoint() Checkpoint {
	w.spill()
	u := w.unsaved
	c := Checkpoint{settled: w.keys.settled, Progress: state.Progress{
		Start: w.Start(), End: w.end, Unfinished: int64(w.Stats().Unfinished),
		Paged: u.paged, Runs: w.encode(Range{u.paged, lastOffset}),
	}}
	for _, base := range slices.Sorted(maps.Keys(u.pages)) {
		c.Pages = append(c.Pages, state.Page{Base: base, Runs: w.encode(Range{base, base + pageOffsets - 1})})
	}
	w.unsaved, w.keys.settled = unsaved{paged: u.paged}, nil
	return c
}

// Stored reports that a checkpoint is durable.
func (w *Window) Stored(c Checkpoint) {
	for _, off := range c.settled {
		w.unblockAfter(off)
	}
}

// spill moves the runs of the head into pages if there are too many to rewrite with each checkpoint.
func (w *Window) spill() {
	inHead, n := w.runs.all(Range{w.unsaved.paged, lastOffset}), 0
	for range inHead {
		n++
	}
	if n > pageOffsets {
		w.unsaved.paged = pageOf(w.end)
		for r := range inHead {
			w.unsaved.touchPages(r.Range)
		}
	}
}

// durable returns the state in which the next leader finds a run.
func (w *Window) durable(r run) run {
	switch r.status {
	case acquired:
		stored := run{Range: r.Range, deliveries: r.deliveries - 1}
		if w.Policy.HoldKeys {
			stored.value = w.leases.find(LeaseID(r.value)).until
		}
		return stored
	case rejected, exhausted:
		if !w.Policy.StoreCauses {
			r.value = 0
		}
	default:
		if r.status = available; r.deliveries == 0 && !w.holds.covers(r) {
			r.value = 0
		}
	}
	return r
}

func (w *Window) encode(within Range) []byte {
	merged := w.runs.scratch[:0]
	for r := range w.runs.all(within) {
		merged = appendRun(merged, w.durable(r))
	}
	w.runs.scratch = merged
	var out []byte
	next := within.First
	for _, p := range merged {
		r := p.unpack()
		out = binary.AppendUvarint(out, uint64(r.First-next))
		out = binary.AppendUvarint(out, uint64(r.Last-r.First))
		out = binary.AppendUvarint(out, uint64(r.value)<<7|uint64(r.deliveries)<<2|uint64(r.status))
		next = r.Last + 1
	}
	return out
}

// decode adds the encoded runs, which must lie within a range.
func (w *Window) decode(data []byte, within Range) error {
	for next := within.First; len(data) > 0; {
		var fields [3]uint64
		for i := range fields {
			v, n := binary.Uvarint(data)
			if n <= 0 || v > uint64(state.MaxOffset) {
				return fmt.Errorf("invalid number in the run after offset %d", next)
			}
			fields[i], data = v, data[n:]
		}
		r := run{status: status(fields[2] & 3), deliveries: int16(fields[2] >> 2 & maxDeliveries), value: int64(fields[2] >> 7)}
		r.First = next + kafkaproto.Offset(fields[0])
		r.Last = r.First + kafkaproto.Offset(fields[1])
		if fields[1] >= maxRunLength || r.Last > within.Last || r.status > exhausted || r.value > maxValue {
			return fmt.Errorf("invalid run after offset %d", next)
		}
		if next = r.Last + 1; r.Last >= w.end {
			w.unsaved.touch(r.Range)
			r.Last = w.end - 1
		}
		if r.First > r.Last {
			continue
		}
		w.runs.push(r)
		if r.status != available {
			w.dead.add(r)
		} else if r.deliveries == 0 && r.value > 0 {
			w.holds.add(r.value)
		}
	}
	return nil
}

// Restore rebuilds a window from its progress and its ascending pages. It forgets the offsets from logEnd on, because
// a log that lost its tail assigns them to new records.
func Restore(p state.Progress, pages []state.Page, logEnd kafkaproto.Offset) (*Window, error) {
	w := &Window{end: min(p.End, logEnd), unsaved: unsaved{paged: p.Paged, changed: logEnd < p.End}}
	if p.Paged != pageOf(p.Paged) {
		return nil, fmt.Errorf("offset %d is not a page boundary", p.Paged)
	}
	next := kafkaproto.Offset(0)
	for _, page := range pages {
		if page.Base < next || page.Base >= p.Paged || page.Base != pageOf(page.Base) {
			return nil, fmt.Errorf("unexpected page at offset %d", page.Base)
		}
		next = page.Base + pageOffsets
		if err := w.decode(page.Runs, Range{page.Base, next - 1}); err != nil {
			return nil, err
		}
	}
	if err := w.decode(p.Runs, Range{p.Paged, state.MaxOffset}); err != nil {
		return nil, err
	}
	if int64(w.Stats().Unfinished) != p.Unfinished { // the last checkpoint was stored in part
		w.unsaved.changed = true
	}
	return w, nil
}

// Complete reports whether the pages hold every unfinished offset that the progress counts. Otherwise a page is
// missing, or a later checkpoint was stored in part.
func Complete(p state.Progress, pages []state.Page) bool {
	w, err := Restore(p, pages, p.End)
	return err == nil && int64(w.Stats().Unfinished) == p.Unfinished
}
