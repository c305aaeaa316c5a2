package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/replica/engine"
)

// Client writes to one partition as an idempotent producer does: batches in sequence, at most five on
// their way, each repeated until it is acknowledged.
type Client struct {
	w     *World
	p     *Part
	pid   kafkaproto.ProducerID  // 0: it writes nothing, the partition is the coordinators'
	next  int32                  // sequence of the next new batch
	epoch kafkaproto.LeaderEpoch // the highest of the leaders written to: clients do not go back
	open  []*write
	more  int // new writes to be sent although all is healed

	// These differ from pid and 0 only in the worlds of short_lived.go, where pid and next still name the values.
	producer kafkaproto.ProducerID
	first    int32 // the write that the producer sends as sequence 0
}

// write is one batch on its way.
type write struct {
	sequence int32
	value    string
	broker   *Broker // where it was sent last; nil: to be sent
	boot     int
	since    int // steps since
	attempt  int // responses to earlier attempts are ignored
	done     bool
}

func newClient(w *World, p *Part, pid kafkaproto.ProducerID) *Client {
	return &Client{w: w, p: p, pid: pid, producer: pid}
}

// leader is a broker that says it leads, in no earlier epoch than the leader before. One that was deposed may
// be among them: what it does not take from a client that has been elsewhere tells nothing.
func (c *Client) leader() *Broker {
	var found []*Broker
	for _, b := range c.w.brokers {
		if !b.serving() {
			continue
		}
		if p := b.engine.Get(c.p.tp.Topic, 0); p != nil && p.LeaderEpoch() >= c.epoch {
			found = append(found, b)
		}
	}
	if len(found) == 0 {
		return nil
	}
	at := found[c.w.rng.IntN(len(found))]
	c.epoch = at.engine.ByID(c.p.id).LeaderEpoch()
	return at
}

// stranger has somebody else write a record once, to any broker that says it leads, and ask some time later what
// has become of it: the goroutine that serves a request may stand still between its append and its wait. Without
// strangers a new leader would put the same values at the same offsets, and nobody could tell that a tail
// was replaced.
func (w *World) stranger(p *Part) {
	for _, i := range w.rng.Perm(len(w.brokers)) {
		b := w.brokers[i]
		if !b.serving() {
			continue
		}
		ep := b.engine.Get(p.tp.Topic, 0)
		if ep == nil {
			continue
		}
		value := w.newValue(p)
		bb := w.oneRecord(p, batch.BuilderOptions{}, value)
		a, err := ep.Append(bb, engine.AppendOptions{NowMs: b.clock.Now().UnixMilli(), All: w.rng.IntN(2) == 0})
		if err != nil {
			return
		}
		boot := b.boot
		lives := func() bool { return b.up && b.boot == boot && b.crashed == nil }
		w.clock.AfterFunc(time.Duration(w.rng.IntN(3000))*time.Millisecond, func() {
			if !lives() {
				return
			}
			ep.WhenAppended(a, func(err error) {
				if err == nil && lives() {
					w.check.acked(p, a.BaseOffset, value)
				}
			})
		})
		return
	}
}

// newValue returns the value of a record that is written once.
func (w *World) newValue(p *Part) string {
	if p.compacted && w.chance(300) {
		return tombstone
	}
	w.strangers++
	return fmt.Sprint(ofStranger, w.strangers)
}

// ofStranger begins the values that belong to no client.
const ofStranger = "0:"

