package keyindex

import (
	"errors"
	"io"
	"slices"
)

// ErrTooMany means that a segment has more keys than a file can hold.
var ErrTooMany = errors.New("key index: too many keys")

// Writer writes a file: one part for each table, and a foot that makes it whole.
type Writer struct {
	w      io.Writer
	large  io.Writer // takes the postings of parts that have a filter
	b      block
	n      int // bytes of data in b
	no     uint32
	parts  []part
	unread uint32
	err    error
}

// NewWriter begins a file. w gets whole blocks, one at a time.
func NewWriter(w io.Writer, fields []Field) *Writer { return NewSplitWriter(w, w, fields) }

// NewSplitWriter begins a file in the two sections that Split reads.
func NewSplitWriter(filters, postings io.Writer, fields []Field) *Writer {
	out := &Writer{w: filters, large: postings}
	names := joined(fields)
	out.put(be.AppendUint16(nil, Version), 0)
	out.put(be.AppendUint16(nil, uint16(len(names))), 0)
	out.put([]byte(names), 0)
	if slices.ContainsFunc(fields, Field.NeedsSchema) {
		out.put([]byte{schemaRevision}, 0)
	}
	out.flush()
	return out
}

// put adds an item to the block; one that does not fit begins the next. pad is the size of the items in
// this section, which keep their places.
func (w *Writer) put(item []byte, pad int) {
	if w.n+max(len(item), pad) > dataSize {
		w.flush()
	}
	w.n += copy(w.b[w.n:], item)
}

// flush ends the block, if there is anything in it.
func (w *Writer) flush() {
	if w.n == 0 {
		return
	}
	clear(w.b[w.n:])
	seal(w.b[:], w.no)
	if w.err == nil {
		_, w.err = w.w.Write(w.b[:])
	}
	w.n = 0
	w.no++
}

// Add writes a table as a part. Tables come in the order of their positions.
func (w *Writer) Add(t *Table) error {
	if t.n == 0 || w.err != nil {
		return w.err
	}
	if len(w.parts) == maxParts {
		w.err = ErrTooMany
		return w.err
	}
	all := t.sorted()
	p := part{block: w.no, slots: uint32(len(all)/perSlot) + 1, from: t.first()}
	if len(all) > perPostings { // else one block holds them all
		p.lines = uint32(len(all)*bitsPerHash/lineBits) + 1
	} else {
		p.slots = 1
	}
	w.unread += t.unread
	filter := filterOf(all, p.lines)
	filters := w.w
	if p.lines > 0 {
		w.w = w.large
	}
	starts := w.postings(all, &p)
	w.w = filters
	if p.slots > 1 {
		var b [4]byte
		for _, s := range starts {
			be.PutUint32(b[:], s)
			w.put(b[:], 4)
		}
		w.flush()
	}
	for l := range slices.Chunk(filter, lineSize) {
		w.put(l, lineSize)
	}
	w.flush()
	w.parts = append(w.parts, p)
	return w.err
}

// first is the position of the first entry.
func (t *Table) first() uint32 {
	if len(t.runs) == 0 {
		return uint32(t.tail[0])
	}
	return t.runs[0].first
}

// filterOf makes the filter of entries that are sorted.
func filterOf(all []uint64, lines uint32) []byte {
	if lines == 0 {
		return nil
	}
	filter := make([]byte, int(lines)*lineSize)
	for i, e := range all {
		if i == 0 || e>>32 != all[i-1]>>32 {
			at, bits := line(uint32(e>>32), lines)
			setBits(filter[at*lineSize:][:lineSize], bits)
		}
	}
	return filter
}

// postings writes the entries, which are sorted, and changes them. It gives where each slot begins, and the end.
func (w *Writer) postings(all []uint64, p *part) []uint32 {
	starts := make([]uint32, 1, p.slots+1)
	for len(all) > 0 {
		slot, print := place(uint32(all[0]>>32), p.slots)
		for ; len(starts) <= int(slot); starts = append(starts, p.postings) {
		}
		n := 1
		for ; n < len(all); n++ {
			if s, f := place(uint32(all[n]>>32), p.slots); s != slot || f != print {
				break
			}
		}
		same := all[:n]
		all = all[n:]
		if same[0]>>32 != same[n-1]>>32 { // the hashes differ in what is not kept
			for i := range same {
				same[i] = uint64(uint32(same[i]))
			}
			slices.Sort(same)
			same = slices.Compact(same)
		}
		for _, e := range same {
			if w.n+posting > dataSize {
				w.flush()
			}
			b := w.b[w.n:][:posting]
			be.PutUint16(b, print)
			be.PutUint32(b[2:], uint32(e))
			w.n += posting
		}
		p.postings += uint32(len(same))
	}
	w.flush()
	for ; len(starts) <= int(p.slots); starts = append(starts, p.postings) {
	}
	return starts
}

// Close writes the foot. The file is whole when it is on disk.
func (w *Writer) Close(id Identity) error {
	var b []byte
	for _, v := range []uint64{uint64(id.Base), uint64(id.Next), uint64(id.Size)} {
		b = be.AppendUint64(b, v)
	}
	for _, v := range []uint32{id.Sums, id.LastHeader, w.unread, uint32(len(w.parts))} {
		b = be.AppendUint32(b, v)
	}
	for _, p := range w.parts {
		for _, v := range []uint32{p.block, p.postings, p.slots, p.lines, p.from} {
			b = be.AppendUint32(b, v)
		}
	}
	w.put(b, 0)
	w.flush()
	return w.err
}
