package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/api/internal/referral"
	"github.com/sluicelog/sluice/kafkaproto"
)

// answerMetadata responds, closes the connection, or looks again after a pause that doubles.
func (b *Broker) answerMetadata(r *Request, req *kmsg.MetadataRequest, failed map[string]error, waited time.Duration) {
	resp := b.metadataAnswer(r, req, failed)
	facts := b.metadataFacts(r, req, resp)
	facts.Waited = waited

	switch d := r.Info().activity.referral.decide(facts); d.Action {
	case referral.Close:
		r.Close("")
	case referral.Wait:
		pause := waited + electionLook
		b.Clock.AfterFunc(pause, func() { b.answerMetadata(r, req, failed, waited+pause) })
	case referral.Respond:
		applyDecision(resp, d)
		b.tagReplicas(req, resp)
		r.Respond(resp)
	}
}

func applyDecision(resp *kmsg.MetadataResponse, d referral.Decision) {
	resp.ThrottleMillis = int32(d.Throttle.Milliseconds())
	for _, guess := range d.Guesses {
		p := &resp.Topics[guess.At.Topic].Partitions[guess.At.Partition]
		p.ErrorCode = 0
		p.Leader = int32(guess.Node)
		if guess.Node != referral.NoNode {
			p.LeaderEpoch = int32(guess.Epoch)
		}
	}
}

// metadataFacts gathers what the decision on a response depends on. For a healthy cluster it allocates nothing.
func (b *Broker) metadataFacts(r *Request, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) referral.Metadata {
	m := referral.Metadata{
		Client:       r.referralClient(),
		AllTopics:    len(req.Topics) == 0,
		Isolated:     b.isolated(),
		Reconnecting: b.namesReconnecting(resp),
	}
	if m.Isolated {
		controller := b.Controller.Leadership().Leader
		m.Now = b.Clock.Steady()
		m.CarriesRecords = r.Info().activity.referral.carriesRecords.Load()
		m.Referable = r.referable()
		m.Survivor = b.Cluster.Survivor(b.Controller.Image().Brokers())
		m.HearsController = controller >= 0 && b.hears(controller)
		m.Listed = idsOf(b.nodes(r.Conn))
	}

	for i := range resp.Topics {
		if t := b.topicFacts(&resp.Topics[i], i, m.Isolated); m.Isolated || len(t.Entries) > 0 {
			m.Topics = append(m.Topics, t)
		}
	}
	return m
}

// topicFacts returns the partitions without a leader, or all.
func (b *Broker) topicFacts(t *kmsg.MetadataResponseTopic, index int, all bool) referral.Topic {
	facts := referral.Topic{Unknown: t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.UnknownTopicID.Code}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		leaderless := p.ErrorCode == kerr.LeaderNotAvailable.Code
		if !leaderless && !all {
			continue
		}

		id := b.storedAs(t.TopicID, p.Partition)
		facts.Entries = append(facts.Entries, referral.Entry{
			Electing:  leaderless && !b.cutOffFrom(id) && b.electing(id),
			Partition: b.partitionFacts(id),
			At:        referral.Position{Topic: index, Partition: i},
			Named:     kafkaproto.NodeID(p.Leader),
		})
	}
	return facts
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
	links, ok := b.Peers.(peerLinks)
	if !ok {
		return false
	}

	for _, broker := range resp.Brokers {
		if !links.Reconnecting(kafkaproto.NodeID(broker.NodeID)) {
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
