package calls

// Traffic is the tag of DescribeCluster that has the rates by which the active controller balances. The response then
// lists no brokers. It needs Describe on the cluster, and omits the topics that the client may not describe.
const Traffic Tag[Empty, TrafficReport] = 0x53B0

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
