package engine

import (
	"context"
	"math"
	"slices"

	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/group"
)

const (
	// filesFrom is from how many bytes on a new replica is given files: to read and write entry by entry
	// costs both sides a multiple of the processor time.
	filesFrom = 16 << 20
	// filesTicks is for how long a leader tries to have it so. Entries bring everything, too.
	filesTicks = 100
)

// widening is how raft's window is brought behind what new replicas are to be given as files.
type widening struct {
	until int  // the tick at which it is given up; 0: it has not begun
	busy  bool // the log is at it
	done  bool
}

// filesFirst tells whether replicas can be added: what they are to get as files lies below raft's window. The
// log sees to it beside the group, since that takes the disk, and this is asked again at each tick. The
// caller holds mu and leads.
func (r *replicated) filesFirst() bool {
	o := &r.widening
	if o.until == 0 {
		o.until = r.ticks + filesTicks
	}
	if r.managed || o.done || r.ticks > o.until {
		return true
	}
	if o.busy {
		return false
	}
	have, anyStays := r.trimBound()
	if !anyStays {
		return true
	}
	o.busy = true
	r.e.spawn(func(context.Context) {
		done, err := r.p.log.TrimWindow(have, filesFrom)
		if err != nil && !vfs.IsNoSpace(err) { // The store reports a full disk once, and entries work too.
			r.e.log.Warn("failed to trim the retained Raft log; new replicas receive entries instead of a snapshot", "partition", r.p.tp.String(), "error", err)
		}
		r.do(func(*group.Group) { o.busy, o.done = false, done || err != nil })
	})
	return o.done
}

// trimBound returns the index up to which the Raft log can be trimmed, and whether any voter stays. It keeps the entries
// that a staying voter lacks, and those that a leaving voter in the ISR lacks: that voter counts for the quorum until the
// reassignment ends, and would not while it received a snapshot. The caller holds mu and leads.
func (r *replicated) trimBound() (index uint64, anyStays bool) {
	index = math.MaxUint64
	inSync := r.lead.Load().InSync
	r.g.Progress(func(id uint64, p group.Progress) {
		stays := !p.Learner && slices.ContainsFunc(r.target, func(m Replica) bool { return m.ID == id })
		node, known := r.nodes[id]
		if stays || !p.Learner && known && slices.Contains(inSync, node) && !r.e.isDead(node) {
			index = min(index, p.Match, p.Commit)
		}
		anyStays = anyStays || stays
	})
	return index, anyStays
}
