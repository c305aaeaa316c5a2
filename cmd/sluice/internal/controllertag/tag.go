package controllertag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/quorum"
)

const tag uint32 = 0x51F2

// Controller is a node with process.roles=controller.
type Controller struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Rack    string `json:"rack"`
	Up      bool   `json:"up"`
	// Active is true for the leader of the metadata quorum.
	Active bool `json:"active"`
}

// Put stores the controllers. A request carries none.
func Put(tags *kmsg.Tags, all []Controller) {
	encoded, _ := json.Marshal(all) // strings, numbers and booleans always encode
	tags.Set(tag, encoded)
}

// Has reports whether the tag is present.
func Has(tags *kmsg.Tags) (found bool) {
	tags.Each(func(key uint32, _ []byte) { found = found || key == tag })
	return found
}

// Get returns the controllers, or nil if the tag is missing or malformed.
func Get(tags *kmsg.Tags) (all []Controller) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag && json.Unmarshal(value, &all) != nil {
			all = nil
		}
	})
	return all
}

// PutVerdict stores a verdict. That of a request is empty.
func PutVerdict(tags *kmsg.Tags, v quorum.Verdict) {
	encoded, _ := json.Marshal(v) // strings, numbers and booleans always encode
	tags.Set(tag, encoded)
}

// GetVerdict returns an empty verdict if the tag is missing or malformed.
func GetVerdict(tags *kmsg.Tags) (v quorum.Verdict) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag && json.Unmarshal(value, &v) != nil {
			v = quorum.Verdict{}
		}
	})
	return v
}
