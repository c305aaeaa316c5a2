package transit

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

const (
	// closeEvery separates objects, unless one is full. Each is billed, so it bounds the cost of a slow topic.
	closeEvery = 250 * time.Millisecond
	// linger lets the partitions of one produce request share the first object after a pause.
	linger = 20 * time.Millisecond
	// objectBytes closes an object early. A larger one would take too much of the deadline.
	objectBytes = 8 << 20
	// pieceBytes is by how much an object may exceed that, unless a batch is larger.
	pieceBytes = 1 << 20
	// maxSections bounds the calls to one follower, and leaves most of a connection's 128 to other work.
	maxSections = 32
)

// reason classifies why appends went directly. It is a metric's label.
type reason string

const (
	uploadFailed   reason = "upload"
	downloadFailed reason = "download"
	timedOut       reason = "timeout"
	overloaded     reason = "overload"
	peerLost       reason = "peer" // the follower has stopped, or cannot be reached
)

var reasons = []reason{uploadFailed, downloadFailed, timedOut, overloaded, peerLost}

// object is one upload.
type object struct {
	number   uint64
	sections []*section
	size     int64 // what it holds of the outbox's memory
	closeAt  time.Duration
}

// section is the part of an object for one follower. Without messages it is a test.
type section struct {
	to      kafkaproto.NodeID
	bundle  transport.Bundle
	object  uint64
	after   uint64 // the object whose section the follower must deliver first, or 0
	records int64  // bytes of batches
	lost    bool
}

// link is the path to one follower's broker.
type link struct {
	breaker
	usage   usage
	pending []*section // neither delivered nor lost, in order
	calls   int        // sections that have not been finished, lost ones included
}

// loss names the groups whose appends to a broker count as lost.
type loss struct {
	to     kafkaproto.NodeID
	groups []kafkaproto.PartitionID
}

// outbox is the state of a leader's broker. It has no clock and does no I/O.
type outbox struct {
	limit, used int64 // memory

	links      map[kafkaproto.NodeID]*link
	filling    *object   // nil if there is none
	full       []*object // closed, and not yet taken
	objects    uint64    // so far
	lastClosed time.Duration

	viaBucket, direct int64 // bytes of batches
	fallbacks         map[reason]int64
}

func newOutbox(limit int64) *outbox {
	return &outbox{limit: limit, links: make(map[kafkaproto.NodeID]*link), fallbacks: make(map[reason]int64)}
}

func (o *outbox) link(to kafkaproto.NodeID) *link {
	l := o.links[to]
	if l == nil {
		l = new(link)
		o.links[to] = l
	}
	return l
}

func recordBytes(m *transport.Message) int64 {
	if m.Payload == nil {
		return 0
	}
	return m.Payload.Size()
}

// reject records an append that goes directly. An empty cause keeps that of the last failure.
func (o *outbox) reject(now time.Duration, to kafkaproto.NodeID, m *transport.Message, cause string) {
	u := &o.link(to).usage
	u.add(now, recordBytes(m), true)
	u.cause = cmp.Or(cause, u.cause)
	o.direct += recordBytes(m)
}

// offer takes an append, or rejects it. A rejection may begin a test, or lose the follower's pending sections.
func (o *outbox) offer(now time.Duration, to kafkaproto.NodeID, m *transport.Message) (taken bool, lost loss) {
	if l := o.link(to); !l.passes {
		if o.hasSlot(to) && l.beginTest(now) {
			o.section(now, to)
		}
		o.reject(now, to, m, "")
		return false, loss{}
	}

	pieces := transport.Split(*m, pieceBytes) // Raft puts hundreds of batches into one append.
	isLarge := func(piece transport.Message) bool { return recordBytes(&piece) > objectBytes }
	if recordBytes(m) > o.limit/4 || slices.ContainsFunc(pieces, isLarge) { // Each follower's copy is charged.
		o.reject(now, to, m, "the batches are too large for it")
		return false, loss{}
	}

	fits := o.used+recordBytes(m) <= o.limit
	for i := range pieces {
		if !fits || !o.hasSlot(to) {
			lost = o.fail(now, to, overloaded, "the store is too slow for the write rate, or the memory limit too low")
			for j := i; j < len(pieces); j++ { // fail has counted the earlier ones
				o.reject(now, to, &pieces[j], "")
			}
			return false, lost
		}
		o.add(now, o.section(now, to), &pieces[i])
	}
	return true, loss{}
}

