package group

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
)

// keptPayload is batches that clients have just sent, in the memory that their requests lie in.
type keptPayload struct {
	parts [][]byte
	in    []Memory
	size  int64

	// The usual single batch needs no further allocation.
	firstPart [1][]byte
	firstIn   [1]Memory
}

// keep gives the payload of entries out of memory, if all of it was proposed just now and stays; nil: it does not.
// What is too large for one message is better read piece by piece, and who is no voter may have to wait.
func (g *Group) keep(ents []raftdata.Entry, to uint64) *keptPayload {
	if len(g.proposed) == 0 || !slices.Contains(g.conf.Voters, to) {
		return nil
	}
	k := new(keptPayload)
	k.parts, k.in = k.firstPart[:0], k.firstIn[:0]
	for i := range ents {
		d, ok := describe(&ents[i])
		if !ok {
			continue
		}
		k.size += int64(d.Size)
		b := g.proposal(d.Base, d.term)
		if k.size > largestKept || b == nil || b.in == nil || !b.in.Keep() {
			k.Drop()
			return nil
		}
		k.parts, k.in = append(k.parts, b.Batch), append(k.in, b.in)
	}
	if k.size == 0 {
		return nil
	}
	return k
}

// ReadFromLog makes an append that has to wait take its batches from the log, and releases the memory that it has kept.
func (g *Group) ReadFromLog(m *transport.Message) {
	if kept, ok := m.Payload.(*keptPayload); ok {
		kept.Drop()
		m.Payload = payloadOf(g.log, m.Raft.Entries)
	}
}

// FromLog returns a copy of an append that takes its batches from the log. The original still has to be sent or dropped.
func (g *Group) FromLog(m *transport.Message) transport.Message {
	logged := transport.Message{Group: m.Group, Raft: m.Raft}
	if p := payloadOf(g.log, m.Raft.Entries); p != nil {
		logged.Payload = p
	}
	return logged
}

// largestKept is what a message may have to be sent as it is.
const largestKept = 1 << 20

// Size is the bytes of the batches.
func (k *keptPayload) Size() int64 { return k.size }

// Load gives the batches as they lie there.
func (k *keptPayload) Load() (parts [][]byte, release func(), err error) { return k.parts, k.Drop, nil }

// Drop lets the memory go.
func (k *keptPayload) Drop() {
	for _, m := range k.in {
		m.Release()
	}
	k.in = nil
}

// filePayload is the batches of a message's entries, which lie back to back in the log. They are read
// when the message is written to the peer's connection; until then it holds descriptors only.
type filePayload struct {
	log     *store.Log
	batches []described
	size    int64
}

type described struct {
	store.Descriptor
	term uint64
}

// describe returns false for an entry without a batch.
func describe(e *raftdata.Entry) (described, bool) {
	if e.Type != raftdata.EntryNormal || len(e.Data) == 0 {
		return described{}, false
	}
	d, err := store.ParseDescriptor(e.Data) // it fails for a log start
	return described{d, e.Term}, err == nil
}

// payloadOf gives the payload of entries, or nil when there is no batch among them.
func payloadOf(l *store.Log, ents []raftdata.Entry) *filePayload {
	var p *filePayload
	for i := range ents {
		d, ok := describe(&ents[i])
		if !ok {
			continue
		}
		if p == nil {
			p = &filePayload{log: l, batches: make([]described, 0, len(ents)-i)}
		}
		p.batches = append(p.batches, d)
		p.size += int64(d.Size)
	}
	return p
}

// Size is the bytes of the batches.
func (p *filePayload) Size() int64 { return p.size }

// Slice implements transport.Slicer.
func (p *filePayload) Slice(from, to int64) transport.Payload {
	first, at := 0, int64(0)
	for at < from {
		at += int64(p.batches[first].Size)
		first++
	}
	last := first
	for at < to {
		at += int64(p.batches[last].Size)
		last++
	}
	return &filePayload{log: p.log, batches: p.batches[first:last:last], size: to - from}
}

// Join implements transport.Joiner.
func (p *filePayload) Join(next transport.Payload) bool {
	more, ok := next.(*filePayload)
	if !ok || more.log != p.log {
		return false
	}
	p.batches = append(p.batches, more.batches...)
	p.size += more.size
	return true
}

// Load reads the batches. A truncation may have replaced them meanwhile: each must be the one that its
// entry describes.
func (p *filePayload) Load() (parts [][]byte, release func(), err error) {
	into := takeBuffer(p.size)
	if err := p.read(into); err != nil {
		buffers.Put(into)
		return nil, nil, err
	}
	return [][]byte{*into}, func() { buffers.Put(into) }, nil
}

// buffers are those that were written to a connection: a new one would have to be cleared first.
var buffers sync.Pool

// takeBuffer gives an empty buffer for size bytes.
func takeBuffer(size int64) *[]byte {
	if b, ok := buffers.Get().(*[]byte); ok && int64(cap(*b)) >= size {
		*b = (*b)[:0]
		return b
	}
	b := make([]byte, 0, max(size, leastBuffer))
	return &b
}

// leastBuffer is for most of the messages.
const leastBuffer = 64 << 10

// read appends the batches to a buffer with room for them.
func (p *filePayload) read(into *[]byte) error {
	buf := *into
	for i := 0; i < len(p.batches); {
		last := p.batches[len(p.batches)-1]
		r, err := p.log.ReadEntries(p.batches[i].Base, int(p.size)-len(buf), last.Next())
		if err != nil {
			return err
		}
		at := len(buf)
		if r.Len == 0 || int64(at+r.Len) > p.size {
			err = cmp.Or(r.Recheck(), p.gone(i))
			r.Release()
			return err
		}
		buf = buf[:at+r.Len]
		var n int
		if err = r.ReadBatches(buf[at:]); err != nil { // the follower would reject a corrupt batch at every retry
			err = fmt.Errorf("read entries of %s: %w", p.log.TP(), err)
		} else if n, err = p.check(buf[at:], i); err != nil {
			err = cmp.Or(r.Recheck(), err)
		}
		if r.Release(); err != nil {
			return err
		}
		i += n
	}
	*into = buf
	return nil
}

// check tells how many batches b holds: those of the entries from i on.
func (p *filePayload) check(b []byte, i int) (n int, err error) {
	for len(b) > 0 {
		if i+n == len(p.batches) {
			return 0, p.gone(i + n - 1)
		}
		d := &p.batches[i+n]
		got, err := batch.First(b)
		if err != nil || uint32(len(got)) != d.Size || got.BaseOffset() != d.Base ||
			got.LeaderEpoch() != kafkaproto.LeaderEpoch(d.term) {
			return 0, p.gone(i + n)
		}
		b = b[len(got):]
		n++
	}
	return n, nil
}

func (p *filePayload) gone(i int) error {
	return fmt.Errorf("the batch at offset %d of %s changed before it was sent",
		p.batches[min(i, len(p.batches)-1)].Base, p.log.TP())
}
