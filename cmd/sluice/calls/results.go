package calls

import (
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
)

// SelfReport describes a node and the connection on which it was asked.
type SelfReport struct {
	Node int32 `json:"node"`
	// Advertised is the node's address for the clients of this listener. It is empty on a controller's listener.
	Advertised string `json:"advertised,omitempty"`
	// Client is the address from which the connection arrived. After a proxy, it differs from the client's own.
	Client string `json:"client"`
	// Unready names the checks of /readyz that fail.
	Unready []string `json:"unready,omitempty"`
}

// NodeReport is a node's part of a report. It holds no records and no secrets.
type NodeReport struct {
	Files map[string][]byte `json:"files"`
	// Missing has the reason for each file that the node could not produce.
	Missing []string `json:"missing,omitempty"`
}

// TrafficReport has either the rates or an Error.
type TrafficReport struct {
	Error string `json:"error,omitempty"`
	// Enabled is the controller's sluice.balancer.traffic.enable.
	Enabled bool `json:"enabled,omitempty"`
	// SaturatedMs holds, by broker, how long its disk has been saturated.
	SaturatedMs map[int32]int64 `json:"saturated_ms,omitempty"`
	// Topics holds the partitions that have traffic.
	Topics map[string]map[int32]PartitionRates `json:"topics,omitempty"`
}

// PartitionRates are the bytes per second written and read now, and then the lasting ones. An array keeps the response
// of a large cluster short.
type PartitionRates [4]float32

// LatencyReport is empty and Denied if the client lacks Describe on the cluster.
type LatencyReport struct {
	Latency    activity.Latency     `json:"latency"`
	Denied     bool                 `json:"denied,omitempty"`
	RoundTrips []activity.RoundTrip `json:"round_trips,omitempty"`
}

// Controller is a node with process.roles=controller.
type Controller struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack"`
	Up      bool   `json:"up"`
	// Active is true for the leader of the metadata quorum.
	Active bool `json:"active"`
}

// Count is a number of assigned replicas. It includes those of canceled reassignments until their leaders have removed them.
type Count struct {
	Replicas int `json:"replicas"`
	// Hidden is the part of Replicas in topics that the client may not describe.
	Hidden int `json:"hidden,omitempty"`
	// Restoring is one of the other topics that is being restored. Metadata omits it, and its replicas cannot move yet.
	Restoring string `json:"restoring,omitempty"`
}

// Counts holds the brokers that have replicas, by id.
type Counts map[int32]Count

// DecisionList is empty and Denied if the client lacks Describe on the cluster.
type DecisionList struct {
	Decisions []activity.Decision `json:"decisions,omitempty"`
	Denied    bool                `json:"denied,omitempty"`
}

// ProblemList omits the problems of replication, which a client derives from the metadata of all brokers.
type ProblemList struct {
	Problems []health.Problem `json:"problems"`
	// Partial is true if the client lacks Describe on the cluster.
	Partial bool `json:"partial,omitempty"`
	// Open is empty if Partial is true, and before release 0.13.
	Open []uses.OpenListener `json:"open,omitempty"`
}

// ProgressQuery names a group, and the topics whose traffic is wanted.
type ProgressQuery struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics,omitempty"`
}

// AbandonedGroup is a group that has not used its offsets in some topics for a week or longer.
type AbandonedGroup struct {
	Group string `json:"group"`
	// Whole means that the group has no members and no other offsets.
	Whole bool `json:"whole,omitempty"`
	// UnusedMs says for how long the group has not used each of these topics, by the coordinator's clock.
	UnusedMs map[string]int64 `json:"unused_ms"`
}
