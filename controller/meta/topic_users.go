package meta

import (
	"cmp"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	replicaBytes = 12 << 10 // the heap of an idle replica
	topicBytes   = 1 << 10  // the metadata of a topic or view, without its settings
	// everyBroker stands for the metadata, which all brokers keep.
	everyBroker kafkaproto.NodeID = -1
)

// topicUsage is the memory that one user's topics take, by broker.
type topicUsage map[kafkaproto.NodeID]int64

func topicMetadataBytes(settings map[string]string, author *Author) int64 {
	bytes := topicBytes + int64(author.groupBytes())
	for name, value := range settings {
		bytes += int64(len(name) + len(value))
	}
	return bytes
}

func (u topicUsage) add(settings map[string]string, author *Author, parts []Partition) {
	u[everyBroker] += topicMetadataBytes(settings, author)
	if isView(settings) {
		return
	}
	for _, p := range parts {
		for _, broker := range p.Target() {
			u[broker] += replicaBytes
		}
	}
}

// chargeTopic admits a topic or further partitions, unless they take a user past its limit on a broker.
func chargeTopic(e *execution, user string, limit int64, settings map[string]string, author *Author, parts []Partition) error {
	return chargeTopicUser(e, user, limit, func(u topicUsage) { u.add(settings, author, parts) })
}

// chargeTopicConfig admits a change of a topic's settings or author, unless it takes the topic's user past its limit.
func chargeTopicConfig(e *execution, limit int64, t *Topic, r topicConfigRecord) error {
	next := changed(t.Config, r.Set, r.Delete)
	growth := topicMetadataBytes(next, authorFor(next, cmp.Or(r.Author, t.author))) - topicMetadataBytes(t.Config, t.author)
	if growth <= 0 {
		return nil
	}
	return chargeTopicUser(e, t.user, limit, func(u topicUsage) { u[everyBroker] += growth })
}

func chargeTopicUser(e *execution, user string, limit int64, grow func(topicUsage)) error {
	if user == "" {
		return nil
	}
	if e.topicUsage == nil {
		e.topicUsage = map[string]topicUsage{}
	}
	used := e.topicUsage[user]
	if used == nil {
		used = topicUsage{}
		for t := range e.image.Topics() {
			if t.user == user {
				used.add(t.Config, t.author, t.Partitions)
			}
		}
		e.topicUsage[user] = used
	}
	next := maps.Clone(used)
	grow(next)
	for broker, bytes := range next {
		if bytes > max(limit, used[broker]) {
			return kafkaproto.Faultf(kerr.PolicyViolation, "%s would exceed its limit for topics and partitions, %d replicas per broker: "+
				"delete unused topics, or raise sluice.user.max.bytes (%d; 0 is no limit)", user, limit/replicaBytes, limit)
		}
	}
	e.topicUsage[user] = next
	return nil
}
