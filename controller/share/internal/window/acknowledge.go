package window

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// The acknowledgement types of the protocol.
const (
	Gap int8 = iota
	Accept
	Release
	Reject
	Renew
)

// Ack is an acknowledgement batch. It has one type for all offsets, or one for each.
type Ack struct {
	Range
	Types  []int8
	Reason string // why the member failed; empty if it does not say
}

// Validate checks the form of a partition's acknowledgements.
func Validate(acks []Ack, mayRenew bool) error {
	previous := kafkaproto.Offset(-1)
	for _, a := range acks {
		switch {
		case a.First > a.Last || a.First <= previous:
			return kafkaproto.Faultf(kerr.InvalidRequest,
				"acknowledged offsets %d to %d are negative, reversed or not after the previous batch", a.First, a.Last)
		case len(a.Types) != 1 && len(a.Types) != a.Len():
			return kafkaproto.Faultf(kerr.InvalidRequest,
				"offsets %d to %d have %d acknowledgement types; expected one, or one per offset", a.First, a.Last, len(a.Types))
		}
		for _, t := range a.Types {
			if t < Gap || t > Renew || t == Renew && !mayRenew {
				return kafkaproto.Faultf(kerr.InvalidRequest, "acknowledgement type %d is not valid in this request", t)
			}
		}
		previous = a.Last
	}
	return nil
}

// byType yields the longest ranges that have one type.
func (a Ack) byType() iter.Seq2[Range, int8] {
	return func(yield func(Range, int8) bool) {
		first := a.First
		for i := 1; i < len(a.Types); i++ {
			if a.Types[i] != a.Types[i-1] {
				next := a.First + kafkaproto.Offset(i)
				if !yield(Range{first, next - 1}, a.Types[i-1]) {
					return
				}
				first = next
			}
		}
		yield(Range{first, a.Last}, a.Types[len(a.Types)-1])
	}
}

// Acknowledge applies all of a member's acknowledgements, or none. They must have passed Validate. As in Kafka,
// offsets below the start offset are ignored.
func (w *Window) Acknowledge(now coord.Now, member string, acks []Ack) error {
	tracked := Range{w.Start(), lastOffset}
	for _, a := range acks {
		if err := w.checkOwner(member, a.clip(tracked)); err != nil {
			return err
		}
	}
	renewed := w.leases.add(member, now, w.Policy.LockDuration)
	for _, a := range acks {
		queued := len(w.dead.queue)
		for within, kind := range a.byType() {
			w.runs.update(within, func(r run) run {
				w.leases.find(LeaseID(r.value)).held -= r.Len()
				switch kind {
				case Renew:
					return w.lock(renewed, r)
				case Release:
					return w.release(r, w.retryAt(now.Wall, r.deliveries))
				case Reject:
					return w.settle(r, rejected)
				default:
					return w.settle(r, finished)
				}
			})
		}
		w.explain(a, queued)
	}
	w.leases.prune()
	return nil
}

func (w *Window) checkOwner(member string, acked Range) error {
	next := acked.First
	for r := range w.runs.all(acked) {
		if r.First != next || r.status != acquired || w.leases.find(LeaseID(r.value)).member != member {
			break
		}
		next = r.Last + 1
	}
	switch {
	case next > acked.Last:
		return nil
	case acked.Last >= w.end && w.runs.size > 0:
		return kafkaproto.Faultf(kerr.InvalidRequest, "offset %d has not been delivered", acked.Last)
	default:
		return kafkaproto.Faultf(kerr.InvalidRecordState,
			"offset %d is not acquired by this member: it was already acknowledged, or its lock was lost", next)
	}
}

// retryAt returns the end of the backoff after a failed delivery. The extra millisecond covers the truncated clock.
func (w *Window) retryAt(wall int64, deliveries int16) int64 {
	wait := min(w.Policy.Backoff, maxValue)
	if wait == 0 {
		return 0
	}
	for range deliveries - 1 {
		wait = min(2*wait, w.Policy.MaxBackoff, maxValue)
	}
	return min(wall+wait+1, maxValue)
}

// LimitWaits shortens the backoffs and inherited locks that end more than slack later than the policy allows, because
// the clock that set them was ahead. They last as long as if they began now. It leaves the times from delay headers alone.
func (w *Window) LimitWaits(wall, slack int64) {
	latest := min(wall+min(max(w.Policy.LockDuration, w.Policy.Backoff, w.Policy.MaxBackoff), maxValue), maxValue)
	w.runs.update(Range{0, w.end - 1}, func(r run) run {
		if (r.status == available || r.status == blocked) && r.value > latest+slack && (r.deliveries > 0 || r.First >= w.scanned) {
			r.value = min(wall+w.Policy.LockDuration, latest)
			if r.deliveries == 0 {
				w.holds.add(r.value)
			} else {
				r.value = max(r.value, w.retryAt(wall, r.deliveries))
			}
			w.unsaved.touch(r.Range)
		}
		return r
	})
}

func (w *Window) release(r run, due int64) run {
	if r.deliveries >= w.Policy.DeliveryLimit {
		return w.settle(r, exhausted)
	}
	w.unsaved.touch(r.Range)
	r.status, r.value = available, due
	return r
}

// settle ends the delivery of an acquired run.
func (w *Window) settle(r run, outcome status) run {
	w.unsaved.touch(r.Range)
	w.keys.settle(r.Range)
	r.status, r.value = finished, 0
	if outcome != finished && (w.Policy.DeadLetters || w.Policy.HoldDead) {
		r.status = outcome
		w.dead.add(r)
	}
	return r
}
