package queuetag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/share"
)

const tag uint32 = 0x51E1

// Stuck is a share partition that makes no progress.
type Stuck struct {
	Group     string      `json:"group"`
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	Cause     share.Cause `json:"cause"`
	// Detail is empty if the client may not see it.
	Detail string `json:"detail,omitempty"`
}

// Put stores a list. A request carries an empty one.
func Put(tags *kmsg.Tags, all []Stuck) {
	value, _ := json.Marshal(all) // Stuck has no field that can fail to encode.
	tags.Set(tag, value)
}

// Has reports whether the tag is present, without decoding it.
func Has(tags *kmsg.Tags) (found bool) {
	tags.Each(func(key uint32, _ []byte) { found = found || key == tag })
	return found
}

// Get returns an empty list if the tag is missing.
func Get(tags *kmsg.Tags) (all []Stuck, err error) {
	tags.Each(func(key uint32, value []byte) {
		if key == tag {
			err = json.Unmarshal(value, &all)
		}
	})
	return all, err
}
