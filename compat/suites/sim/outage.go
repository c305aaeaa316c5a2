package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// outageSeeds is the first seed of the worlds that have one lasting fault instead of many short ones.
const outageSeeds = 2 * pairSeeds

func (w *World) hasOutage() bool { return w.seed/pairSeeds == 2 || w.hasFullDisks() || w.hasPauses() }

// calm is the mood of a world with an outage: light load, no other fault, and no setting changes.
var calm = Mood{Name: "outage", Produce: 60, Sync: 1000, Upkeep: 50, Again: -1000}

const (
	stallLimit     = 5 * time.Second // after which a disk counts as stalled
	sessionTimeout = 9 * time.Second // the default of broker.session.timeout.ms
)

// outage is a fault that the guarantees tolerate for as long as it lasts.
type outage struct {
	what string
	// lost are brokers of which one is of no use to a partition that has replicas on all of them.
	lost   []*Broker
	shun   *Broker       // clients do not bootstrap here; may be nil
	within time.Duration // writes must resume
	lasts  time.Duration // writes must still succeed after this time; 0: not checked
}

// outages start a fault at the given broker. The seed selects one.
var outages = []func(*World, *Broker) outage{
	(*World).brokerDown, (*World).brokerIsolated, (*World).brokerDeaf, (*World).diskStalled, (*World).diskFull,
	(*World).disksSlow, (*World).linkDown, (*World).linkDownOneWay, (*World).restartOnFullDisk,
}

// endure starts an outage, and requires progress of every partition that the guarantees say can tolerate it.
func (w *World) endure() {
	w.steps(50 + w.rng.IntN(50))
	if w.hasFullDisks() {
		w.fillDisks()
		return
	}
	if w.hasPauses() {
		w.pauseAndRestart()
		return
	}
	kinds := uint64(len(outages))
	victim := w.brokers[0].controller.Leadership().Leader // in every other round of seeds
	if b := w.parts[0].client.leader(); b != nil && w.seed/kinds%2 == 1 {
		victim = b.node
	}
	consumers := w.settledConsumers()
	o := outages[w.seed%kinds](w, w.broker(victim))
	w.note("outage: %s", o.what)
	began := w.clock.Now()
	brokers := slices.DeleteFunc(slices.Clone(w.brokers), func(b *Broker) bool { return b == o.shun })
	parts := slices.DeleteFunc(slices.Clone(w.parts), func(p *Part) bool { return !p.tolerates(o) })
	w.Stats.Tolerated += len(parts)
	w.requireProgress("while "+o.what, brokers, parts, o.within, w.Step)
	w.requireDelivery("while "+o.what, consumers, parts, o.within+referralTime)
	if o.lasts == 0 {
		return
	}
	for w.clock.Now().Sub(began) < o.lasts {
		w.disks()
		w.pass(50 * time.Millisecond)
	}
	w.requireProgress(fmt.Sprint(o.lasts, " after ", o.what), brokers, parts, failoverTime, w.Step)
}

// tolerates reports whether G3 and G21 promise that the partition takes writes during the outage.
func (p *Part) tolerates(o outage) bool {
	if slices.ContainsFunc(o.lost, func(b *Broker) bool { return !slices.Contains(p.first, b.node) }) {
		return true
	}
	return len(p.first)-1 >= max(1, int(p.minInSync))
}

func (w *World) brokerDown(b *Broker) outage {
	b.crash([]vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash}[w.rng.IntN(2)])
	return outage{what: fmt.Sprint(b, " is down"), lost: []*Broker{b}, shun: b, within: failoverTime}
}

func (w *World) brokerIsolated(b *Broker) outage {
	w.isolate(b)
	return outage{what: fmt.Sprint(b, " is isolated"), lost: []*Broker{b}, shun: b, within: failoverTime}
}

// brokerDeaf blocks a broker's peer port: it can send, but not receive.
func (w *World) brokerDeaf(b *Broker) outage {
	for _, other := range w.brokers {
		if other != b {
			w.net.Cut(other.node, b.node)
		}
	}
	return outage{what: fmt.Sprint(b, " receives nothing"), lost: []*Broker{b}, shun: b, within: failoverTime}
}

func (w *World) diskStalled(b *Broker) outage {
	b.stalled = true
	return outage{what: fmt.Sprint("the disk of ", b, " is stalled"), lost: []*Broker{b}, shun: b, within: stallLimit + failoverTime}
}

func (w *World) diskFull(b *Broker) outage {
	w.fill(b, 0)
	w.steps(100) // preallocated files still have room
	return outage{what: fmt.Sprint("the disk of ", b, " is full"), lost: []*Broker{b}, within: stallLimit + failoverTime}
}

// restartOnFullDisk also requires that the broker serves what it has (G19).
func (w *World) restartOnFullDisk(b *Broker) outage {
	o := w.diskFull(b)
	b.crash([]vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash}[w.rng.IntN(2)])
	b.start()
	if !w.await(b.serving) {
		w.fail("progress", "%s does not start on a full disk\n%s", b, w.state())
	}
	for _, p := range w.userParts() {
		if !slices.Contains(p.first, b.node) || len(p.first) == 2 { // the other replica of two may have continued alone
			continue
		}
		b.fetch(p.tp.Topic, fetchOptions{offset: b.shown[p.id], epoch: kafkaproto.NoEpoch}, func(_ *fetched, err error) {
			if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) {
				w.fail("progress", "%s does not serve %s from a full disk: %v\n%s", b, p.tp, err, w.state())
			}
		})
	}
	o.what += " and it has restarted"
	return o
}

// disksSlow forces elections while every sync takes up to the stall limit.
func (w *World) disksSlow(b *Broker) outage {
	const syncsInSeries = 20 // for elections of the controller and the partition, and the write
	d := slowestSync / time.Duration(1+w.rng.IntN(4))
	for _, other := range w.brokers {
		w.slowDisk(other, d)
		other.syncEnds = other.clock.Now().Add(time.Duration(w.rng.Int64N(int64(slowestSync / 20))))
	}
	o := w.brokerDown(b)
	o.what, o.within = fmt.Sprint(o.what, " and syncs take ", d), o.within+syncsInSeries*d
	return o
}

func (w *World) linkDown(b *Broker) outage {
	other := w.brokers[(int(b.node)+w.rng.IntN(len(w.brokers)-1))%len(w.brokers)]
	w.cut(b.node, other.node)
	w.cut(other.node, b.node)
	return linkOutage(fmt.Sprint("the link between ", b, " and ", other, " is down"), b, other)
}

func (w *World) linkDownOneWay(from *Broker) outage {
	to := w.brokers[(int(from.node)+w.rng.IntN(len(w.brokers)-1))%len(w.brokers)]
	if w.chance(500) {
		from, to = to, from
	}
	w.cut(from.node, to.node)
	return linkOutage(fmt.Sprint("the link from ", from, " to ", to, " is down"), from, to)
}

// linkOutage lasts until the controller has had time to fence a broker.
func linkOutage(what string, ends ...*Broker) outage {
	return outage{what: what, lost: ends, within: failoverTime, lasts: 2 * sessionTimeout}
}

// cut fails one direction of a link, silently or with a connection reset.
func (w *World) cut(from, to kafkaproto.NodeID) {
	if w.rng.IntN(2) == 0 {
		w.net.Break(from, to)
	} else {
		w.net.Cut(from, to)
	}
}
