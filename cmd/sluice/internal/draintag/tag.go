package draintag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const tag uint32 = 0x51F3

// Count is a number of assigned replicas. It includes those of canceled reassignments until their leaders have removed them.
type Count struct {
	Replicas int `json:"replicas"`
	// Hidden is the part of Replicas in topics that the client may not describe.
	Hidden int `json:"hidden,omitempty"`
}

// Counts holds the brokers that have replicas, by id.
type Counts map[int32]Count

// Set adds the tag without a value.
func Set(tags *kmsg.Tags) { tags.Set(tag, []byte{}) }

// Has reports whether the tag is present.
func Has(tags *kmsg.Tags) (found bool) {
	tags.Each(func(key uint32, _ []byte) { found = found || key == tag })
	return found
}

// Put stores the counts.
func Put(tags *kmsg.Tags, c Counts) {
	encoded, _ := json.Marshal(c) // numbers always encode
	tags.Set(tag, encoded)
}

// Get returns the counts, or nil if the tag is missing or malformed.
func Get(tags *kmsg.Tags) (c Counts) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag && json.Unmarshal(value, &c) != nil {
			c = nil
		}
	})
	return c
}
