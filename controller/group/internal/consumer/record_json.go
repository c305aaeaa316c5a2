package consumer

import (
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

type metadataJSON struct {
	shard.MemberJSON
	Topics             []string `json:"topics,omitempty"`
	Expression         string   `json:"expression,omitempty"`
	RebalanceTimeoutMs int32    `json:"rebalance_timeout_ms"`
	Assignor           string   `json:"assignor,omitempty"`
	SessionTimeoutMs   int32    `json:"classic_session_timeout_ms,omitempty"`
	Protocols          []string `json:"classic_protocols,omitempty"`
}

type assignmentJSON struct {
	Epoch         int32              `json:"epoch"`
	PreviousEpoch int32              `json:"previous_epoch"`
	State         string             `json:"state"`
	Assigned      []assign.TopicJSON `json:"assigned"`
	Revoking      []assign.TopicJSON `json:"revoking"`
}

type regexJSON struct {
	Topics []string `json:"topics"`
}

var memberStateNames = map[memberState]string{stable: "stable", unrevoked: "unrevoked partitions", unreleased: "unreleased partitions"}

// RecordJSON renders the value of a record of a consumer group.
func RecordJSON(recordType int16, value []byte) ([]byte, error) {
	switch recordType {
	case metadataRecord:
		d, err := decodeMetadata(value)
		shown := metadataJSON{
			MemberJSON: shard.MemberJSON{InstanceID: d.instance, Rack: d.rack, ClientID: d.client.ID, Host: d.client.Host},
			Topics:     d.topics, Expression: d.regex, RebalanceTimeoutMs: d.rebalanceTimeout, Assignor: d.assignor,
			SessionTimeoutMs: d.sessionTimeout,
		}
		for _, o := range d.offers {
			shown.Protocols = append(shown.Protocols, o.Name)
		}
		return shard.JSON(shown, err)
	case assignmentRecord:
		a, err := decodeAssignment(value)
		state := shard.NameOf(a.state, memberStateNames)
		return shard.JSON(assignmentJSON{a.epoch, a.previousEpoch, state, a.assigned.JSON(), a.revoking.JSON()}, err)
	case regexRecord:
		x, err := decodeRegex(value)
		return shard.JSON(regexJSON{append([]string{}, x.topics...)}, err)
	}
	return layout.RecordJSON(recordType, value)
}
