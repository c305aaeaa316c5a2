package share

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/share/internal/source"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/segment"
)

// slot is one partition of an exchange.
type slot struct {
	id     kafkaproto.PartitionID
	listed bool // it is in the response even without records or an error

	acks       []window.Ack
	ackErr     error
	fencedBy   *partition // the checkpoint for acks confirms the leadership of this partition
	deferredBy *partition

	partition *partition
	err       error
	acquisition
	confirmation *error // the outcome on which the acquisition depends (Q2)
}

// exchange is one ShareFetch or ShareAcknowledge request. The acknowledgements are stored while the fetch proceeds,
// and the response waits for both, except for deferred accepts.
type exchange struct {
	s *Service
	sessionKey
	request context.Context // of a fetch
	deny    func(kafkaproto.TopicID) error
	user    *usage.User
	respond func([]*slot)
	slots   map[kafkaproto.PartitionID]*slot
	pending atomic.Int32 // steps that the response waits for

	deferrals *deferrals // of the session; nil unless a ShareFetch continues or opens it
	mayDefer  bool

	demand   source.Demand
	minBytes int
	spares   bool // see SpareTag
	limit    memberLimit

	mu       sync.Mutex
	fetching []*slot // nil before the fetch starts and after it ends
	stopped  bool
	backoff  clock.Timer // set once object storage has failed
	timer    clock.Timer // set once the fetch waits
}

func (s *Service) newExchange(group, member *string, deny func(kafkaproto.TopicID) error) (*exchange, error) {
	const maxMemberID = 36
	switch err := s.o.Groups.ShareEnabled(); {
	case err != nil:
		return nil, err
	case group == nil || *group == "":
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "the group id is missing")
	case member == nil || *member == "" || len(*member) > maxMemberID:
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "the member id must have 1 to %d characters", maxMemberID)
	case deny == nil:
		deny = func(kafkaproto.TopicID) error { return nil }
	}
	x := &exchange{s: s, sessionKey: sessionKey{*group, *member}, deny: deny, slots: make(map[kafkaproto.PartitionID]*slot)}
	x.pending.Store(1)
	return x, nil
}

func (x *exchange) slot(id kafkaproto.PartitionID) *slot {
	if x.slots[id] == nil {
		x.slots[id] = &slot{id: id}
	}
	return x.slots[id]
}

func (x *exchange) sortedSlots(keep func(*slot) bool) (all []*slot) {
	for _, sl := range x.slots {
		if keep(sl) {
			all = append(all, sl)
		}
	}
	slices.SortFunc(all, func(a, b *slot) int { return state.CompareIDs(a.id, b.id) })
	return all
}

// ReasonTag is a tagged field of an acknowledgement batch for one record: a text for its dead letter (FORMAT.md).
const ReasonTag uint32 = 0x5263

// MaxReason is the number of bytes that the broker keeps of ReasonTag.
const MaxReason = 400

func (sl *slot) addAck(first, last int64, types []int8, tags *kmsg.Tags) {
	a := window.Ack{Range: window.Range{First: kafkaproto.Offset(first), Last: kafkaproto.Offset(last)}, Types: types}
	tags.Each(func(tag uint32, value []byte) {
		if tag == ReasonTag {
			a.Reason = strings.ToValidUTF8(string(value[:min(len(value), MaxReason)]), "?")
		}
	})
	sl.acks, sl.listed = append(sl.acks, a), true
}

// begin advances the session and applies the acknowledgements. Unless it fails, the caller calls finishStep once.
func (x *exchange) begin(r sessionRequest, mayRenew bool) (sessionStep, error) {
	r.sessionKey, r.now = x.sessionKey, x.s.now().Steady
	r.exists = func(id kafkaproto.PartitionID) bool {
		_, _, err := x.s.logOf(id)
		return err == nil
	}
	step, err := x.s.sessions.step(r, x.s.o.Config.Broker().Share.MaxSessions)
	if err != nil {
		return step, err
	}
	if step.superseded != nil {
		step.superseded.stop()
	}
	x.deferrals = step.deferrals
	for _, sl := range x.sortedSlots(func(sl *slot) bool { return sl.listed }) {
		x.pending.Add(1)
		x.acknowledge(sl, r.epoch, mayRenew, func(err error) {
			sl.ackErr = err
			x.finishStep()
		})
	}
	if r.epoch == closeEpoch || step.reconnected {
		x.s.release(x.sessionKey, nil)
	}
	return step, nil
}

func (x *exchange) acknowledge(sl *slot, epoch int32, mayRenew bool, done func(error)) {
	if err := x.checkAcks(sl, mayRenew); err != nil || len(sl.acks) == 0 {
		done(err)
		return
	}
	p := x.s.partitions.get(state.Key{Group: x.group, ID: sl.id})
	if p == nil {
		done(errNotAcquired)
	} else if x.mayDefer && x.deferrals != nil && p.mayDefer(sl.acks) {
		committed := x.deferrals.add(epoch, sl.id.Partition)
		_, err := p.acknowledge(x.member, sl.acks, true, committed)
		if sl.deferredBy = p; err != nil {
			committed(err)
		}
		done(err)
	} else if fences, err := p.acknowledge(x.member, sl.acks, false, done); err != nil {
		done(err)
	} else if fences {
		sl.fencedBy = p
	}
}

