package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// referMetadata ends a request if the rest of the cluster may know better than its response. It reports whether it did.
func (b *Broker) referMetadata(r *Request, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) bool {
	if !b.isolated() || !slices.ContainsFunc(resp.Topics, b.uncertainTopic) {
		return false
	}

	inUse := r.Info().activity.referral.carriesRecords.Load() && slices.ContainsFunc(resp.Topics, b.keepsPartitionOf)

	// A producer may not have sent its first record yet.
	lost := func(t kmsg.MetadataResponseTopic) bool { return b.uncertainTopic(t) && !b.keepsPartitionOf(t) }
	usable := len(req.Topics) > 0 && !slices.ContainsFunc(resp.Topics, lost)
	if !inUse && !usable && r.dismiss() {
		return true
	}

	if r.needsGuess() {
		listed := b.nodes(r.Conn)
		for _, t := range resp.Topics {
			b.guessLeaders(t, listed, len(req.Topics) == 0)
		}
	}
	b.tagReplicas(req, resp)
	r.Respond(resp)
	return true
}

// storedAs returns the partition that holds the records of a topic's or a view's partition.
func (b *Broker) storedAs(topic kafkaproto.TopicID, partition int32) kafkaproto.PartitionID {
	if t, err := b.topic("", topic, true); err == nil {
		return t.PartitionID(partition)
	}
	return kafkaproto.PartitionID{Topic: topic, Partition: partition}
}

// uncertainTopic reports whether a topic may have been created, or may have elected a leader, without this isolated broker.
func (b *Broker) uncertainTopic(t kmsg.MetadataResponseTopic) bool {
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.UnknownTopicID.Code {
		controller := b.Controller.Leadership().Leader
		return controller < 0 || !b.hears(controller)
	}
	return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return b.cutOffFrom(b.storedAs(t.TopicID, p.Partition))
	})
}

// hasLastingLeader reports whether a partition has a leader that is not about to step down for lack of a majority.
func (b *Broker) hasLastingLeader(topic kafkaproto.TopicID, p kmsg.MetadataResponseTopicPartition) bool {
	return p.Leader >= 0 && !b.losesLeadership(b.storedAs(topic, p.Partition))
}

// keepsPartitionOf reports whether this broker is the lasting leader of one of a topic's partitions.
func (b *Broker) keepsPartitionOf(t kmsg.MetadataResponseTopic) bool {
	return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader == int32(b.NodeID) && b.hasLastingLeader(t.TopicID, p)
	})
}

// guessLeaders removes the errors that make a client discard the response, and with it the other brokers. A client that
// asks for all topics refreshes on a timer and fails its sends meanwhile, so it also gets the presumed leaders.
func (b *Broker) guessLeaders(t kmsg.MetadataResponseTopic, listed []brokerAddress, allTopics bool) {
	writable := func(p kmsg.MetadataResponseTopicPartition) bool { return b.hasLastingLeader(t.TopicID, p) }
	if slices.ContainsFunc(t.Partitions, writable) {
		return // Producers of records without keys avoid the other partitions.
	}

	for i := range t.Partitions {
		p := &t.Partitions[i]
		id := b.storedAs(t.TopicID, p.Partition)
		if !b.cutOffFrom(id) {
			continue
		}

		p.ErrorCode = 0
		p.Leader = -1
		if presumed := b.presumedLeaders(id, listed); allTopics && len(presumed) > 0 {
			last, _ := b.knownLeader(id)
			p.Leader = presumed[0].id
			p.LeaderEpoch = int32(last.Term) // A client that knows of a later election ignores the guess.
		}
	}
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
