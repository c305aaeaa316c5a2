package keyindex

import (
	"hash/crc32"
	"io"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Split is a file whose blocks are stored in two sections, each in their order. The postings of parts that have a filter
// are one section. All other blocks are the filters, which rule most hashes out without a read of the postings.
type Split struct {
	Filters, Postings         io.ReaderAt
	FilterBytes, PostingBytes int64
}

// Open reads only the filters. Pass the returned reader to File.Find.
func (s Split) Open() (*File, io.ReaderAt, error) {
	r := &splitReader{Split: s}
	f, err := Open(r, s.FilterBytes+s.PostingBytes)
	if err != nil {
		return nil, nil, err
	}
	r.parts = f.parts
	return f, r, nil
}

// splitReader reads whole blocks. Without parts it finds the first and the last one.
type splitReader struct {
	Split
	parts []part
}

func (r *splitReader) ReadAt(b []byte, off int64) (int, error) {
	if off == r.FilterBytes+r.PostingBytes-BlockSize && r.FilterBytes >= BlockSize {
		return r.Filters.ReadAt(b, r.FilterBytes-BlockSize)
	}
	var postings int64 // bytes of that section before off
	for _, p := range r.parts {
		from, to := int64(p.block)*BlockSize, int64(p.slotBlock())*BlockSize
		if p.lines == 0 || off < from {
			continue
		}
		if off >= to {
			postings += to - from
		} else if at := postings + off - from; at < r.PostingBytes {
			return r.Postings.ReadAt(b, at)
		} else {
			return 0, kafkaproto.Corruptf("key index: position %d is outside of %d bytes of postings", at, r.PostingBytes)
		}
	}
	return r.Filters.ReadAt(b, off-postings)
}

// VerifyPostings checks the whole blocks at a position in the postings of a Split.
func (f *File) VerifyPostings(data []byte, pos int64) error {
	skip := uint32(pos / BlockSize)
	for _, p := range f.parts {
		if p.lines == 0 {
			continue
		}
		passed := min(skip, p.slotBlock()-p.block)
		skip -= passed
		for no := p.block + passed; no < p.slotBlock() && len(data) >= BlockSize; no, data = no+1, data[BlockSize:] {
			if crc32.Update(no, castagnoli, data[:dataSize]) != be.Uint32(data[dataSize:]) {
				return kafkaproto.Corruptf("key index: block %d has the wrong CRC", no)
			}
		}
	}
	if len(data) > 0 {
		return kafkaproto.Corruptf("key index: %d bytes of postings belong to no part", len(data))
	}
	return nil
}

// Measure returns the identity and the section sizes of the Split that ends with data. It reports false if data does not
// end with a foot.
func Measure(data []byte) (id Identity, s Split, ok bool) {
	if len(data) < BlockSize {
		return id, s, false
	}
	b, last := data[len(data)-BlockSize:], uint32(1)
	if n := be.Uint32(b[36:]); n > 0 && n <= maxParts {
		p := b[footHead+(n-1)*partSize:]
		last = (&part{block: be.Uint32(p), postings: be.Uint32(p[4:]), slots: be.Uint32(p[8:]), lines: be.Uint32(p[12:])}).end()
	}
	var f File
	if crc32.Update(last, castagnoli, b[:dataSize]) != be.Uint32(b[dataSize:]) || f.readFoot(b[:dataSize], last) != nil {
		return id, s, false
	}
	for _, p := range f.parts {
		if p.lines > 0 {
			s.PostingBytes += int64(p.slotBlock()-p.block) * BlockSize
		}
	}
	s.FilterBytes = (int64(last)+1)*BlockSize - s.PostingBytes
	return f.ID, s, true
}
