package config

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/removal"
)

func TestGroupLayers(t *testing.T) {
	r := newResolver(t, map[string]string{"group.share.record.lock.duration.ms": "20000", "group.share.max.delivery.count.limit": "6"})
	r.SetDynamic(map[string]string{"group.share.assignment.interval.ms": "7"}, nil, removal.Defaults{})
	overrides := map[string]string{"share.delivery.count.limit": "9", "share.order": "key"}
	got := r.Layers().Group(overrides).Share
	if got.LockDuration != 20*time.Second || got.AssignmentInterval != 7*time.Millisecond || !got.KeyOrder {
		t.Errorf("settings %+v", got)
	}
	if got.DeliveryLimit != 6 || r.Layers().ValidateGroup(overrides) == nil {
		t.Errorf("limit %d: a stored value above the broker's maximum must be clamped, and a new one rejected", got.DeliveryLimit)
	}
	checkValues(t, r.Layers().DescribeGroup(overrides), "share.delivery.count.limit=9 share.record.lock.duration.ms=20000")
	if _, err := CanonicalGroup("share.delay.header", strings.Repeat("x", 1<<15)); err == nil {
		t.Error("accepted a value that DescribeConfigs cannot encode")
	}
}

func TestContradictoryGroupDefaultsWarn(t *testing.T) {
	_, warnings, err := NewStatic(Layer{Values: map[string]string{
		"group.share.session.timeout.ms": "4000", "group.consumer.assignors": "com.example.Custom",
	}})
	if err != nil || len(warnings) != 3 {
		t.Errorf("got %v, %v; want warnings for the range, the heartbeat and the assignor", warnings, err)
	}
}

func TestAckedRetentionIgnoresBrokerDefaults(t *testing.T) {
	r := newResolver(t, map[string]string{"log.retention.ms": "5", "log.retention.bytes": "5", "log.cleanup.policy": "compact"})
	overrides := map[string]string{"retention.policy": "acked", "retention.acked.groups": "a,b"}
	if got := r.Topic(overrides); got.RetentionAge != -1 || got.RetentionBytes != -1 || got.Compact || len(got.AckedGroups) != 2 {
		t.Errorf("without limits on the topic: %+v", got)
	}
	overrides["retention.ms"], overrides["retention.bytes"] = "1000", "9"
	if got := r.Topic(overrides); got.RetentionAge != time.Second || got.RetentionBytes != 9 || !got.Delete {
		t.Errorf("with limits on the topic: %+v", got)
	}
}

func FuzzOffsetReset(f *testing.F) {
	for value, want := range map[string]time.Duration{
		"PT0S": 0, "P2DT3H4M": 51*time.Hour + 4*time.Minute, "pt1,5s": 1500 * time.Millisecond, "P99999999D": math.MaxInt64,
	} {
		if _, got, ok := parseOffsetReset("by_duration:" + value); !ok || got != want {
			f.Errorf("%s: got %v, want %v", value, got, want)
		}
		f.Add("by_duration:" + value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if reset, age, ok := parseOffsetReset(value); age < 0 || age > 0 && (!ok || reset != ResetByDuration) {
			t.Errorf("%q: %v, %v, %t", value, reset, age, ok)
		}
	})
}

func TestLockBoundIsDynamic(t *testing.T) {
	r, overrides := newResolver(t, nil), map[string]string{"share.record.lock.duration.ms": "600000"}
	if r.Layers().ValidateGroup(overrides) == nil {
		t.Error("accepted a lock above the default bound")
	}
	raised, err := CanonicalBroker(map[string]string{maxLockKey: "600000"}, true)
	if err != nil {
		t.Fatal(err)
	}
	r.SetDynamic(raised, nil, removal.Defaults{})
	if err := r.Layers().ValidateGroup(overrides); err != nil || r.Layers().Group(overrides).Share.LockDuration != 10*time.Minute {
		t.Errorf("after raising the bound: %v, %+v", err, r.Layers().Group(overrides).Share)
	}
}
