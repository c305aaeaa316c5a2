package segment

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/vfs"
)

// sample is a segment with a few blocks, and what it holds.
type sample struct {
	fs  *vfs.MemFS
	o   Options
	all []byte
	// ends are the batches' ends.
	ends []int64
	txns []AbortedTxn
}

func makeSample(t *testing.T, sealed bool) *sample {
	t.Helper()
	x := &sample{fs: vfs.Memory(), o: Options{IndexInterval: 100, Files: NewFileCache(3), block: 300}}
	s, err := Create(x.fs, "/", 0, 1, x.o)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 8 {
		b := makeBatch(s.NextOffset(), 3, 1+i%2, 10*i, int64(1000+10*i))
		if i == 5 {
			b = batch.Control(batch.Abort, 0, 4, 0, 1050)
			b.SetBaseOffset(s.NextOffset())
			b.SetLeaderEpoch(3)
			x.txns = []AbortedTxn{{ProducerID: 4, FirstOffset: 1, LastOffset: s.NextOffset(), LastStable: 1}}
		}
		if err := s.Append(b, uint64(1+i)); err != nil {
			t.Fatal(err)
		}
		x.all = append(x.all, b...)
		x.ends = append(x.ends, s.Size())
	}
	if err := s.AppendAborted(x.txns[0]); err != nil {
		t.Fatal(err)
	}
	if sealed {
		if err := s.Seal(); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return x
}

// copyWith is the sample with one file replaced; nil removes it.
func (x *sample) copyWith(t *testing.T, name string, content []byte) *sample {
	t.Helper()
	c := *x
	c.fs = vfs.Memory()
	for other, b := range x.content(t) {
		if other == name {
			b = content
		}
		if b != nil {
			put(t, c.fs, other, b)
		}
	}
	return &c
}

func put(t *testing.T, fsys vfs.FS, name string, b []byte) {
	t.Helper()
	f, err := vfs.Create(fsys, name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(b, 0); err != nil {
		t.Fatal(err)
	}
}

func (x *sample) content(t *testing.T) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	entries, err := x.fs.ReadDir("/")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		b, err := vfs.ReadFile(x.fs, "/"+e.Name(), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		out[e.Name()] = b
	}
	return out
}

// readAll reads the segment as consumers do, in small ranges, and checks every answer. It ends with
// the first error.
func (x *sample) readAll(s *Segment) error {
	var got []byte
	for off := s.BaseOffset(); off < s.NextOffset(); {
		r, err := s.ReadRange(off, 250, s.NextOffset(), true)
		if err != nil {
			return err
		}
		b := make([]byte, r.Len)
		err = readFull(r.File, b, r.Pos)
		r.Release()
		if err != nil {
			return err
		}
		got, off = append(got, b...), r.Next
	}
	if !bytes.Equal(got, x.all) {
		panic(fmt.Sprintf("wrong bytes were served: %d of %d", len(got), len(x.all)))
	}
	for i, end := range x.ends {
		ts := int64(1000 + 10*i)
		h, pos, found, err := s.FindTime(ts, 0)
		if err != nil {
			return err
		}
		if !found || pos+int64(h.Size()) != end {
			panic(fmt.Sprintf("time %d was found at %d, want the batch that ends at %d", ts, pos, end))
		}
		p, ok, err := s.LookupIndex(uint64(1 + i))
		if err != nil {
			return err
		}
		if !ok || p.Index > uint64(1+i) || p.Pos > end {
			panic(fmt.Sprintf("raft index %d was found at %+v", i+1, p))
		}
	}
	txns, err := s.Aborted()
	if err != nil {
		return err
	}
	if !slices.Equal(txns, x.txns) {
		panic(fmt.Sprintf("aborted %v", txns))
	}
	return s.Verify(func(int) error { return nil })
}

// last is the last offset.
func (x *sample) last() kafkaproto.Offset {
	h, err := batch.PeekHeader(x.all[x.ends[len(x.ends)-2]:])
	if err != nil {
		panic(err)
	}
	return h.LastOffset()
}

// readEach reads from every offset, the last first, each time as if it were the first reader, and
// checks what is served.
func (x *sample) readEach(s *Segment) (err error) {
	for off := x.last(); off >= 0; off-- {
		for _, maxBytes := range []int{1, 1 << 20} {
			s.hints.Store(&hints{})
			r, rerr := s.ReadRange(off, maxBytes, x.last()+1, true)
			if rerr != nil {
				err = rerr
				continue
			}
			b := make([]byte, r.Len)
			if rerr := readFull(r.File, b, r.Pos); rerr != nil {
				err = rerr
			} else if !bytes.Equal(b, x.all[r.Pos:][:r.Len]) {
				panic(fmt.Sprintf("wrong bytes were served for offset %d", off))
			} else if first, _ := batch.First(b); off < first.BaseOffset() || off > first.LastOffset() {
				panic(fmt.Sprintf("offset %d was looked for at %d", off, first.BaseOffset()))
			}
			r.Release()
		}
	}
	return err
}

// checkHeader knows, as the store does, what a batch's CRC does not cover: epochs from the journal,
// and that offsets are dense.
func (x *sample) checkHeader(h batch.Header, pos int64) error {
	want, err := batch.PeekHeader(x.all[pos:])
	if err != nil || h.LeaderEpoch != want.LeaderEpoch || h.BaseOffset != want.BaseOffset {
		return kafkaproto.Corruptf("epoch %d, base offset %d", h.LeaderEpoch, h.BaseOffset)
	}
	return nil
}

// open opens and recovers when needed. An error must be marked as corruption.
func (x *sample) open(sealed bool) (*Segment, error) {
	s, err := Open(x.fs, "/", 0, x.o, sealed)
	if err != nil || s.Ready() {
		return s, err
	}
	got, err := s.Recover(Recovery{From: int64(len(x.all)), BaseIndex: 1, CheckHeader: x.checkHeader})
	if err != nil {
		return nil, err
	}
	if got.TxnsTo < s.NextOffset() {
		err = s.SetAborted(x.txns)
	}
	return s, err
}

// damages gives each form of damage to a file: every bit flipped, every length, zeros, rubbish, and
// the file gone.
func damages(b []byte) map[string][]byte {
	out := map[string][]byte{
		"gone":   nil,
		"zeros":  make([]byte, len(b)),
		"longer": append(slices.Clone(b), make([]byte, 512)...),
		"twice":  append(slices.Clone(b), b...),
		"noise":  bytes.Repeat([]byte{0xa5, 0x5a, 3}, len(b)/3+1),
	}
	for bit := 0; bit < len(b)*8; bit += damageStride {
		c := slices.Clone(b)
		c[bit/8] ^= 1 << (bit % 8)
		out[fmt.Sprint("bit ", bit)] = c
	}
	for n := 0; n < len(b); n += damageStride {
		out[fmt.Sprint("length ", n)] = b[:n:n]
	}
	return out
}
