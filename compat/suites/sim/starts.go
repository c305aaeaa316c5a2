package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
)

// In the worlds from startSeeds on, two consumer groups join and leave during the faults. Both subscribe to a topic that
// stays empty, and to the first one of the producers. One of them commits, but only in a third topic.
const startSeeds = 37 * pairSeeds

func (w *World) hasStarts() bool { return w.seed/pairSeeds == startSeeds/pairSeeds }

// starter is the only member of a group. It does not wait for a response before its next request.
type starter struct {
	w            *World
	group        string
	commits      bool
	quiet, other *Part

	epoch int32
	// remembered is true once a response has had the start of the quiet partition.
	remembered bool
	// busy is the highest start that a response has had for the producers' partition, or -1.
	busy kafkaproto.Offset
}

// starters is empty in the other worlds.
type starters []*starter

func (all starters) step() {
	for _, s := range all {
		if s.w.chance(100) {
			s.step()
		}
	}
}

func (all starters) finish() {
	for _, s := range all {
		s.finish()
	}
}

func newStarters(w *World) starters {
	quiet, other := w.addInternal("quiet"), w.addInternal("committed")
	return starters{
		{w: w, group: "service", commits: true, quiet: quiet, other: other, busy: -1},
		{w: w, group: "feed", quiet: quiet, other: other, busy: -1},
	}
}

// coordinator returns a broker that believes that it is the coordinator, or nil.
func (s *starter) coordinator() *Broker {
	all := slices.DeleteFunc(slices.Clone(s.w.brokers), func(b *Broker) bool {
		if !b.serving() {
			return true
		}
		p := b.engine.Get(group.OffsetsTopic, 0)
		return p == nil || !p.Leadership().Leading
	})
	if len(all) == 0 {
		return nil
	}
	return all[s.w.rng.IntN(len(all))]
}

func (s *starter) step() {
	requests := []func(*Broker){s.join, s.join, s.commit, s.commit, s.fetch, s.fetch, s.leave}
	if b := s.coordinator(); b != nil {
		requests[s.w.rng.IntN(len(requests))](b)
	}
}

func (s *starter) join(b *Broker)  { s.heartbeat(b, 0) }
func (s *starter) leave(b *Broker) { s.heartbeat(b, -1) }

func (s *starter) heartbeat(b *Broker, epoch int32) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, s.group, "member", epoch
	if epoch == 0 {
		req.RebalanceTimeoutMillis = 60_000
		req.SubscribedTopicNames = []string{s.quiet.tp.Topic, s.other.tp.Topic, s.w.parts[0].tp.Topic}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}

	boot := b.boot
	b.api.Groups.ConsumerHeartbeat(group.Client{}, req, nil, func(resp *kmsg.ConsumerGroupHeartbeatResponse) {
		if b.running(boot) && resp.ErrorCode == 0 {
			s.epoch = max(resp.MemberEpoch, 0)
		}
	})
}

func (s *starter) commit(b *Broker) {
	if !s.commits || s.epoch == 0 {
		return
	}

	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.MemberID, req.Generation = 9, s.group, "member", s.epoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: s.other.tp.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()},
	}}
	b.api.Groups.OffsetCommit(nil, req, func(*kmsg.OffsetCommitResponse) {})
}

// fetch asks for all offsets, which are the stored ones.
func (s *starter) fetch(b *Broker) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group = 7, s.group

	boot, wasRemembered := b.boot, s.remembered
	b.api.Groups.OffsetFetch(req, func(resp *kmsg.OffsetFetchResponse) {
		if !b.running(boot) || b.crashed != nil || resp.ErrorCode != 0 {
			return
		}

		offsets := make(map[string]kafkaproto.Offset)
		for _, t := range resp.Topics {
			offsets[t.Topic] = kafkaproto.Offset(t.Partitions[0].Offset)
		}
		fmt.Fprint(s.w.digest, s.group, offsets)

		start, has := offsets[s.quiet.tp.Topic]
		if start != 0 || (wasRemembered && !has) || (!s.commits && len(offsets) > 0) {
			s.w.fail("starts", "group %s has the offsets %v on broker %d", s.group, offsets, b.node)
		}
		s.remembered = s.remembered || has
		if start, has := offsets[s.w.parts[0].tp.Topic]; has {
			s.busy = max(s.busy, start)
		}
	})
}

// finish requires that a healed cluster gives the group its start, and that no start has skipped a record. It then leaves.
func (s *starter) finish() {
	w := s.w
	repeat := func(request func(*Broker), done func() bool) {
		attempts := 0
		if !w.await(func() bool {
			if b := s.coordinator(); b != nil && attempts%20 == 0 {
				request(b)
			}
			attempts++
			return done()
		}) {
			w.fail("starts", "group %s makes no progress: %+v\n%s", s.group, *s, w.state())
		}
	}

	stop := func() {
		s.epoch = 0
		repeat(s.join, func() bool { return s.epoch > 0 })
		repeat(s.leave, func() bool { return s.epoch == 0 })
	}
	stop()
	repeat(s.join, func() bool { return s.epoch > 0 })
	s.remembered = false
	repeat(func(b *Broker) {
		s.commit(b)
		s.fetch(b)
	}, func() bool { return s.remembered == s.commits })
	stop()
	for range 100 { // The later checks compare all replicas, and a majority is enough for a response.
		w.disks()
		w.pass(10 * time.Millisecond)
	}

	logStart := kafkaproto.Offset(0)
	for _, b := range w.brokers {
		if p := b.engine.ByID(w.parts[0].id); p != nil {
			logStart = max(logStart, p.LogStart())
		}
	}
	if s.busy > logStart {
		w.fail("starts", "group %s starts at offset %d, and skips the records from %d", s.group, s.busy, logStart)
	}
}
