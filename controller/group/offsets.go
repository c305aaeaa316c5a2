package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// commitInput is an OffsetCommit or TxnOffsetCommit of partitions that exist. The answer is a
// []int16 with one code for each partition, or a *kerr.Error for the request.
type commitInput struct {
	version          int16
	group            string
	member, instance string
	generation       int32
	retention        int64 // milliseconds, -1 for the broker's
	producer         *coord.Producer
	asked            uint64 // of a transaction: when its coordinator was asked whether it is open (Service.Moment)
	partitions       []shard.CommitPartition
	mirrored         bool
	seek             bool // from an operator, a mirror or a restore, and not from a consumer
	copies           bool // from a mirror or a restore
	adds             bool // from CommitRestored
	user             *usage.User
}

func (*commitInput) isInput() {}

// commitKnowsGroup is the version of OffsetCommit from which on an unknown group has an error of
// its own.
const commitKnowsGroup = 9

func (m *Machine) commit(to coord.Ticket, in *commitInput) {
	if p := in.producer; p != nil && in.asked < max(m.since, m.ended[p.ID].at) {
		// Its offsets would stay pending for good, or count with the producer's next transaction.
		m.env.Out.Reply(to, kerr.CoordinatorLoadInProgress) // asked again, of the same broker
		return
	}
	if err := m.checkCommit(in); err != nil {
		m.env.Out.Reply(to, err)
		return
	}
	if m.chargeGroup(in.user, in.group, 0) != nil {
		m.env.Out.Reply(to, kerr.PolicyViolation)
		return
	}
	user := in.user
	if user != nil && m.offsets.Has(in.group) { // a running consumer may be given further partitions
		user = user.Established()
	}
	expires := int64(-1)
	if in.retention >= 0 {
		expires = units.Add(m.env.Now.Wall, in.retention)
	}
	codes := make([]int16, len(in.partitions))
	var counted string // the topic that has count partitions
	var count int32
	mayBegin := !in.seek // The commit may be the first that shows that the group commits.
	for i := range in.partitions {
		p := &in.partitions[i]
		if javaLen(p.Metadata) > m.cfg.MaxMetadataBytes || len(p.Metadata) > wire.MaxString {
			codes[i] = kerr.OffsetMetadataTooLarge.Code
			continue
		}
		key := offsets.Key{Group: in.group, Topic: p.Topic, Partition: p.Partition}
		if in.adds && m.hasOffset(key, p) {
			continue
		}
		if codes[i] = kafkaproto.Code(m.offsets.Charge(user, key, p.Metadata, in.producer)); codes[i] != 0 {
			continue
		}
		if mayBegin && !m.offsets.HasTopic(in.group, p.Topic) && m.subscribed(in.group, p.Topic) {
			mayBegin = false
			m.storeStarts(in.group)
		}
		if p.Topic != counted {
			counted, count = p.Topic, m.storeAdded(in.group, p.Topic, p.TopicID)
		}
		if p.Listed && p.CurrentEpoch == 0 { // The partition is offline, and may return with fewer records.
			p.IntactThrough = m.fetchOne(&fetchInput{group: in.group}, &fetchTopic{topic: p.Topic, topicID: p.TopicID}, p.Partition).intactThrough
			if p.IntactThrough > 0 { // The consumer may have read a later epoch since its previous commit.
				p.IntactThrough = max(p.IntactThrough, p.LeaderEpoch)
			}
		}
		isStart := in.copies && p.LeaderEpoch == StartEpoch
		if isStart {
			p.LeaderEpoch = kafkaproto.NoEpoch
		}
		m.offsets.Write(key, &offsets.Value{
			Offset: p.Offset, Epoch: p.LeaderEpoch, Metadata: p.Metadata, Proof: m.proofOf(key, p, in.generation >= 0),
			Committed: m.env.Now.Wall, Expires: expires, TopicID: p.TopicID, Mirrored: in.mirrored, IntactThrough: p.IntactThrough,
			Partitions: count, Start: isStart && m.cluster.o.Image().FeatureLevel() >= feature.Level14,
		}, in.producer)
	}
	m.env.Out.Reply(to, codes)
}

// checkCommit returns nil if the sender may commit. A sender outside any group may create one that has only offsets.
func (m *Machine) checkCommit(in *commitInput) *kerr.Error {
	switch g := m.find(in.group); {
	case in.adds:
		return m.checkAdd(in.group)
	case g != nil:
		return g.CheckCommit(&shard.Commit{
			Version: in.version, Transactional: in.producer != nil,
			Member: in.member, Instance: in.instance, Epoch: in.generation, Partitions: in.partitions,
		})
	case in.generation < 0:
		return nil
	case in.version >= commitKnowsGroup && in.producer == nil, in.version >= txnOffsetsByID && in.producer != nil:
		return kerr.GroupIDNotFound
	default:
		return kerr.IllegalGeneration
	}
}

// endTxnInput ends a producer's transaction on this partition. The answer is nil.
type endTxnInput struct {
	marker coord.Marker
	at     uint64 // Service.Moment
}

func (*endTxnInput) isInput() {}

