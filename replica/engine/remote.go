package engine

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

// CommitRemote commits a pointer to the partition's objects, if this replica still leads in the term and
// store.Log.CheckRemote accepts it. It calls done once, with no lock held; done must not block. After nil, Log.Remote
// returns the pointer. After NOT_LEADER_OR_FOLLOWER a later leader may still commit it. With a single replica the
// call waits for the disk. A partition takes one pointer at a time.
//
// A pointer that ends tiering moves each replica's log start to its local start.
func (p *Partition) CommitRemote(term uint64, ptr bucket.Pointer, done func(error)) {
	p.form.RLock()
	r := p.rep.Load()
	err := p.Offline()
	if r == nil && err == nil {
		err = p.log.CommitRemote(term, ptr)
	}
	p.form.RUnlock()
	switch {
	case errors.Is(err, store.ErrDeposed):
		done(kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s in epoch %d", p.tp, term))
	case r == nil || err != nil:
		done(err)
	default:
		r.submit(question{epoch: kafkaproto.LeaderEpoch(term), fn: done, pointer: &ptr})
	}
}

// proposeRemote proposes the pointer of a question that a ready leader has accepted. The caller holds mu.
func (r *replicated) proposeRemote(q question, after *after) {
	err := errors.New("another pointer is waiting for its commit")
	if r.pointer == nil {
		err = r.g.ProposeRemote(*q.pointer)
	}
	if err != nil {
		after.add(func() { q.fn(err) })
		return
	}
	r.pointer = &q
	r.quiescence.prolong()
}

// settleRemote completes the proposed pointer once it is applied. It runs after each flush.
func (r *replicated) settleRemote(after *after) {
	q := r.pointer
	if q == nil {
		return
	}
	if role := r.g.Role(); !role.Leading || role.Term != uint64(q.epoch) {
		r.refuseRemote(after)
		return
	}
	if q.id == 0 {
		q.id = r.g.Tail() // its entry, or a later one of the same flush
	}
	if r.g.Applied() >= q.id {
		r.pointer = nil
		after.add(func() { q.fn(nil) })
	}
}

func (r *replicated) refuseRemote(after *after) {
	if q := r.pointer; q != nil {
		r.pointer = nil
		r.refuse(*q, after)
	}
}
