package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

const (
	failoverTime = 5 * time.Second        // the bound of G21
	retryEvery   = 250 * time.Millisecond // between two attempts of a new client
)

// visit is a new client without idempotence. It asks one broker for the leader, and writes one record there.
func (w *World) visit(bootstrap *Broker, p *Part, acks int16, done func(error)) {
	bootstrap.findLeader(p, func(leader *Broker, _ kafkaproto.LeaderEpoch, err error) {
		switch {
		case err != nil:
			done(fmt.Errorf("request for metadata: %w", err))
		case p.client.pid != 0:
			w.writeOnce(leader, p, acks, done)
		case !leader.leads(p): // only brokers write to this partition
			done(fmt.Errorf("the leader, %s, is not ready", leader))
		default:
			done(nil)
		}
	})
}

func (b *Broker) leads(p *Part) bool {
	ep := b.engine.ByID(p.id)
	return ep != nil && ep.Leadership().Ready
}

func (w *World) writeOnce(b *Broker, p *Part, acks int16, done func(error)) {
	value := w.newValue(p)
	b.produce(p, w.oneRecord(p, batch.BuilderOptions{}, value), produceOptions{acks: acks}, func(at kafkaproto.Offset, err error) {
		if err == nil && (acks == -1 || (acks == 1 && !p.relaxed)) {
			w.check.acked(p, at, value)
		}
		if value != tombstone && (errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.NotEnoughReplicas)) {
			w.check.rejected[value] = err
		}
		if err != nil {
			err = fmt.Errorf("write to %s: %w", b, err)
		}
		done(err)
	})
}

// attempt is the effort of new clients to write to one partition through one broker.
type attempt struct {
	bootstrap *Broker
	p         *Part
	err       error // of the last try that ended; nil after a success
}

// requireProgress fails unless, within the limit, a new client at each of the brokers writes to each of the partitions.
// step advances the world.
func (w *World) requireProgress(when string, brokers []*Broker, parts []*Part, limit time.Duration, step func()) {
	var left []*attempt
	for _, b := range brokers {
		for _, p := range parts {
			left = append(left, &attempt{b, p, errors.New("no response")})
		}
	}
	var retryAt time.Time
	for deadline := w.clock.Now().Add(limit); len(left) > 0; {
		now := w.clock.Now()
		if a := left[0]; now.After(deadline) {
			w.fail("progress", "%s, a client of %s cannot write to %s for %v: %v\n%s", when, a.bootstrap, a.p.tp, limit, a.err, w.state())
		}
		if !now.Before(retryAt) {
			retryAt = now.Add(max(retryEvery, limit/50))
			for _, a := range left {
				w.try(a)
			}
		}
		step()
		left = slices.DeleteFunc(left, func(a *attempt) bool { return a.err == nil })
	}
}

func (w *World) try(a *attempt) {
	if !a.bootstrap.serving() {
		a.err = errors.New("the broker is not serving")
		return
	}
	w.visit(a.bootstrap, a.p, -1, func(err error) {
		if a.err != nil {
			a.err = err
		}
	})
}

// available checks that a healed cluster takes writes through every broker, and that consumers reach the end.
func (w *World) available() {
	step := func() {
		w.disks()
		w.pass(10 * time.Millisecond)
		w.restart()
	}
	w.checkRoles()
	w.requireProgress("after healing", w.hosts(), w.parts, failoverTime, step)
	w.settle(10 * time.Millisecond)
	deadline := w.clock.Now().Add(healTime)
	for _, r := range w.readers {
		for r.position < w.check.high[r.p.id] {
			if w.clock.Now().After(deadline) {
				w.fail("progress", "after healing, a consumer of %s stays at offset %d\n%s", r.p.tp, r.position, w.state())
			}
			r.step()
			step()
		}
	}
	w.settle(10 * time.Millisecond)
}
