package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// guessThrottle makes a client that prefers an idle connection choose another one. It exceeds the backoff between two
// Metadata requests, and need not follow the distance.
const guessThrottle = 2 * time.Second

// referMetadata ends a request if the rest of the cluster may know better than its response. It reports whether it did.
func (b *Broker) referMetadata(r *Request, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) bool {
	if !b.isolated() || !slices.ContainsFunc(resp.Topics, b.uncertainTopic) {
		return false
	}

	inUse := r.Info().activity.referral.carriesRecords.Load() && slices.ContainsFunc(resp.Topics, b.keepsPartitionOf)

	// A producer may not have sent its first record yet.
	lost := func(t kmsg.MetadataResponseTopic) bool { return b.uncertainTopic(t) && !b.keepsPartitionOf(t) }
	usable := len(req.Topics) > 0 && !slices.ContainsFunc(resp.Topics, lost)
	insists := false
	switch {
	case inUse || usable:
	case b.closeMayEndClient(r, resp):
		insists = r.referable() && r.Info().activity.referral.insists(b.Clock.Steady())
	case r.dismiss():
		return true
	}

	if insists {
		resp.ThrottleMillis = int32(guessThrottle.Milliseconds())
	}
	if insists || r.needsGuess() {
		listed := b.nodes(r.Conn)
		for _, t := range resp.Topics {
			b.guessLeaders(t, listed, insists || len(req.Topics) == 0)
		}
	}
	b.tagReplicas(req, resp)
	r.Respond(resp)
	return true
}

// closeMayEndClient reports whether a guess must replace the closing of a connection. librdkafka reports that all brokers
// are down when it loses its last connection, and programs such as kcat then exit.
func (b *Broker) closeMayEndClient(r *Request, resp *kmsg.MetadataResponse) bool {
	withoutEpochs := r.Version <= 4
	switch {
	case !withoutEpochs && r.Version != 9 && r.Version < 12: // librdkafka sends none of these.
		return false
	case b.Cluster.Survivor(b.Controller.Image().Brokers()):
		return true
	case slices.ContainsFunc(resp.Topics, isUnknownTopic): // It has no leader to guess.
		return false
	}

	// A client that knows the epoch may ignore a guess, so its connection from before the fault is closed. It reconnects
	// before it has given up brokers that are merely silent.
	return withoutEpochs || r.Info().activity.referral.openedIsolated
}

func isUnknownTopic(t kmsg.MetadataResponseTopic) bool {
	return t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.UnknownTopicID.Code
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
	if isUnknownTopic(t) {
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

// guessLeaders removes the errors that make a client discard the response, and with it the other brokers. With presume,
// it also names the presumed leaders: a client that asks for all topics refreshes on a timer and fails its sends meanwhile,
// and one that insists connects to no other broker without a reason.
func (b *Broker) guessLeaders(t kmsg.MetadataResponseTopic, listed []brokerAddress, presume bool) {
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
		if presumed := b.presumedLeaders(id, listed); presume && len(presumed) > 0 {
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
