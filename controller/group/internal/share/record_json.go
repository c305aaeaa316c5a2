package share

import (
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

type metadataJSON struct {
	shard.MemberJSON
	Topics []string `json:"topics,omitempty"`
}

type assignmentJSON struct {
	Epoch         int32              `json:"epoch"`
	PreviousEpoch int32              `json:"previous_epoch"`
	Assigned      []assign.TopicJSON `json:"assigned"`
}

// RecordJSON renders the value of a record of a share group.
func RecordJSON(recordType int16, value []byte) ([]byte, error) {
	switch recordType {
	case metadataRecord:
		d, err := decodeMetadata(value)
		return shard.JSON(metadataJSON{shard.MemberJSON{Rack: d.rack, ClientID: d.client.ID, Host: d.client.Host}, d.topics}, err)
	case assignmentRecord:
		a, err := decodeAssignment(value)
		return shard.JSON(assignmentJSON{a.epoch, a.previousEpoch, a.assigned.JSON()}, err)
	}
	return layout.RecordJSON(recordType, value)
}
