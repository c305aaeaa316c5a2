package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyKafkaSettingsAreCopyable(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("table", 1, "cleanup.policy", "compact", "retention.ms", "-1", "index.keys", "key", "sluice.durability", "relaxed")
	r.create("view", 1, "view.source", "table", "view.filter", europe)
	r.create("queue", 1, "retention.policy", "acked", "retention.acked.groups", "g", "retention.bytes", "5000000")
	c := r.dial()
	for topic, want := range map[string]string{
		"table": "cleanup.policy=compact retention.ms=-1",
		"view":  "cleanup.policy=compact retention.ms=-1",
		"queue": "retention.bytes=5000000 retention.ms=-1",
	} {
		var copied []string
		for _, e := range c.describe(4, aTopic, topic).Configs {
			if !e.ReadOnly && e.Source < kmsg.ConfigSourceStaticBrokerConfig {
				copied = append(copied, e.Name+"="+unnull(e.Value))
			}
		}
		if got := strings.Join(copied, " "); got != want {
			t.Errorf("%s: got %s, want %s", topic, got, want)
		}
	}
}