// Ends implements coord.Ender.
func (in *endTxnInput) Ends() *coord.Marker { return &in.marker }

// txnEnd is when the last transaction of a producer ended: its Service.Moment, and the time by which it is kept.
type txnEnd struct {
	at     uint64
	steady int64
}

func (m *Machine) endTxn(to coord.Ticket, in *endTxnInput) {
	m.ended[in.marker.Producer.ID] = txnEnd{in.at, m.env.Now.Steady}
	m.ApplyMarker(in.marker)
	m.env.Out.WriteMarker(in.marker)
	m.env.Out.Reply(to, nil)
}

// fetchTopic names partitions of a topic to fetch the offsets of.
type fetchTopic struct {
	topic      string
	topicID    kafkaproto.TopicID // zero when the topic is not there
	partitions []int32
}

// fetchInput is an OffsetFetch of one group. The answer is a []fetchedTopic or a *kerr.Error.
type fetchInput struct {
	group  string
	topics []fetchTopic
	// all asks for everything the group has, in topics' stead; ids are looked up in it.
	all           Topics
	requireStable bool
	member        *string
	epoch         int32
}

func (*fetchInput) isInput() {}

// fetchedTopic is one topic of the answer; offsets are in the order asked for, or sorted.
type fetchedTopic struct {
	topic      string
	topicID    kafkaproto.TopicID
	partitions []fetchedOffset
	share      bool // the group is a share group
}

type fetchedOffset struct {
	partition int32
	offset    kafkaproto.Offset
	epoch     kafkaproto.LeaderEpoch
	metadata  string
	code      int16
	mirrored  bool

	proof, intactThrough kafkaproto.LeaderEpoch
	start                startKind
}

func (m *Machine) fetch(to coord.Ticket, in *fetchInput) {
	if g := m.find(in.group); g != nil {
		if err := g.CheckFetch(in.member, in.epoch); err != nil {
			m.env.Out.ReplyCurrent(to, err)
			return
		}
	}
	topics := in.topics
	if in.all != nil {
		topics = m.allOffsets(in.group, in.all)
	}
	out := make([]fetchedTopic, len(topics))
	for i := range topics {
		t := &topics[i]
		out[i] = fetchedTopic{t.topic, t.topicID, make([]fetchedOffset, len(t.partitions)), m.share.Group(in.group) != nil}
		for j, p := range t.partitions {
			out[i].partitions[j] = m.fetchOne(in, t, p)
		}
		m.startAdded(in.group, &out[i])
		m.offerNoted(in.group, &out[i])
	}
	m.env.Out.ReplyCurrent(to, out)
}

// allOffsets names every partition with a committed offset, and those that were added to their topics, sorted.
func (m *Machine) allOffsets(group string, topics Topics) []fetchTopic {
	var out []fetchTopic
	for _, k := range m.offsets.Keys(group, "") {
		id, _, _ := topics.Topic(k.Topic)
		if o := m.offsets.Committed(k); o == nil || !o.BelongsTo(id) {
			continue
		}
		if len(out) == 0 || out[len(out)-1].topic != k.Topic {
			out = append(out, fetchTopic{topic: k.Topic, topicID: id})
		}
		last := &out[len(out)-1]
		last.partitions = append(last.partitions, k.Partition)
	}
	for i, t := range out {
		out[i].partitions = append(t.partitions, m.unstarted(group, t.topic, t.topicID)...)
		slices.Sort(out[i].partitions)
	}
	return out
}

func (m *Machine) fetchOne(in *fetchInput, t *fetchTopic, p int32) fetchedOffset {
	none := fetchedOffset{partition: p, offset: -1, epoch: kafkaproto.NoEpoch, proof: kafkaproto.NoEpoch}
	k := offsets.Key{Group: in.group, Topic: t.topic, Partition: p}
	if in.requireStable && m.offsets.IsPending(k) {
		none.code = kerr.UnstableOffsetCommit.Code
		return none
	}
	o := m.offsets.Committed(k)
	if o == nil || !o.BelongsTo(t.topicID) {
		return none
	}
	found := fetchedOffset{p, o.Offset, o.Epoch, o.Metadata, 0, o.Mirrored, storedProof(o), o.IntactThrough, notAStart}
	if o.Start {
		found.start = atLogStart
	}
	return found
}

// deleteOffsetsInput is an OffsetDelete of partitions that exist. The answer is a []int16 with one
// code for each partition, or a *kerr.Error for the request.
type deleteOffsetsInput struct {
	group  string
	topics []fetchTopic
}

func (*deleteOffsetsInput) isInput() {}