// step sends a new batch or repeats old ones.
func (c *Client) step() {
	if c.pid == 0 {
		return
	}
	for len(c.open) > 0 && c.open[0].done {
		c.open = c.open[1:]
	}
	// What was sent last is sent again in order, from the first that got no answer in time.
	for i, x := range c.open {
		if x.done {
			continue
		}
		x.since++
		if gone := x.broker != nil && (!x.broker.up || x.broker.boot != x.boot); x.broker == nil || gone || x.since > 200 {
			for _, later := range c.open[i:] {
				if !later.done {
					later.broker = nil
				}
			}
			break
		}
	}
	at := c.leader()
	if at == nil {
		return
	}
	// A leader that may have forgotten the producer takes any sequence as its first: what has no answer from
	// another broker goes there before what is new.
	overtakes := c.awaitsFirst() && c.isProtected(at)
	if !overtakes && slices.ContainsFunc(c.open, func(x *write) bool { return !x.done && x.broker != nil && x.broker != at }) {
		for _, x := range c.open {
			x.broker = nil
		}
	}
	// At such a leader the first batch goes alone: if it rejects that, it would accept the second as the producer's first.
	mayFollow := func(sequence int32) bool { return sequence == c.first || overtakes || !c.awaitsFirst() }
	for _, x := range c.open {
		if x.broker == nil && !x.done && !(mayFollow(x.sequence) && c.send(at, x)) {
			return
		}
	}
	if c.hasFinished() {
		c.restart(at)
	} else if len(c.open) < 5 && mayFollow(c.next) && (!c.w.healing || c.next == 0 || c.more > 0) {
		c.more = max(0, c.more-1)
		x := &write{sequence: c.next, value: fmt.Sprintf("%d:%d", c.pid, c.next)}
		c.next++
		c.open = append(c.open, x)
		c.send(at, x)
	}
}

// send produces a batch with acks=all. It returns false if the broker rejects it at once.
func (c *Client) send(b *Broker, x *write) bool {
	ep := b.engine.Get(c.p.tp.Topic, 0)
	if ep == nil {
		return false
	}
	x.attempt++
	x.broker, x.boot, x.since = b, b.boot, 0
	attempt, minInSync, end, inOrder := x.attempt, b.minInSync(c.p), ep.LogEnd(), !c.lower(x)
	records := c.w.oneRecord(c.p, batch.BuilderOptions{Producer: &batch.Producer{ID: c.producer, BaseSequence: x.sequence - c.first}}, x.value)
	if c.awaitsFirst() && x.sequence != c.first {
		c.w.Stats.Overtakers++
	}
	b.produce(c.p, records, produceOptions{acks: -1, old: c.w.hasShortLived()}, func(at kafkaproto.Offset, err error) {
		if err == nil { // this holds even if the client has retried elsewhere
			c.w.check.acked(c.p, at, x.value)
			c.w.check.spread(b, c.p, at, x.value, min(minInSync, b.minInSync(c.p)))
		}
		switch {
		case x.done || x.attempt != attempt:
		case err == nil:
			x.done = true
			c.w.Stats.Acked++
			fmt.Fprint(c.w.digest, x.value, at)
		case retriable(err) || errors.Is(err, kerr.OutOfOrderSequenceNumber) && !inOrder:
			x.broker = nil
		default:
			c.w.fail("acknowledged", "%s sequence %d to %d: %v\n%s", c.p.tp, x.sequence, b.node, err, c.w.state())
		}
	})
	if ep.LogEnd() > end {
		c.w.check.accepted(b, ep, c.p)
	}
	return x.broker != nil
}

// retriable reports whether a Kafka client would repeat the request.
func retriable(err error) bool {
	return errors.Is(err, errDisconnected) || kerr.IsRetriable(kerr.ErrorForCode(kafkaproto.Code(err)))
}

// lower tells whether a batch before x has no answer.
func (c *Client) lower(x *write) bool {
	for _, y := range c.open {
		if y == x {
			return false
		}
		if !y.done {
			return true
		}
	}
	return false
}

// oneRecord builds a batch with a single record.
func (w *World) oneRecord(p *Part, o batch.BuilderOptions, value string) batch.Batch {
	builder := batch.NewBuilder(o)
	rec := batch.Record{Timestamp: 1_700_000_000_000, Value: []byte(value)}
	if p.compacted {
		w.keyed(&rec)
	} else if w.queue != nil {
		w.queue.decorate(&rec)
	}
	builder.Add(rec)
	b, err := builder.Build()
	if err != nil {
		panic(err)
	}
	return b
}
