package assign

import (
	"fmt"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

// TopicJSON is the part of a Set in one topic. Records name a topic only by its ID.
type TopicJSON struct {
	TopicID    string  `json:"topic_id"`
	Partitions []int32 `json:"partitions"`
}

// JSON groups the set by topic.
func (s Set) JSON() []TopicJSON {
	all := []TopicJSON{}
	for _, t := range s.ByTopic() {
		all = append(all, TopicJSON{t.ID.String(), t.Indexes})
	}
	return all
}

// RecordJSON renders the value of a record of a Plan.
func (l *Layout) RecordJSON(recordType int16, value []byte) ([]byte, error) {
	p := NewPlan(nil, l, "")
	err := p.Apply(shard.Key{RecordType: recordType}, value)
	switch recordType {
	case l.Epoch:
		return shard.JSON(shard.GroupEpoch(p.Epoch, p.hash), err)
	case l.TargetEpoch:
		return shard.JSON(shard.TargetEpoch(p.TargetEpoch, p.AssignedAt), err)
	case l.Target:
		return shard.JSON(struct {
			Assigned []TopicJSON `json:"assigned"`
		}{p.targets[""].JSON()}, err)
	}
	return nil, fmt.Errorf("only Kafka writes record type %d", recordType)
}