func (m *Machine) deleteOffsets(to coord.Ticket, in *deleteOffsetsInput) {
	g, err := m.find(in.group), kerr.GroupIDNotFound
	if g != nil {
		err = g.CheckOffsetDelete()
	}
	if err != nil {
		m.env.Out.Reply(to, err)
		return
	}
	var codes []int16
	for i := range in.topics {
		t := &in.topics[i]
		subscribed, count := g.Subscribed(t.topic), int32(0)
		if !subscribed {
			count = m.storeAdded(in.group, t.topic, t.topicID)
			m.noted.forget(in.group, t.topic)
		}
		for _, p := range t.partitions {
			if subscribed {
				codes = append(codes, kerr.GroupSubscribedToTopic.Code)
				continue
			}
			codes = append(codes, 0)
			k := offsets.Key{Group: in.group, Topic: t.topic, Partition: p}
			if m.offsets.Committed(k) != nil || m.offsets.IsPending(k) {
				m.offsets.Write(k, nil, nil)
			}
			m.waiveCreation(k, t.topicID)
		}
		m.keepCount(in.group, t.topic, t.topicID, count)
	}
	if m.find(in.group) == nil { // It had only offsets. As in Kafka, it stays until cleanUp or DeleteGroups.
		m.classic.KeepEmpty(in.group)
	}
	m.env.Out.Reply(to, codes)
}

// dropOffsetsInput removes offsets whose topic is gone, in all groups. The answer is the number of
// offsets, an int.
type dropOffsetsInput struct {
	topic string // only offsets of this topic; "" for all
	// gone reports whether the offsets of this topic name and id are to go.
	gone func(name string, id kafkaproto.TopicID) bool
}

func (*dropOffsetsInput) isInput() {}

func (m *Machine) dropOffsets(to coord.Ticket, in *dropOffsetsInput) {
	n := 0
	for _, id := range m.sortedGroups() {
		for _, k := range m.offsets.Keys(id, in.topic) {
			if in.gone(k.Topic, m.offsets.TopicID(k)) {
				m.offsets.Write(k, nil, nil)
				n++
			}
		}
	}
	m.env.Out.Reply(to, n)
}

// cleanUp writes tombstones for expired offsets, and for empty groups that have no offsets left.
func (m *Machine) cleanUp() {
	m.env.Timers.Set(&m.cleanup, m.env.Now.Steady+m.cfg.RetentionCheckMs)
	m.expireEndedTxns()
	var expired []GroupStats
	for _, id := range m.sortedGroups() {
		g, lost := m.find(id), GroupStats{Group: id}
		for _, k := range m.offsets.Keys(id, "") {
			if _, overdue := m.overdue(g, k); overdue && !m.env.Now.Untrusted && !m.outlastsRetention(k) {
				lost.Offsets = append(lost.Offsets, m.expire(k))
			}
		}
		if len(lost.Offsets) > 0 {
			expired = append(expired, lost)
		}
		if m.unused(id) {
			g.Delete()
		}
	}
	if !m.env.Now.Untrusted {
		expired = append(expired, m.cleanUpAbandoned()...)
	}
	m.future.Sweep()
	// The finalization may have found this partition without a coordinator.
	m.countEarlierCommits()
	m.recheck = slices.AppendSeq(m.recheck, maps.Keys(m.sighted)) // a group can end without a record
	m.recheck = slices.AppendSeq(m.recheck, maps.Keys(m.noted))
	m.creations.expire(m.env.Now.Steady)
	m.reportExpired(expired)
	if m.checkTopics != nil {
		m.checkTopics()
	}
}

// expire deletes a committed offset, and returns what it was.
func (m *Machine) expire(k offsets.Key) OffsetStats {
	lost := OffsetStats{Topic: k.Topic, Partition: k.Partition, Offset: m.offsets.Committed(k).Offset}
	m.offsets.Write(k, nil, nil)
	return lost
}

func (m *Machine) reportExpired(expired []GroupStats) {
	if len(expired) > 0 && m.onExpiry != nil {
		m.onExpiry(expired)
	}
}

// overdue reports whether the retention of an offset has ended, and when.
func (m *Machine) overdue(g shard.Group, k offsets.Key) (at int64, overdue bool) {
	// A wall clock that jumps ahead makes nothing old, nor does one that was ahead when the broker began.
	now := min(m.env.Now.Steady, m.env.Now.Earliest())
	at, expires := m.expiry(g, k)
	if !expires {
		return 0, false
	}

	at -= m.datedAhead(g, k, now)
	return at, now >= at
}

// idleOffset identifies an offset and the time from which its retention counts.
type idleOffset struct {
	key   offsets.Key
	start int64
}

// datedAhead returns by how much, at least, a wrong clock has postponed the expiry of an offset.
func (m *Machine) datedAhead(g shard.Group, k offsets.Key, now int64) int64 {
	o := m.offsets.Committed(k)
	start := o.Committed
	if o.Expires < 0 {
		start, _ = g.RetentionStart(start)
	}
	return start - m.future.Limit(idleOffset{k, start}, start, now, m.env.Now.Steady)
}

// expiry returns the wall time at which the retention of an offset ends if the group stays as it is.
func (m *Machine) expiry(g shard.Group, k offsets.Key) (at int64, expires bool) {
	if m.offsets.IsPending(k) || g.Subscribed(k.Topic) || m.cluster.awaits(k.Topic, k.Group) {
		return 0, false
	}
	o := m.offsets.Committed(k)
	start, expires := g.RetentionStart(o.Committed)
	if o.Expires >= 0 {
		return o.Expires, expires
	}
	return units.Add(start, m.cfg.OffsetRetentionMs), expires
}
