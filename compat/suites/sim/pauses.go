package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// pauseSeeds is the first seed of the worlds in which brokers pause, and all of them restart.
const pauseSeeds = 24 * pairSeeds

func (w *World) hasPauses() bool { return w.seed/pairSeeds == pauseSeeds/pairSeeds }

const (
	shortestPause = 200 * time.Millisecond
	longestPause  = 3 * time.Second
	newcomerEvery = 90 * time.Millisecond
)

// paused reports whether the process stands still: it runs no timer, and neither sends nor receives.
func (b *Broker) paused() bool { return b.w.clock.Now().Before(b.resumesAt) }

// afterPause makes a timer's function wait for the end of a pause.
func (b *Broker) afterPause(f func()) func() {
	return func() {
		if b.paused() {
			b.w.clock.AfterFunc(b.resumesAt.Sub(b.w.clock.Now()), f)
		} else {
			f()
		}
	}
}

// pauseLeft returns how long a packet waits for a paused sender or receiver.
func (w *World) pauseLeft(p transport.Packet) time.Duration {
	now := w.clock.Now()
	return max(0, w.broker(p.From).resumesAt.Sub(now), w.broker(p.To).resumesAt.Sub(now))
}

// pauseAndRestart pauses leaders, and then restarts all brokers one after the other. Clients start all the time.
func (w *World) pauseAndRestart() {
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(w.rng.Int64N(int64(most-least)))
	}

	// The first pause ends before the broker is taken for dead, or just then.
	for _, d := range []time.Duration{between(shortestPause, 1300*time.Millisecond), between(shortestPause, longestPause)} {
		b := w.parts[w.rng.IntN(len(w.parts))].client.leader()
		if b == nil {
			b = w.brokers[0]
		}
		w.note("%d pauses for %v", b.node, d)
		b.resumesAt = w.clock.Now().Add(d)
		w.requireLeaders(w.admitNewcomers(d + 500*time.Millisecond))
	}

	for _, b := range w.brokers {
		b.crash(vfs.KillCrash)
	}
	w.pass(newsTime)

	var all []*newcomer
	for _, i := range w.rng.Perm(len(w.brokers)) {
		w.brokers[i].start()
		all = append(all, w.admitNewcomers(between(0, longestPause))...)
	}
	w.requireLeaders(all)
}

// newcomer is a client that starts during a fault. Like librdkafka 2.6, it accepts another leader only with a higher epoch.
type newcomer struct {
	p      *Part
	leader kafkaproto.NodeID
	epoch  kafkaproto.LeaderEpoch
}

func (c *newcomer) learn(leader, epoch int32) {
	if leader >= 0 && (c.epoch == kafkaproto.NoEpoch || kafkaproto.LeaderEpoch(epoch) > c.epoch) {
		c.leader = kafkaproto.NodeID(leader)
		c.epoch = kafkaproto.LeaderEpoch(epoch)
	}
}

// refresh asks a random broker for the leader, with a random version of Metadata or with DescribeTopicPartitions.
func (c *newcomer) refresh(w *World) {
	b := w.brokers[w.rng.IntN(len(w.brokers))]
	if !b.serving() {
		return
	}

	if w.chance(100) {
		topics := []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: c.p.tp.Topic}}
		b.request(&kmsg.DescribeTopicPartitionsRequest{Topics: topics, ResponsePartitionLimit: 1}, func(kmsg.Response) {})
		return
	}

	req := &kmsg.MetadataRequest{Version: int16(8 + w.rng.IntN(6)), Topics: []kmsg.MetadataRequestTopic{{Topic: &c.p.tp.Topic}}}
	b.request(req, func(r kmsg.Response) {
		if resp, ok := r.(*kmsg.MetadataResponse); ok {
			for _, p := range resp.Topics[0].Partitions {
				c.learn(p.Leader, p.LeaderEpoch)
			}
		}
	})

	if c.p.client.pid != 0 && w.chance(200) { // At a follower, the response has a hint.
		w.writeOnce(b, c.p, 1, func(error) {})
	}
	if w.chance(300) {
		b.askForNames(c.p)
	}
}

// admitNewcomers lets time pass, and returns the clients that have started in it.
func (w *World) admitNewcomers(d time.Duration) (all []*newcomer) {
	next := w.clock.Now()
	for end := next.Add(d); w.clock.Now().Before(end); w.Step() {
		if w.clock.Now().Before(next) {
			continue
		}

		next = next.Add(newcomerEvery)
		for _, p := range w.parts {
			c := &newcomer{p: p, epoch: kafkaproto.NoEpoch}
			c.refresh(w)
			all = append(all, c)
		}
	}
	return all
}

// requireLeaders fails unless each client finds its partition's leader once the fault is over.
func (w *World) requireLeaders(all []*newcomer) {
	deadline := w.clock.Now().Add(healTime)
	for _, c := range all {
		for c.epoch == kafkaproto.NoEpoch || !w.broker(c.leader).serving() || !w.broker(c.leader).leads(c.p) {
			if w.clock.Now().After(deadline) {
				w.fail("progress", "a client of %s stays at broker %d in epoch %d\n%s", c.p.tp, c.leader, c.epoch, w.state())
			}
			c.refresh(w)
			w.disks()
			w.pass(5 * time.Millisecond)
		}
	}
}
