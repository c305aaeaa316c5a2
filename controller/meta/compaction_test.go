package meta

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

func TestMayCompact(t *testing.T) {
	plain, compacting := &Defaults{}, &Defaults{Values: map[string]string{"log.cleanup.policy": "compact"}}

	for name, c := range map[string]struct {
		policy  string
		brokers []*Defaults
		want    bool
	}{
		"no setting":              {brokers: []*Defaults{plain, plain}},
		"the topic's":             {policy: "delete,compact", brokers: []*Defaults{plain}, want: true},
		"one broker's":            {brokers: []*Defaults{plain, compacting}, want: true},
		"an overridden default":   {policy: "delete", brokers: []*Defaults{compacting, nil}},
		"an unknown default":      {brokers: []*Defaults{plain, nil}, want: true},
		"no broker is registered": {want: true},
	} {
		image := *newMachine(t, nil).image
		for n, defaults := range c.brokers {
			image.putNode(Node{ID: kafkaproto.NodeID(n + 1), Directory: fmt.Sprint("dir", n), Defaults: defaults})
		}

		topic := &Topic{Config: map[string]string{}}
		if c.policy != "" {
			topic.Config["cleanup.policy"] = c.policy
		}
		if got := image.MayCompact(topic); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
