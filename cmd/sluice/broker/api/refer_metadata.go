package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/referral"
	"github.com/sluicelog/sluice/kafkaproto"
)

// metadataOp is a Metadata request whose topics have been created, and which may wait for leaders.
type metadataOp struct {
	leaderWait
	req    *kmsg.MetadataRequest
	failed map[string]error // the topics that could not be created
	held   map[kafkaproto.PartitionID]bool

	arrived time.Duration // by the monotonic clock
	large   bool          // It is wide, and dropIfOverdrawn applies to the size of its response.
}

func (b *Broker) newMetadataOp(r *Request, req *kmsg.MetadataRequest, failed map[string]error) *metadataOp {
	op := &metadataOp{leaderWait: leaderWait{r: r, slots: b.slotsFor(req)}, req: req, failed: failed, arrived: b.Clock.Steady()}
	op.resume = func() { op.decideInSlot() }
	return op
}

// decide responds, closes the connection or parks the request. It does not block, and reports whether it has discarded
// a response in order to wait for an election.
func (op *metadataOp) decide() (discarded bool) {
	if op.awaitsReaders() {
		return false
	}

	b := op.r.broker
	list := b.newLeaderList()
	defer list.release()

	resp := b.metadataAnswer(op.r, op.req, op.failed, list)
	defer metadataTopics.put(resp.Topics)

	partitions := metadataPartitions.get(list.size)[:list.size]
	defer metadataPartitions.put(partitions)

	leaderless := addPartitions(resp, list, partitions)
	conn := &op.r.Info().activity.referral
	facts := op.facts(resp, list, leaderless)

	op.memory.Release()
	d := conn.decide(facts)
	if d.Action == referral.Wait && !op.reserve(len(op.held)+len(d.Held)) {
		facts.Hurried = true
		d = conn.decide(facts)
	}

	switch d.Action {
	case referral.Close:
		op.r.Close("")
	case referral.Wait:
		op.hold(list, d)
		op.pause()
	case referral.Respond:
		if op.slots == b.listings.wide && !op.large {
			op.large = likelySize(resp) > unreservedCost
			if op.awaitsReaders() {
				return false
			}
		}

		applyDecision(resp, d)
		b.tagReplicas(op.req, resp)
		op.r.Respond(resp)
	}
	return d.Action == referral.Wait
}

// maxAwaited bounds the partitions that a waiting request checks, because it does so without a slot. Once this sample has
// leaders, the next decision finds those that still lack one.
const maxAwaited = 64

func (op *metadataOp) hold(list *leaderList, d referral.Decision) {
	idAt := func(at referral.Position) kafkaproto.PartitionID {
		return kafkaproto.PartitionID{Topic: list.topics[at.Topic].id, Partition: int32(at.Partition)}
	}

	if op.held == nil {
		op.held = make(map[kafkaproto.PartitionID]bool, len(d.Held))
	}
	for _, at := range d.Held {
		op.held[idAt(at)] = true
	}

	step := (len(d.Awaited) + maxAwaited - 1) / maxAwaited
	for i := len(d.Awaited) - 1; i >= 0; i -= step {
		op.awaited = append(op.awaited, idAt(d.Awaited[i]))
	}
}

func applyDecision(resp *kmsg.MetadataResponse, d referral.Decision) {
	for _, guess := range d.Guesses {
		p := &resp.Topics[guess.At.Topic].Partitions[guess.At.Partition]
		p.ErrorCode = 0
		p.Leader = int32(guess.Node)
		p.LeaderEpoch = int32(guess.Epoch)
	}
}

// facts gathers what the decision on a response depends on. For a healthy cluster it allocates nothing.
func (op *metadataOp) facts(resp *kmsg.MetadataResponse, list *leaderList, leaderless bool) referral.Metadata {
	r, b := op.r, op.r.broker
	m := referral.Metadata{
		Client:       r.referralClient(),
		AllTopics:    len(op.req.Topics) == 0,
		Waited:       op.waited,
		Isolated:     b.isolated(),
		Reconnecting: b.namesReconnecting(resp),
	}
	if m.Isolated {
		controller := b.Controller.Leadership().Leader
		m.Now = b.Clock.Steady()
		conn := &r.Info().activity.referral
		m.CarriesRecords = conn.carriesRecords.Load()
		m.Coordinated = conn.coordinated.Load() && !conn.greeted.Load()
		m.Referable = r.referable()
		m.Survivor = b.Cluster.Survivor(b.Controller.Image().Brokers())
		m.HearsController = controller >= 0 && b.hears(controller)
		m.Listed = idsOf(b.nodes(r.Conn))
	}

	if !m.Isolated && !leaderless {
		return m
	}

	list.read() // A partition may just have got a leader.
	for i := range resp.Topics {
		if t := topicFacts(list, &resp.Topics[i], i, m.Isolated, op.held); m.Isolated || len(t.Entries) > 0 {
			m.Topics = append(m.Topics, t)
		}
	}
	if len(m.Topics) > 0 {
		m.Patience = op.patience()
	}
	return m
}

// topicFacts returns the partitions without a leader, or all if this broker is isolated.
func topicFacts(
	list *leaderList, t *kmsg.MetadataResponseTopic, index int, isolated bool, held map[kafkaproto.PartitionID]bool,
) referral.Topic {
	facts := referral.Topic{Unknown: t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.UnknownTopicID.Code}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		leaderless := p.ErrorCode == kerr.LeaderNotAvailable.Code
		if !leaderless && !isolated {
			continue
		}

		var known knownPartition
		list.findLeader(&known, index, i)
		partition := known.facts(&list.brokers, isolated)
		facts.Entries = append(facts.Entries, referral.Entry{
			Electing:  leaderless && !partition.CutOff() && known.electing(&list.brokers),
			Partition: partition,
			At:        referral.Position{Topic: index, Partition: i},
			Named:     kafkaproto.NodeID(p.Leader),
			Held:      held[known.id],
			Overtaken: leaderless && list.brokers.b.hasRecordAfter(known.id, known.last.Term),
		})
	}
	return facts
}

// hasRecordAfter reports whether this broker's replica has a committed record of a later leader epoch.
func (b *Broker) hasRecordAfter(id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) bool {
	p := b.Engine.ByID(id)
	return p != nil && p.Offline() == nil && p.Log().EpochOf(p.HighWatermark()-1) > epoch
}

// storedAs returns the partition that holds the records of a topic's or a view's partition.
func (b *Broker) storedAs(topic kafkaproto.TopicID, partition int32) kafkaproto.PartitionID {
	if t, err := b.topic("", topic, true); err == nil {
		return t.PartitionID(partition)
	}
	return kafkaproto.PartitionID{Topic: topic, Partition: partition}
}

// namesReconnecting reports whether a response names a leader whose connection has just broken. Clients notice a killed
// broker as early as this one does, and franz-go keeps an outdated response for 5 s.
func (b *Broker) namesReconnecting(resp *kmsg.MetadataResponse) bool {
	if b.Peers == nil {
		return false
	}

	for _, broker := range resp.Brokers {
		if !b.Peers.Reconnecting(kafkaproto.NodeID(broker.NodeID)) {
			continue
		}

		ledThere := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == broker.NodeID }
		for _, t := range resp.Topics {
			if slices.ContainsFunc(t.Partitions, ledThere) {
				return true
			}
		}
	}
	return false
}
