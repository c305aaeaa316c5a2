package topics

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
)

// LateExpiry describes a topic whose segments stay open for longer than its retention. Only whole segments expire, so
// steady writes keep old records.
type LateExpiry struct {
	RetentionMs, SegmentMs int64
}

// lateExpiry returns nil for the defaults, which are equal, and for a topic whose records do not expire by age.
func lateExpiry(configs []kmsg.DescribeConfigsResponseResourceConfig) *LateExpiry {
	values := make(map[string]string, len(configs))
	overridden := false
	for _, c := range configs {
		values[c.Name] = *cmp.Or(c.Value, new(""))
		if c.Name == "retention.ms" {
			overridden = c.Source == kmsg.ConfigSourceDynamicTopicConfig
		}
	}
	millis := func(name string) int64 {
		ms, err := strconv.ParseInt(values[name], 10, 64)
		if err != nil {
			return -1
		}
		return ms
	}

	policy := values["cleanup.policy"]
	expires, compacted := strings.Contains(policy, "delete"), strings.Contains(policy, "compact")
	if values[config.RetentionPolicyKey] == "acked" {
		expires, compacted = overridden, false
	}
	late := LateExpiry{RetentionMs: millis("retention.ms"), SegmentMs: millis("segment.ms")}
	rollMs := late.SegmentMs
	if compacted {
		rollMs = min(rollMs, millis("max.compaction.lag.ms"))
	}

	if !expires || values[config.ViewSource] != "" || late.RetentionMs < 0 || rollMs <= late.RetentionMs {
		return nil
	}
	return &late
}
