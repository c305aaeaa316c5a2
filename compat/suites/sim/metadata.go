package sim

import (
	"fmt"
	"hash/fnv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/transport"
)

// The metadata are the real controller's: each broker has one, which the world steps, over a log like the others.
// The assembly opens and closes partitions as the metadata changes:
//
//	World.move, admins ── Submit ──► Controller ──► __cluster_metadata-0 ──► assembly ──► engine.Open
//	                                    ▲  └─ ask: to the active one              (late, on a broker that is deaf)
//	                                    └──── Placed ◄── the leader of a partition that has moved

// membership is what the founders of the cluster have agreed upon.
func (w *World) membership(self kafkaproto.NodeID) quorum.Membership {
	level := min(feature.Level(1+w.seed/4%uint64(2*feature.Newest())), feature.Newest()) // mostly the newest
	if w.queue != nil {
		level = max(level, feature.Level3)
	}
	if w.hasPairs() {
		level = max(level, feature.Level5)
	}
	if w.hasBucket() || w.hasOutage() || w.hasControllers() || w.hasStarts() {
		level = feature.Newest()
	}
	m := quorum.Membership{Identity: quorum.Identity{ClusterID: kafkaproto.TopicID{9, 6: 0x40, 8: 0x80}.String(), NodeID: self}}
	for _, b := range w.brokers {
		dir := kafkaproto.TopicID{8, byte(b.node), 6: 0x40, 8: 0x80}.String()
		m.Founders = append(m.Founders, quorum.Founder{
			Directory: dir, Node: b.node, Peer: fmt.Sprint("b", b.node, ":9093"), Level: level, Controller: b.isController(),
		})
		if b.node == self {
			m.Identity.Directory = dir
		}
	}
	return m
}

// step does what the broker's controller has to do; false: nothing. Partitions are opened once the broker is
// registered, as the node does: what the metadata of its last run say may be long over.
func (b *Broker) step() bool {
	if b.deaf.After(b.w.clock.Now()) || !b.controller.Step() {
		return false
	}
	select {
	case <-b.controller.Enrolled():
		if b.api == nil {
			b.controller.Subscribe(b.imageChanged)
			if err := b.parts.Start(); err != nil {
				b.failedToStart(err)
			}
			if b.api = b.parts.API; b.api != nil {
				if err := b.front.listen(b.api); err != nil {
					b.w.fail("heals", "%s cannot serve clients: %v", b, err)
				}
			}
		}
	default:
	}
	return true
}

const (
	// lostAfter is how long a broker takes to notice that a request's connection has failed.
	lostAfter = 2 * time.Second
	// responseTimeout is how long it waits on a working connection, as the controller's commandTimeout.
	responseTimeout = 20 * time.Second
)

// ask carries a request to another broker, and the response back. Like Member.CallPeer, it passes a failed link.
func (b *Broker) ask(to kafkaproto.NodeID, method uint16, body []byte, answered func([]byte, error)) {
	boot, told := b.boot, false
	var late clock.Timer
	tell := func(out []byte, err error) {
		if !told && b.up && b.boot == boot {
			told = true
			answered(out, err)
		}
		if late != nil {
			late.Stop()
		}
	}
	via, relayed := b.member.Relay(to)
	relayed = relayed && method != quorum.MethodCommand
	carry := func(from *Broker, to kafkaproto.NodeID, do func()) error {
		if !relayed {
			return from.net.Carry(to, do)
		}
		return from.net.Carry(via, func() { _ = b.w.broker(via).net.Carry(to, do) }) // a lost request times out
	}
	linked := func() bool {
		if relayed {
			return b.w.net.Linked(b.node, via) && b.w.net.Linked(via, to)
		}
		return b.w.net.Linked(b.node, to)
	}

	sent := b.w.clock.Now()
	handling := func() bool { return false } // the peer has the request, and the connection works
	err := carry(b, to, func() {
		other := b.w.broker(to)
		theirs, responded := other.boot, false
		handling = func() bool { return !responded && other.running(theirs) && linked() }
		other.serve(b.node, method, body, func(out []byte, err error) {
			responded = true
			if !told && b.w.clock.Now().Sub(sent) > lostAfter/2 {
				late.Reset(lostAfter) // the response needs time to arrive
			}
			if other.running(theirs) {
				_ = carry(other, b.node, func() { tell(out, err) }) // else the connection is given up
			}
		})
	})
	if err != nil {
		b.w.clock.AfterFunc(0, func() { tell(nil, err) })
		return
	}
	late = b.w.clock.AfterFunc(lostAfter, func() {
		if handling() && b.w.clock.Now().Sub(sent) < responseTimeout {
			late.Reset(lostAfter)
			return
		}
		tell(nil, transport.ErrLost)
	})
}

// serve handles a request that ask has delivered.
func (b *Broker) serve(from kafkaproto.NodeID, method uint16, body []byte, reply func([]byte, error)) {
	switch {
	case method == quorum.MethodCommand:
		b.controller.Command(body, reply)
	case b.api == nil:
		reply(nil, transport.ErrUnreachable)
	case method == share.Method:
		b.api.Shares.Serve(method, body, reply)
	case b.api.Txns.Calls()[method] != nil:
		b.api.Txns.Serve(method, body, reply)
	default:
		b.parts.ServePeer(from, method, body, reply)
	}
}

