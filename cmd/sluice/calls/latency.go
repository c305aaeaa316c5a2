package calls

import "github.com/sluicelog/sluice/cmd/sluice/calls/activity"

// Latency is the tag of DescribeCluster that has the broker's recent produce latency.
const Latency Tag[Empty, LatencyReport] = 0x5347

// LatencyReport is empty and Denied if the client lacks Describe on the cluster.
type LatencyReport struct {
	Latency    activity.Latency     `json:"latency"`
	Denied     bool                 `json:"denied,omitempty"`
	RoundTrips []activity.RoundTrip `json:"round_trips,omitempty"`
}
