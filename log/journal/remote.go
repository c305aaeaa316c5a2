package journal

import (
	"fmt"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// Remote is the pointer to a log's objects that was committed at Index, and the offset below which this replica has
// deleted segments because of it or an earlier one. It is durable before the first of those segments is removed.
type Remote struct {
	Index      uint64
	LocalStart kafkaproto.Offset
	Pointer    bucket.Pointer
}

func (Remote) kind() Kind { return KindRemote }

// Remote body: index u64 | local start i64 | pointer.
func (r Remote) appendTo(b []byte) []byte {
	return r.Pointer.Append(appendU64s(b, r.Index, uint64(r.LocalStart)))
}

func (d *decoder) pointer() bucket.Pointer {
	p, err := bucket.ParsePointer(d.take(bucket.PointerSize))
	d.bad = d.bad || err != nil
	return p
}

func (g *GroupState) applyRemote(v Remote) error {
	if v.Index < g.Remote.Index || v.LocalStart < g.Remote.LocalStart {
		return fmt.Errorf("pointer and local start %+v cannot follow %+v", v, g.Remote)
	}
	g.Remote = v
	return nil
}

// RemoteAt returns the pointer and the log start that hold once the entries up to index are committed. A Tiered
// pointer raises the log start to its own start. Any other raises it to the local start, because the records before
// that exist nowhere any more.
func (g *GroupState) RemoteAt(index uint64) (r Remote, start kafkaproto.Offset) {
	return new(RemoteCursor).At(g, index)
}

// RemoteCursor computes RemoteAt for successive states of one group. While the index rises and the window stays, it
// reads each non-data entry once. The zero value is ready for use by many goroutines.
type RemoteCursor struct {
	mu sync.Mutex
	// The state from which the cursor began.
	window Window
	base   Remote
	// The number of entries read, and the index and term of the last. In Raft these identify the earlier entries too.
	read        int
	index, term uint64

	remote Remote
	start  kafkaproto.Offset
}

func (c *RemoteCursor) continues(g *GroupState, index uint64) bool {
	if c.read == 0 || c.read > len(g.Sides) || c.index > index {
		return false
	}
	last := &g.Sides[c.read-1]
	return last.Index == c.index && last.Term == c.term && g.Window == c.window && g.Remote == c.base
}

// At returns g.RemoteAt(index).
func (c *RemoteCursor) At(g *GroupState, index uint64) (r Remote, start kafkaproto.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()

	r, start = c.remote, c.start
	if !c.continues(g, index) {
		r, start = g.Remote, g.Window.LogStart
		c.window = g.Window
		c.base = g.Remote
		c.read = 0
	}

	for _, s := range g.Sides[c.read:] {
		if s.Index > index {
			break
		}
		c.read++
		c.index, c.term = s.Index, s.Term

		start = max(start, logStartOf(s))
		if s.Kind != SideRemote || s.Index <= r.Index {
			continue
		}
		r.Index = s.Index
		r.Pointer, _ = bucket.ParsePointer(s.Data) // Apply has checked it
		if r.Pointer.State == bucket.Tiered {
			start = max(start, r.Pointer.Start)
		} else {
			start = max(start, r.LocalStart)
		}
	}
	c.remote, c.start = r, start
	return r, start
}

// FirstLocal is the highest offset at which the first segment on this disk may begin.
func (g *GroupState) FirstLocal() kafkaproto.Offset { return max(g.LogStart(), g.Remote.LocalStart) }