// imageChanged checks each image just before the assembly applies it.
func (b *Broker) imageChanged(old, img *meta.Image) {
	if img.Version() < old.Version() {
		b.w.fail("metadata", "broker %d goes back from version %d to %d", b.node, old.Version(), img.Version())
	}
	b.w.check.image(b, img)
	b.image = img
}

// image holds the metadata that a broker shows against what others showed at the same version.
func (c *checker) image(b *Broker, img *meta.Image) {
	if img.Version() > c.w.newest.Version() {
		c.w.newest = img
		c.w.noteAssignments()
	}
	if img.Version()%4 > 0 {
		return // a difference stays: it takes long to look
	}
	sum := fnv.New64a()
	for _, r := range img.Snapshot() {
		text, err := meta.EncodeRecord(r)
		if err != nil {
			panic(err)
		}
		_, _ = sum.Write(text)
	}
	if was, ok := c.images[img.Version()]; ok && was != sum.Sum64() {
		c.w.fail("metadata", "version %d on %d is another one than elsewhere", img.Version(), b.node)
	}
	c.images[img.Version()] = sum.Sum64()
}

// on tells on which brokers a partition is to be by the newest metadata that anybody has seen, and whether it is.
func (w *World) on(p *Part) (nodes []kafkaproto.NodeID, settled bool) {
	if p == w.meta {
		for _, b := range w.brokers {
			nodes = append(nodes, b.node)
		}
		return nodes, true
	}
	t := w.newest.Topic(p.tp.Topic)
	if t == nil {
		return nil, false
	}
	return t.Partitions[0].Target(), t.Partitions[0].Settled()
}

// found has the brokers found their cluster, and makes the partitions. Nothing befalls them meanwhile.
func (w *World) found() {
	w.healing = true
	for _, b := range w.brokers {
		b.start()
	}
	var topics []meta.NewTopic
	for _, p := range w.parts {
		topics, p.assignments = append(topics, p.newTopic()), []string{assignment(p.first)}
	}
	w.create(topics, func(i int, id kafkaproto.TopicID) { w.parts[i].id.Topic = id })
	w.settle(5 * time.Millisecond)
	for _, p := range w.parts {
		p.compacted = strings.Contains(w.newest.Topic(p.tp.Topic).Config["cleanup.policy"], "compact")
	}
	created := false
	w.create([]meta.NewTopic{newViewTopic(w.viewers[0].source)}, func(int, kafkaproto.TopicID) { created = true })
	if !w.await(func() bool { return created }) {
		w.fail("heals", "the view was not created")
	}
	if w.queue != nil {
		w.queue.configure()
	}
	w.healing = false
}

// create submits topics that must be created, and reports the id of each.
func (w *World) create(topics []meta.NewTopic, created func(int, kafkaproto.TopicID)) {
	w.brokers[0].controller.Submit(meta.CreateTopics{Topics: topics, Internal: true}, func(r meta.Result, err error) {
		if err != nil {
			w.fail("heals", "no topics: %v", err)
		}
		for i, t := range r.(meta.CreateTopicsResult).Topics {
			if t.Err != nil {
				w.fail("heals", "no topic %s: %v", t.Name, t.Err)
			}
			created(i, t.ID)
		}
	})
}

// move has a partition brought to other brokers, or what is under way taken back or replaced; now and then the
// voters on the metadata are changed instead.
func (w *World) move() {
	b := w.brokers[w.rng.IntN(len(w.brokers))]
	if !b.up || b.crashed != nil {
		return
	}
	if w.rng.IntN(8) == 0 {
		wish := []meta.BrokerChange{meta.WantVote, meta.RefuseVote}[w.rng.IntN(2)]
		of := w.brokers[w.rng.IntN(len(w.brokers))].node
		w.command(b, meta.ChangeBroker{ID: of, Change: wish}, fmt.Sprintf("vote of %d: %d", of, wish))
		return
	}
	p := w.parts[w.rng.IntN(len(w.parts))]
	to := w.pick(w.factor(1))
	if p.relaxed && len(to) < 2 {
		to = w.pick(3)
	}
	if _, settled := w.on(p); !settled {
		if w.rng.IntN(4) > 0 {
			return
		}
		if w.rng.IntN(2) == 0 {
			to = nil
		}
	}
	w.reassign(b, p, to)
}

// reassign submits a partition reassignment; nil cancels the one in progress.
func (w *World) reassign(b *Broker, p *Part, to []kafkaproto.NodeID) {
	w.command(b, meta.AlterPartitionReassignments{Partitions: []meta.ReassignPartition{{Topic: p.tp.Topic, Replicas: to}}},
		fmt.Sprintf("move %s to %v", p.tp, to))
	p.reassigned, p.assignments = true, append(p.assignments, assignment(to))
	w.Stats.Moves++
}

// command gives a command to a broker; whatever becomes of it is well.
func (w *World) command(b *Broker, c meta.Command, text string) {
	w.note("%s, by %d", text, b.node)
	boot := b.boot
	b.controller.Submit(c, func(_ meta.Result, err error) {
		if b.up && b.boot == boot {
			w.note("%s, by %d: %v", text, b.node, err)
		}
	})
}