func (o *outbox) hasSlot(to kafkaproto.NodeID) bool {
	return o.link(to).calls < maxSections || o.filling.sectionFor(to) != nil
}

// sectionFor returns the follower's section, unless that is lost. The object may be nil.
func (obj *object) sectionFor(to kafkaproto.NodeID) *section {
	if obj == nil {
		return nil
	}
	if i := slices.IndexFunc(obj.sections, func(s *section) bool { return s.to == to && !s.lost }); i >= 0 {
		return obj.sections[i]
	}
	return nil
}

// section returns the follower's section of the object that is being filled, and creates both if necessary.
func (o *outbox) section(now time.Duration, to kafkaproto.NodeID) *section {
	if s := o.filling.sectionFor(to); s != nil {
		return s
	}

	if o.filling == nil {
		closeAt := now + linger
		if o.objects > 0 {
			closeAt = max(closeAt, o.lastClosed+closeEvery)
		}
		o.objects++
		o.filling = &object{number: o.objects, closeAt: closeAt}
	}

	s, l := &section{to: to, object: o.filling.number}, o.link(to)
	if n := len(l.pending); n > 0 {
		s.after = l.pending[n-1].object
	}
	l.pending = append(l.pending, s)
	l.calls++
	o.filling.sections = append(o.filling.sections, s)
	return s
}

func (o *outbox) add(now time.Duration, s *section, m *transport.Message) {
	before := s.bundle.Size()
	s.records += recordBytes(m)
	s.bundle.Add(*m)

	added := s.bundle.Size() - before
	o.used += added
	o.filling.size += added
	if o.filling.size >= objectBytes {
		o.close(now)
	}
}

func (o *outbox) close(now time.Duration) {
	o.full = append(o.full, o.filling)
	o.filling, o.lastClosed = nil, now
}

// due returns the time until take has an object. It is false if there is none.
func (o *outbox) due(now time.Duration) (time.Duration, bool) {
	switch {
	case len(o.full) > 0:
		return 0, true
	case o.filling != nil:
		return max(o.filling.closeAt-now, 0), true
	}
	return 0, false
}

// take returns the objects to upload, without their lost sections. The caller must release each object, and finish each
// of its sections.
func (o *outbox) take(now time.Duration) []*object {
	if o.filling != nil && now >= o.filling.closeAt {
		o.close(now)
	}

	taken := o.full
	o.full = nil
	return slices.DeleteFunc(taken, func(obj *object) bool {
		obj.sections = slices.DeleteFunc(obj.sections, func(s *section) bool {
			if s.lost {
				o.link(s.to).calls--
			}
			return s.lost
		})
		if len(obj.sections) == 0 {
			o.release(obj)
		}
		return len(obj.sections) == 0
	})
}

// release returns the memory of an object whose upload has ended.
func (o *outbox) release(obj *object) { o.used -= obj.size }

// delivered finishes a section that its follower has received.
func (o *outbox) delivered(now time.Duration, s *section) {
	l := o.link(s.to)
	l.calls--
	if s.lost {
		return
	}

	l.pending = slices.DeleteFunc(l.pending, func(other *section) bool { return other == s })
	l.succeed()
	l.usage.add(now, s.records, false)
	o.viaBucket += s.records
}

// failed finishes a section that may not have arrived. A section that was already lost is no further failure.
func (o *outbox) failed(now time.Duration, s *section, why reason, cause string) loss {
	o.link(s.to).calls--
	if s.lost {
		return loss{}
	}
	return o.fail(now, s.to, why, cause)
}

// fail counts all pending sections of a follower as lost (T3).
func (o *outbox) fail(now time.Duration, to kafkaproto.NodeID, why reason, cause string) loss {
	l, lost := o.link(to), loss{to: to}
	for _, s := range l.pending {
		s.lost = true
		lost.groups = append(lost.groups, s.bundle.Groups()...)
		l.usage.add(now, s.records, true)
		o.direct += s.records
	}

	l.pending = nil
	l.fail(now)
	l.usage.cause = cause
	o.fallbacks[why]++
	return lost
}
