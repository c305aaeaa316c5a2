package api

import (
	"hash/maphash"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// This file lets an incremental fetch skip the partitions that its response would omit. A fetch first checks the state of
// every partition, because a producer is acknowledged before watchers are woken, and some changes wake none. While it waits,
// it reads only the partitions that this check or a watcher has marked.

// maySkip reports whether the response omits unchanged partitions, and the request is valid for all partitions.
func (op *fetchOp) maySkip() bool { return !op.fc.full && op.isValid() }

func (op *fetchOp) isValid() bool {
	validIsolation := op.iso == engine.ReadUncommitted || op.iso == engine.ReadCommitted
	return validIsolation && op.maxBytes >= 0 && !op.asBroker()
}

// trustMarks reports whether an evaluation may skip the partitions without a new mark. If not, it must check all of them.
// Any change of the metadata, such as an ACL, publishes new topics.
func (op *fetchOp) trustMarks(final bool) bool {
	if w := op.watch; !final && w != nil && w.since <= op.checked && w.topics == op.b.topics.Load() {
		return true
	}
	op.checked = op.fc.session.marks.Load()
	return false
}

// mark makes all waiting fetches of the session read a partition.
func (s *fetchSession) mark(slot *sessionSlot) {
	now := s.marks.Add(1)
	for {
		old := slot.marked.Load()
		if old >= now || slot.marked.CompareAndSwap(old, now) {
			return
		}
	}
}

// unchanged reports whether a partition is idle, and has the offsets that the client already has.
func (op *fetchOp) unchanged(t *Topic, part *fetchPart) bool {
	p, err := t.readable(part.partition, op.r.Version)
	if err != nil {
		return false
	}

	hw := p.HighWatermark()
	start := p.LogStart()
	if int64(hw) != part.slot.sentHW.Load() || int64(start) != part.slot.sentStart.Load() {
		return false
	}
	return op.idle(t, p, part, start, hw)
}

// readIdle is a shorter readOne for a partition that is idle, as most are in a fetch without a session. It reports whether
// it has filled in the result.
func (op *fetchOp) readIdle(res *fetchResult, t *Topic) bool {
	p, err := t.readable(res.part.partition, op.r.Version)
	if err != nil {
		return false
	}

	hw := p.HighWatermark()
	lso := p.Log().LastStable(hw)
	start := p.LogStart()
	if !op.idle(t, p, res.part, start, hw) {
		return false
	}

	res.topic = t
	res.hw, res.lso, res.logStart = hw, lso, start
	return true
}

// idle reports whether readPartition would return no records, error or redirection for a valid request. It must cover every
// check of readPartition. In doubt it returns false.
func (op *fetchOp) idle(t *Topic, p *engine.Partition, part *fetchPart, start, hw kafkaproto.Offset) bool {
	if t.views != nil || part.maxBytes < 0 {
		return false
	}
	if part.offset < start || part.offset > p.LogEnd() {
		return false
	}
	if part.offset < hw && part.offset < p.Limit(op.iso) {
		return false
	}
	if p.Offline() != nil || op.exhaustsReplica(p, part) {
		return false
	}
	if _, leaves := op.leaderBeforeStop(t, p, part); leaves {
		return false
	}

	if part.currentEpoch != kafkaproto.NoEpoch && part.currentEpoch != p.LeaderEpoch() {
		return false
	}
	if part.lastEpoch >= 0 {
		if epoch, end := p.EpochEnd(part.lastEpoch); epoch != part.lastEpoch || end < part.offset {
			return false
		}
	}
	if op.near != nil {
		_, redirected := p.Nearest(op.near, part.offset)
		return !redirected
	}
	return true
}

// readableTopics caches the topics that one evaluation has authorized. A session's order mixes the partitions of its
// topics, so the last topic alone would rarely match. A collision costs another authorization.
type readableTopics struct {
	last   *Topic
	byHash *[256]*Topic // nil until there is a second topic
}

var topicNameSeed = maphash.MakeSeed()

// lookup is fetchOp.authorizedTopic.
func (c *readableTopics) lookup(op *fetchOp, part *fetchPart) (*Topic, error) {
	byID := op.r.Version >= 13
	if part.belongsTo(c.last, byID) {
		return c.last, nil
	}
	if c.last == nil {
		t, err := op.authorizedTopic(part)
		c.last = t
		return t, err
	}

	if c.byHash == nil {
		c.byHash = new([256]*Topic)
	}
	hash := part.id[len(part.id)-1]
	if !byID {
		hash = byte(maphash.String(topicNameSeed, part.topic))
	}
	if !part.belongsTo(c.byHash[hash], byID) {
		t, err := op.authorizedTopic(part)
		if err != nil {
			return nil, err
		}
		c.byHash[hash] = t
	}
	c.last = c.byHash[hash]
	return c.last, nil
}

func (k *fetchKey) belongsTo(t *Topic, byID bool) bool {
	switch {
	case t == nil:
		return false
	case byID:
		return t.ID == k.id
	}
	return t.Name == k.topic
}
