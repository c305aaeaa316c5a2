package meta

import (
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

func (u topicUsage) add(settings map[string]string, author *Author, parts []Partition) {
	u[everyBroker] += topicBytes + int64(author.groupBytes())
	for name, value := range settings {
		u[everyBroker] += int64(len(name) + len(value))
	}
	if isView(settings) {
		return
	}
	for _, p := range parts {
		for _, broker := range p.Target() {
			u[broker] += replicaBytes
		}
	}
}

// chargeTopic admits a topic or further partitions, unless they take a user past its limit on a broker. A command has one user.
func chargeTopic(e *execution, user string, limit int64, settings map[string]string, author *Author, parts []Partition) error {
	if user == "" {
		return nil
	}
	if e.topicUsage == nil {
		e.topicUsage = topicUsage{}
		for t := range e.image.Topics() {
			if t.user == user {
				e.topicUsage.add(t.Config, t.author, t.Partitions)
			}
		}
	}
	next := maps.Clone(e.topicUsage)
	next.add(settings, author, parts)
	for broker, bytes := range next {
		if bytes > max(limit, e.topicUsage[broker]) {
			return kafkaproto.Faultf(kerr.PolicyViolation, "%s would exceed its limit for topics and partitions, %d replicas per broker: "+
				"delete unused topics, or raise sluice.user.max.bytes (%d; 0 is no limit)", user, limit/replicaBytes, limit)
		}
	}
	e.topicUsage = next
	return nil
}
