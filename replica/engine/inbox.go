package engine

import (
	"sync"

	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/group"
	"github.com/sluicelog/sluice/replica/transport"
)

// inbox is what one round takes.
type inbox struct {
	msgs      []transport.Message
	proposals []*proposal
	calls     []func(*group.Group)
	questions []question
	synced    store.Ticket
	tick      bool

	quietCalls int // how many of the calls are no event for quiescence
}

// outbox holds the messages of a usual round. All groups share a few, which therefore stay in the processor's cache.
type outbox [4]group.Outgoing

var outboxes = sync.Pool{New: func() any { return new(outbox) }}

func (o *outbox) release() {
	for i := 0; i < len(o) && o[i].To != 0; i++ {
		o[i] = group.Outgoing{}
	}
	outboxes.Put(o)
}

// messageBuffer holds the received messages of a usual round. A group borrows one from its first message to the round's end.
type messageBuffer [8]transport.Message

var messageBuffers = sync.Pool{New: func() any { return new(messageBuffer) }}

func (in *inbox) releaseMessages() {
	for i := range in.msgs {
		in.msgs[i].Release()
	}
	clear(in.msgs)

	if n := len(messageBuffer{}); cap(in.msgs) == n {
		messageBuffers.Put((*messageBuffer)(in.msgs[:n]))
	}
	in.msgs = nil
}

// wake has the engine run the group when something waits in its inbox.
func (r *replicated) wake() {
	r.in.Lock()
	waits := len(r.in.msgs)+len(r.in.proposals)+len(r.in.calls)+len(r.in.questions) > 0 || r.in.tick || r.in.synced > 0
	r.in.Unlock()
	if waits {
		r.e.enqueue(r)
	}
}

// do has f called with the group, soon.
func (r *replicated) do(f func(*group.Group)) {
	r.in.Lock()
	r.in.calls = append(r.in.calls, f)
	r.in.Unlock()
	r.e.enqueue(r)
}

// doQuietly is like do, for an f that leaves the group no work. It gives the group no ticks.
func (r *replicated) doQuietly(f func(*group.Group)) {
	r.in.Lock()
	r.in.calls = append(r.in.calls, f)
	r.in.quietCalls++
	r.in.Unlock()
	r.e.enqueue(r)
}

// put puts a message into the inbox; the caller sees to it that the group runs.
func (r *replicated) put(m transport.Message) {
	r.in.Lock()
	if r.in.msgs == nil {
		r.in.msgs = messageBuffers.Get().(*messageBuffer)[:0]
	}
	r.in.msgs = append(r.in.msgs, m)
	r.in.Unlock()
}

// tick delivers a tick, and returns the number of earlier ones that the group has missed in a row.
func (r *replicated) tick() (missed int) {
	r.in.Lock()
	if r.in.tick {
		missed = r.in.missed + 1
	}
	r.in.tick, r.in.missed = true, missed
	r.in.Unlock()
	r.e.enqueue(r)
	return missed
}

// take empties the inbox into spare.
func (r *replicated) take() bool {
	r.in.Lock()
	defer r.in.Unlock()
	in := &r.in
	if len(in.msgs)+len(in.proposals)+len(in.calls)+len(in.questions) == 0 && !in.tick && in.synced == 0 {
		return false
	}
	r.syncCanWait.Store(false)
	s := &r.spare
	s.msgs, in.msgs = in.msgs, nil
	s.proposals, in.proposals = in.proposals, s.proposals[:0]
	s.calls, in.calls = in.calls, s.calls[:0]
	s.quietCalls, in.quietCalls = in.quietCalls, 0
	s.questions, in.questions = in.questions, s.questions[:0]
	s.synced, in.synced = in.synced, 0
	s.tick, in.tick = in.tick, false
	return true
}
