package feature

import "github.com/sluicelog/sluice/kafkaproto"

// StatusTag is a tagged field of UpdateFeatures. If a request carries it, the response carries a Status in
// JSON under the same tag. Kafka, and brokers that support only Base, ignore the tag.
const StatusTag uint32 = 0x51F0

// Status reports the finalized level and the level of every registered broker.
type Status struct {
	Finalized Level          `json:"finalized"`
	Brokers   []BrokerStatus `json:"brokers"`
}

// BrokerStatus describes one registered broker.
type BrokerStatus struct {
	ID kafkaproto.NodeID `json:"id"`
	// Supported is the highest level in the broker's latest registration.
	Supported Level `json:"supported"`
	Online    bool  `json:"online"`
	// Controller is true for a dedicated controller.
	Controller bool `json:"controller,omitempty"`
}