func (x *exchange) checkAcks(sl *slot, mayRenew bool) error {
	if err := x.deny(sl.id.Topic); err != nil {
		return err
	}
	if _, _, err := x.s.ledLog(sl.id); err != nil {
		return err
	}
	if err := window.Validate(sl.acks, mayRenew); err != nil {
		return err
	}
	renews := func(a window.Ack) bool { return slices.Contains(a.Types, window.Renew) }
	if mayRenew && !x.s.settings(x.group).RenewEnabled && slices.ContainsFunc(sl.acks, renews) {
		return kafkaproto.Faultf(kerr.InvalidRecordState, "the group has share.renew.acknowledge.enable=false")
	}
	return nil
}

// fetch acquires records from the slots, in order, and waits for some if necessary.
func (x *exchange) fetch(slots []*slot, wait time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.stopped || len(slots) == 0 {
		return
	}
	x.fetching = slots
	complete := x.poll(wait <= 0)
	for _, sl := range slots {
		if sl.deferredBy != nil && x.demand.Records > 0 { // without a backlog, no further accepts would share the checkpoint
			sl.deferredBy.storeLocks(func(error) {})
		}
	}
	if complete {
		x.endFetch()
		return
	}
	for _, sl := range slots {
		if sl.partition != nil {
			wait = sl.partition.patience(x.member, wait, x.limit.reached)
		}
	}
	x.pending.Add(1)
	x.timer = x.s.tasks.After(wait, func() { x.attempt(true) })
}

// attempt retries a waiting fetch. A final attempt ends it even without records.
func (x *exchange) attempt(final bool) { x.endWait(func() bool { return x.poll(final) }) }

// stop ends the fetch without acquiring anything more.
func (x *exchange) stop() {
	x.mu.Lock()
	x.stopped = true
	x.mu.Unlock()
	x.endWait(func() bool { return true })
}

func (x *exchange) endWait(ready func() bool) {
	x.mu.Lock()
	ends := x.fetching != nil && ready()
	if ends {
		x.timer.Stop()
		x.endFetch()
	}
	x.mu.Unlock()
	if ends {
		x.finishStep()
	}
}

// poll reports whether the fetch is complete.
func (x *exchange) poll(final bool) bool {
	if x.limitDemand(); x.minBytes > 1 && !final {
		bytes := 0
		for _, sl := range x.fetching {
			if x.acquire(sl, nil); sl.err != nil {
				return x.poll(true)
			}
			bytes += sl.partition.pendingBytes(x.minBytes)
		}
		if bytes < x.minBytes {
			return false
		}
	}
	for _, sl := range x.fetching {
		if x.demand.Records > 0 {
			x.acquire(sl, &x.demand)
		} else if sl.listed || x.limit.reached { // a partition that is new to the session fixes its start offset now
			x.acquire(sl, nil)
		}
		final = final || sl.err != nil && !x.backsOff(sl.err) || sl.offsets != nil
	}
	return final
}

func (x *exchange) acquire(sl *slot, d *source.Demand) {
	for sl.err = x.deny(sl.id.Topic); sl.err == nil; sl.partition, sl.err = nil, nil {
		if sl.partition == nil {
			if sl.partition, sl.err = x.s.openBy(x.user, state.Key{Group: x.group, ID: sl.id}, true); sl.err != nil {
				return
			}
		}
		if sl.acquisition, sl.err = sl.partition.acquire(x, d); !errors.Is(sl.err, errReopen) {
			return
		}
	}
}

// endFetch leaves the queues and starts to confirm the acquisitions.
func (x *exchange) endFetch() {
	for _, sl := range x.fetching {
		switch p := sl.partition; {
		case p == nil:
		case sl.offsets == nil:
			p.leave(x)
		case p.rules.KeyOrder:
			p.storeLocks(x.awaitConfirmation(sl))
		case sl.fencedBy == p && x.timer == nil:
			sl.confirmation = &sl.ackErr
		case p.log.Alone():
			sl.confirmation = new(error)
		default:
			p.confirm(x.awaitConfirmation(sl))
		}
	}
	if x.fetching = nil; x.backoff != nil {
		x.backoff.Stop()
	}
}

// awaitConfirmation adds a step, which the returned function finishes.
func (x *exchange) awaitConfirmation(sl *slot) func(error) {
	sl.confirmation = new(error)
	x.pending.Add(1)
	return func(err error) {
		*sl.confirmation = err
		x.finishStep()
	}
}

// finishStep responds if nothing else is pending. The last caller must hold no lock.
func (x *exchange) finishStep() {
	if x.pending.Add(-1) > 0 {
		return
	}
	slots := x.sortedSlots(func(sl *slot) bool { return sl.listed || sl.err != nil || sl.offsets != nil })
	for _, sl := range slots {
		if sl.offsets != nil && !sl.partition.commit(sl.lease, *sl.confirmation == nil) {
			sl.offsets = nil
			sl.records.Release()
		}
	}
	respond := x.respond
	x.slots, x.respond, x.deny, x.request, x.user = nil, nil, nil, nil, nil // the session keeps x
	respond(slots)
}

// backsOff reports whether the fetch waits before it returns an error, because clients would repeat it at once. The
// caller holds mu.
func (x *exchange) backsOff(err error) bool {
	failed := errors.Is(err, segment.ErrUnavailable)
	if failed && x.backoff == nil {
		x.backoff = x.s.tasks.After(segment.UnavailableBackoff, func() { x.attempt(true) })
	}
	return failed
}
