package replicatag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const tag uint32 = 0x51E0

// State is the replication state of a partition.
type State struct {
	// CaughtUp lists the brokers whose replicas have caught up. Only the leader sets it.
	CaughtUp []int32 `json:"caught_up,omitempty"`
	// Failover is true if the partition has two replicas and may continue on one.
	Failover bool `json:"failover,omitempty"`
	// Eligible lists the brokers that hold every committed record of a two-replica partition.
	Eligible []int32 `json:"eligible,omitempty"`
	// Intact is true if the responding broker has no evidence that its own replica is corrupt or lost.
	Intact bool `json:"intact,omitempty"`
	// Lost lists the brokers whose replicas the controller has marked as lost, and Rebuilding those that have a replacement.
	Lost       []int32 `json:"lost,omitempty"`
	Rebuilding []int32 `json:"rebuilding,omitempty"`
	// SoleVoter is true if the leader is the only voter, as after an unclean recovery. Only the leader sets it.
	SoleVoter bool `json:"sole_voter,omitempty"`
}

// Put stores a state. A request carries the zero State.
func Put(tags *kmsg.Tags, s State) {
	value, _ := json.Marshal(s) // State has no field that can fail to encode.
	tags.Set(tag, value)
}

// Has reports whether the tag is present, without decoding it.
func Has(tags *kmsg.Tags) (found bool) {
	tags.Each(func(key uint32, _ []byte) { found = found || key == tag })
	return found
}

// Get returns false if the tag is missing or malformed.
func Get(tags *kmsg.Tags) (s State, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			ok = json.Unmarshal(value, &s) == nil
		}
	})
	return s, ok
}
