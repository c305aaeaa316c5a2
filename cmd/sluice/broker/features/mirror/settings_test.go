package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// described parses "name=value" as an override, and "name~value" as an inherited setting.
func described(override kmsg.ConfigSource, text string) (all []kmsg.DescribeConfigsResponseResourceConfig) {
	for setting := range strings.FieldsSeq(text) {
		at := strings.IndexAny(setting, "=~")
		c := kmsg.DescribeConfigsResponseResourceConfig{Name: setting[:at], Value: new(setting[at+1:]), Source: kmsg.ConfigSourceDefaultConfig}
		if setting[at] == '=' {
			c.Source = override
		}
		all = append(all, c)
	}
	return all
}

func TestTopicSettingsFollow(t *testing.T) {
	const after, before, never = "message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "9223372036854775807"
	defaults := map[string]string{after: "3600000", before: never, "retention.ms": "604800000", minInSync: "2", retentionPolicy: "limits"}
	for source, want := range map[string]string{
		after + "~3600000 segment.ms~5":                                  "map[] []",
		after + "~" + never + " " + before + "~5":                        "map[" + after + ":" + never + " " + before + ":5] []",
		timestampDifference + "~" + never:                                "map[" + after + ":" + never + "] []",
		timestampDifference + "=7 " + after + "~" + never:                "map[" + after + ":7 " + before + ":7] []",
		timestampDifference + "~7 " + after + "=8":                       "map[" + after + ":8 " + before + ":7] []",
		"max.decompressed.message.bytes~9":                               "map[max.decompressed.message.bytes:9] []",
		minInSync + "~1":                                                 "map[] []",
		minInSync + "~3":                                                 "map[min.insync.replicas:3] []",
		"sluice.leader.racks=a,b":                                        "map[] []",
		"sluice.leader.racks~a":                                          "map[] []",
		"sluice.cleanup.suspended=false":                                 "map[] []",
		"retention.ms~5":                                                 "map[retention.ms:5] []",
		"retention.ms~5 retention.policy=acked":                          "map[retention.policy:acked] []",
		"retention.ms=5 retention.policy=acked":                          "map[retention.ms:5 retention.policy:acked] []",
		"message.format.version=2.7 message.downconversion.enable=false": "map[] []",
		"vendor.validation=true vendor.other~1":                          "map[] [vendor.validation]",
		"mirror.source.topic.ids=a":                                      "map[] [mirror.source.topic.ids (needs feature level 6)]",
	} {
		overrides, unsupported := overridesFor(described(kmsg.ConfigSourceDynamicTopicConfig, source), defaults, feature.Level5)
		if got := fmt.Sprint(overrides, unsupported); got != want {
			t.Errorf("%s: got %s, want %s", source, got, want)
		}
	}
}

func TestDroppedSettingsAreNamed(t *testing.T) {
	const unclean = "unclean.leader.election.enable"
	defaults, own := map[string]string{unclean: "false"}, map[string]string{"remote.storage.enable": "true"}
	for source, want := range map[string]string{
		unclean + "=true sluice.leader.racks=a retention.ms=5": "sluice.leader.racks=a (each cluster has its own), " + unclean + "=true (no effect in Sluice)",
		unclean + "=false remote.storage.enable=true":          "",
		unclean + "~true vendor.validation=true":               "",
	} {
		if got := droppedSettings(described(kmsg.ConfigSourceDynamicTopicConfig, source), defaults, own); got != want {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}

// The stored value is outside the bounds of both clusters, so copying it would fail and leave the default.
func TestClampedGroupSettingIsCopiedAsItApplies(t *testing.T) {
	source := described(kmsg.ConfigSourceGroupConfig, "share.delivery.count.limit=20")
	calls.Clamped.Put(&source[0].UnknownTags, "10")

	ops, differences := planGroupSettings(shareType, source, localGroup{layers: config.NewLayers(nil, nil, nil), level: feature.Level6})
	if len(ops) != 1 || *ops[0].Value != "10" || len(differences) > 0 {
		t.Errorf("got the changes %v and the differences %q", ops, differences)
	}
}

func TestGroupSettingsFollow(t *testing.T) {
	keyed := map[string]string{"share.order": "key"}
	for _, c := range []struct {
		source          string
		local           localGroup
		ops, difference string
	}{
		{"share.order=key share.filter~", localGroup{}, "share.order=key", ""},
		{"share.order=key", localGroup{overrides: keyed}, "", ""},
		{"share.order=key", localGroup{overrides: keyed, mirrored: []string{"share.order"}}, "", ""},
		{"share.order=none", localGroup{overrides: keyed, mirrored: []string{"share.order"}}, "share.order=none", ""},
		{"share.order~none", localGroup{overrides: keyed, mirrored: []string{"share.order"}}, "-share.order", ""},
		{"share.order~none", localGroup{overrides: keyed}, "", `share.order is "key" here and "none" on the source`},
		{"share.auto.offset.reset=earliest", localGroup{overrides: keyed}, "share.auto.offset.reset=earliest", ""},
		{"share.delivery.count.limit~7 share.heartbeat.interval.ms~9000 streams.num.standby.replicas~1", localGroup{}, "share.delivery.count.limit=7", ""},
		{"share.order=key share.delivery.count.limit=5000", localGroup{}, "share.order=key", `share.delivery.count.limit="5000" is not copied`},
		{"vendor.x=1 vendor.y~1", localGroup{}, "", `vendor.x="1" is not supported`},
	} {
		c.local.layers, c.local.level = config.NewLayers(nil, nil, nil), feature.Level6
		ops, differences := planGroupSettings(shareType, described(kmsg.ConfigSourceGroupConfig, c.source), c.local)
		var got []string
		for _, op := range ops {
			if op.Op == meta.OpDelete {
				got = append(got, "-"+op.Name)
			} else {
				got = append(got, op.Name+"="+*op.Value)
			}
		}
		difference := strings.Join(differences, "\n")
		if strings.Join(got, " ") != c.ops || !strings.HasPrefix(difference, c.difference) || (difference == "") != (c.difference == "") {
			t.Errorf("%s onto %v: got %v and %q, want %q and %q", c.source, c.local.overrides, got, difference, c.ops, c.difference)
		}
	}
}

// A new group setting must need no change in the mirror.
func TestEveryGroupSettingIsCopiedOrNamed(t *testing.T) {
	for _, key := range config.GroupKeys() {
		if key.Inert || key.Null {
			continue
		}
		source := []kmsg.DescribeConfigsResponseResourceConfig{{Name: key.Name, Value: &key.Default, Source: kmsg.ConfigSourceGroupConfig}}
		for _, level := range []feature.Level{feature.Level5, feature.Newest()} {
			ops, differences := planGroupSettings("", source, localGroup{layers: config.NewLayers(nil, nil, nil), level: level})
			if storable := feature.Level(key.FeatureLevel) <= level; len(ops)+len(differences) != 1 || (len(ops) == 1) != storable {
				t.Errorf("%s at level %d: %v, %v", key.Name, level, ops, differences)
			}
		}
	}
}
