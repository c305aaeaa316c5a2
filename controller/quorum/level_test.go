package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestNewClusterStartsAtNewestLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.startAll()
		for _, b := range f.brokers {
			format, err := vfs.ReadFile(b.fs, "data/sluice.format", 100)
			level := b.controller().Image().FeatureLevel()
			if err != nil || level != feature.Newest() || string(format) != fmt.Sprintf("version: %d\n", level) {
				t.Errorf("%s: level %d, format %q, %v", b.addr, level, format, err)
			}
			join := fmt.Appendf(nil, `{"v":1,"directory":%q,"node":-1}`, uuid(9))
			if _, err := b.controller().HandleCall(t.Context(), -1, MethodJoin, join); !errors.Is(err, kerr.UnsupportedVersion) {
				t.Errorf("%s: join request without a level: %v", b.addr, err)
			}
		}
	})
}

// TestFounderWithoutLevel also checks that a broker restores a registration that has lost its level.
func TestFounderWithoutLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.brokers[2].start()
		synctest.Wait()
		founder, _, _ := f.brokers[2].handlers()
		founder.mu.Lock()
		founder.mu.machine.own.Level = 0
		founder.mu.Unlock()
		f.brokers[0].start()
		f.brokers[1].start()
		f.enrolled(f.brokers...)
		if img := f.agree(); img.Feature(feature.Name) != 0 {
			t.Fatalf("features %v", img.Features())
		}
		c := f.brokers[0].controller()
		stale := c.rep.registration()
		stale.Features = featureRanges(feature.Base)
		if _, err := c.Do(stale); err != nil {
			t.Fatal(err)
		}
		f.until("the level is registered again", func() bool { return c.Image().Node(stale.ID).FeatureLevel() == feature.Newest() })
	})
}

func brokerSetting(key, value string) meta.AlterConfigs {
	return meta.AlterConfigs{Resources: []meta.AlterResource{{Type: meta.ResourceBroker, Ops: []meta.AlterOp{{Name: key, Value: &value}}}}}
}

func TestInvalidUTF8IsNotForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.startAll()
		follower := f.brokers[int(f.leader().controller().NodeID())%3].controller()
		_, err := follower.Do(brokerSetting("plugin.name", "\xff"))
		if stored := f.agree().BrokerConfig(""); !errors.Is(err, kerr.InvalidRequest) || len(stored) > 0 {
			t.Errorf("%v; stored %q", err, stored)
		}
	})
}

func TestNewSettingIsNotForwardedToOlderController(t *testing.T) {
	record, err := meta.DecodeRecord([]byte(`{"type":"REGISTER_BROKER_RECORD","version":1,"data":{"brokerId":1}}`))
	if err != nil {
		t.Fatal(err)
	}
	img, err := meta.Empty().Apply(record)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]error{"sluice.compression.validate": kerr.UnsupportedVersion, "log.preallocate": nil} {
		if err := checkForward(brokerSetting(key, "false"), img, 1); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", key, err, want)
		}
	}
}

func TestOversizedCommandWritesNothing(t *testing.T) {
	c := newWorld(t).open()
	defer c.Close()
	before := c.Image().Version()
	_, err := c.Do(brokerSetting("plugin.name", strings.Repeat("x", maxCommandBytes)))
	if kafkaproto.Code(err) != kerr.PolicyViolation.Code || c.Image().Version() != before {
		t.Errorf("%v; version %d, was %d", err, c.Image().Version(), before)
	}
	create(t, c, "next")
}
