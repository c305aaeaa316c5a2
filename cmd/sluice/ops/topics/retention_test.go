package topics

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLateExpiry(t *testing.T) {
	const defaults = "cleanup.policy=delete retention.ms=700 segment.ms=700 max.compaction.lag.ms=9223372036854775807"
	for _, c := range []struct {
		broker, topic string
		want          bool
	}{
		{},
		{topic: "retention.ms=10", want: true},
		{topic: "retention.ms=0", want: true},
		{broker: "retention.ms=10", want: true},
		{topic: "retention.ms=10 retention.bytes=1", want: true},
		{topic: "retention.ms=10 segment.ms=10"},
		{topic: "retention.ms=-1"},
		{topic: "retention.ms=10 view.source=other"},
		{topic: "retention.ms=10 cleanup.policy=compact"},
		{topic: "retention.ms=10 cleanup.policy=compact,delete", want: true},
		{topic: "retention.ms=10 cleanup.policy=compact,delete max.compaction.lag.ms=5"},
		{topic: "retention.ms=10 max.compaction.lag.ms=5", want: true},
		{broker: "retention.ms=10", topic: "retention.policy=acked"},
		{topic: "retention.ms=10 retention.policy=acked", want: true},
	} {
		var configs []kmsg.DescribeConfigsResponseResourceConfig
		add := func(settings string, source kmsg.ConfigSource) {
			for setting := range strings.FieldsSeq(settings) {
				name, value, _ := strings.Cut(setting, "=")
				configs = append(configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: source})
			}
		}
		add(defaults+" "+c.broker, kmsg.ConfigSourceStaticBrokerConfig)
		add(c.topic, kmsg.ConfigSourceDynamicTopicConfig)
		if got := lateExpiry(configs); (got != nil) != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
	if got := lateExpiry(nil); got != nil {
		t.Errorf("without settings: got %+v", got)
	}
}
