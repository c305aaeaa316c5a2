package keyindex

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/index"
)

// Version is the format that this code reads and writes.
const Version = 1

// A file is blocks of BlockSize bytes, each with the CRC-32C of its number and data behind the data.
//
//	| head | entries ... slots ... filter ... | entries ... | ... | foot |
//	         part 1                             part 2
const (
	BlockSize = 4096
	dataSize  = BlockSize - 4

	posting      = 6 // bytes: fingerprint 2, position 4
	perPostings  = dataSize / posting
	perSlots     = dataSize / 4
	lineSize     = 64 // bytes of a line of the filter
	perLines     = dataSize / lineSize
	lineBits     = lineSize * 8
	bitsPerHash  = 10
	perSlot      = 8 // postings, on average
	probes       = 6
	footHead     = 40
	partSize     = 20
	maxParts     = (dataSize - footHead) / partSize
	headSize     = 4
	maxCount     = 1 << 31 // of postings, slots and lines
	maxHeadNames = dataSize - headSize
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Identity ties a file to the bytes of one segment.
type Identity struct {
	Base, Next kafkaproto.Offset
	Size       int64  // bytes of .log
	Sums       uint32 // CRC over the entries of .sum, which stand for every byte
	LastHeader uint32 // CRC of the last batch's header
}

// part is the index of a run of batches. What it counts proves nothing before its blocks are read.
//
//	first block 4 | postings 4 | slots 4 | lines of the filter 4 | first position 4
type part struct{ block, postings, slots, lines, from uint32 }

func blocksFor(n, per uint32) uint32 { return (n + per - 1) / per }

// slotBlock is where the slots begin; with one slot there are none.
func (p *part) slotBlock() uint32 { return p.block + blocksFor(p.postings, perPostings) }

func (p *part) slotBlocks() uint32 {
	if p.slots <= 1 {
		return 0
	}
	return blocksFor(p.slots+1, perSlots)
}

func (p *part) lineBlock() uint32 { return p.slotBlock() + p.slotBlocks() }

func (p *part) end() uint32 { return p.lineBlock() + blocksFor(p.lines, perLines) }

// place is where a hash belongs among n slots, and its fingerprint there. Both ascend with the hash, so that
// what is sorted by hash is sorted by slot and fingerprint.
func place(hash, n uint32) (slot uint32, print uint16) {
	p := uint64(hash) * uint64(n)
	return uint32(p >> 32), uint16(p >> 16)
}

// line is where the filter keeps a hash: a line, and probes bits in it.
func line(hash, lines uint32) (uint32, uint64) {
	m := (uint64(hash) ^ 0x5851f42d4c957f2d) * 0xbf58476d1ce4e5b9
	return uint32(uint64(hash) * uint64(lines) >> 32), (m ^ m>>31) * 0x94d049bb133111eb >> 10 // 54 bits: six of nine each
}

func setBits(line []byte, bits uint64) {
	for range probes {
		line[bits%lineBits/8] |= 1 << (bits % 8)
		bits /= lineBits
	}
}

func hasBits(line []byte, bits uint64) bool {
	for range probes {
		if line[bits%lineBits/8]&(1<<(bits%8)) == 0 {
			return false
		}
		bits /= lineBits
	}
	return true
}

// File is what is kept in memory of a file. Reads take the open file, so that whoever owns it may close it
// in between.
type File struct {
	Fields   []Field
	ID       Identity
	unread   uint32
	revision byte
	parts    []part
}

type block [BlockSize]byte

var blocks = sync.Pool{New: func() any { return new(block) }}

// seal writes the CRC of a block. Its number is in it, so that no block passes for another.
func seal(b []byte, no uint32) {
	be.PutUint32(b[dataSize:], crc32.Update(no, castagnoli, b[:dataSize]))
}

// read reads a block and checks it.
func (b *block) read(r io.ReaderAt, no uint32) error {
	if n, err := r.ReadAt(b[:], int64(no)*BlockSize); n < BlockSize {
		if err == nil || err == io.EOF {
			return kafkaproto.Corruptf("key index: block %d is truncated", no)
		}
		return fmt.Errorf("key index: block %d: %w", no, err)
	}
	if crc := crc32.Update(no, castagnoli, b[:dataSize]); crc != be.Uint32(b[dataSize:]) {
		return kafkaproto.Corruptf("key index: block %d: CRC is %08x, not %08x", no, be.Uint32(b[dataSize:]), crc)
	}
	return nil
}

// Open reads the first and the last block of a file of size bytes. An error is corruption, one of the disk,
// or an index.NewerError.
func Open(r io.ReaderAt, size int64) (*File, error) {
	if size < 2*BlockSize || size%BlockSize != 0 || size/BlockSize > 1<<31 {
		return nil, kafkaproto.Corruptf("key index: %d bytes", size)
	}
	b := blocks.Get().(*block)
	defer blocks.Put(b)
	if err := b.read(r, 0); err != nil {
		return nil, err
	}
	if v := be.Uint16(b[:]); v > Version {
		return nil, &index.NewerError{File: ".keyindex", Version: v, Known: Version}
	}
	n := int(be.Uint16(b[2:]))
	if n >= maxHeadNames {
		return nil, kafkaproto.Corruptf("key index: names of %d bytes", n)
	}
	f := &File{revision: b[headSize+n]}
	for name := range strings.SplitSeq(string(b[headSize:headSize+n]), ",") {
		f.Fields = append(f.Fields, Field(name))
	}
	last := uint32(size/BlockSize) - 1
	if err := b.read(r, last); err != nil {
		return nil, err
	}
	return f, f.readFoot(b[:dataSize], last)
}

// readFoot reads the last block, whose number is last.
//
//	 0 base offset   8 |  24 CRC over .sum      4 | 40 parts, 20 bytes each
//	 8 next offset   8 |  28 CRC of last header 4 |
//	16 bytes of .log 8 |  32 unreadable batches 4 |
//	                   |  36 parts              4 |
func (f *File) readFoot(b []byte, last uint32) error {
	f.ID = Identity{
		Base: kafkaproto.Offset(be.Uint64(b)), Next: kafkaproto.Offset(be.Uint64(b[8:])),
		Size: int64(be.Uint64(b[16:])), Sums: be.Uint32(b[24:]), LastHeader: be.Uint32(b[28:]),
	}
	f.unread = be.Uint32(b[32:])
	n := be.Uint32(b[36:])
	if n > maxParts {
		return kafkaproto.Corruptf("key index: %d parts", n)
	}
	at := uint32(1)
	for i := range n {
		p := b[footHead+i*partSize:]
		q := part{be.Uint32(p), be.Uint32(p[4:]), be.Uint32(p[8:]), be.Uint32(p[12:]), be.Uint32(p[16:])}
		if q.block != at || q.postings == 0 || q.slots == 0 || max(q.postings, q.slots, q.lines) > maxCount ||
			q.end() > last {
			return kafkaproto.Corruptf("key index: part %d: %+v", i, q)
		}
		at = q.end()
		f.parts = append(f.parts, q)
	}
	if at != last {
		return kafkaproto.Corruptf("key index: parts end at block %d, the footer is at %d", at, last)
	}
	return nil
}

// Has reports whether the file indexes all fields.
func (f *File) Has(fields ...Field) bool {
	for _, want := range fields {
		found := false
		for _, have := range f.Fields {
			found = found || have == want
		}
		if !found {
			return false
		}
	}
	return true
}
