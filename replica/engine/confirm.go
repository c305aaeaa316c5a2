package engine

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/replica/group"
)

// Confirm calls fn once it is sure that this broker leads the partition in the given term, after the
// call of Confirm: with nil, or with an error when it does not. Nothing is written; a majority is asked,
// once for all who ask together. A follower, or a leader that is not Ready, is refused.
func (p *Partition) Confirm(epoch kafkaproto.LeaderEpoch, fn func(error)) {
	r := p.rep.Load()
	if r == nil {
		if gone := p.gone.Load(); gone != nil {
			fn(*gone)
			return
		}
		if p.shared.Load() { // others lead, and this replica cannot be used
			fn(errOffline(p.tp, p.log.Offline()))
			return
		}
		fn(nil) // alone
		return
	}
	r.submit(question{epoch: epoch, fn: fn})
}

// submit queues a question. It gets a response also from a group that has ended.
func (r *replicated) submit(q question) {
	r.in.Lock()
	r.in.questions = append(r.in.questions, q)
	r.in.Unlock()
	if r.p.gone.Load() != nil {
		r.run() // there may be no workers any more
		return
	}
	r.e.enqueue(r)
}

// question is whether this replica leads.
type question struct {
	epoch kafkaproto.LeaderEpoch
	fn    func(error)
	id    uint64 // of the round in which the others were asked
	// pointer, if set, is proposed instead, and id is the index that commits it.
	pointer *bucket.Pointer
}

// ask puts the questions that came in to the others. The caller holds mu.
func (r *replicated) ask(after *after) {
	role, asked := r.g.Role(), false
	for _, q := range r.takeQuestions() {
		if !role.Ready || role.Term != uint64(q.epoch) {
			r.refuse(q, after)
			continue
		}
		if q.pointer != nil {
			r.proposeRemote(q, after)
			continue
		}
		if !asked {
			asked = true
			r.askedID++
			r.g.ReadIndex(binary.BigEndian.AppendUint64(nil, r.askedID))
		}
		q.id = r.askedID
		r.asked = append(r.asked, q)
	}
}

// takeQuestions gives those of this round, once.
func (r *replicated) takeQuestions() []question {
	questions := r.spare.questions
	r.spare.questions = nil
	return questions
}

// answer hands on what a flush came to. Who leads no more gets no answers: all are refused.
func (r *replicated) answer(out *group.Output, after *after) {
	r.settleRemote(after)
	for _, ctx := range out.Reads {
		if len(ctx) != 8 {
			continue
		}
		id, n := binary.BigEndian.Uint64(ctx), 0
		for n < len(r.asked) && r.asked[n].id <= id { // a later answer serves earlier questions
			fn := r.asked[n].fn
			after.add(func() { fn(nil) })
			n++
		}
		r.asked = slices.Delete(r.asked, 0, n)
	}
	if out.RoleChanged && !out.Role.Ready {
		r.refuseAsked(after)
	}
	if out.Conf != nil {
		r.askAgain(after)
	}
}

// askAgain repeats the open requests after a configuration change. Raft counts a ReadIndex request's quorum only when a
// heartbeat response arrives. If the leader is now a quorum on its own, that may never happen.
func (r *replicated) askAgain(after *after) {
	for _, q := range r.asked {
		after.add(func() { r.submit(q) })
	}
	r.asked = nil
}

// refuseAsked refuses all who ask: this replica does not lead, or is out of use.
func (r *replicated) refuseAsked(after *after) {
	for _, q := range append(r.asked, r.takeQuestions()...) {
		r.refuse(q, after)
	}
	r.asked = nil
	r.refuseRemote(after)
}

func (r *replicated) refuse(q question, after *after) {
	after.add(func() {
		q.fn(kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s in epoch %d", r.p.tp, q.epoch))
	})
}
