package backup

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
)

// removalDefaults returns a broker's values of removalSettings, including those that were set for it alone.
func removalDefaults(static *config.Static, img *meta.Image, cluster map[string]string, broker kafkaproto.NodeID) map[string]string {
	layers, values := config.NewLayers(static, cluster, img.BrokerConfig(strconv.Itoa(int(broker)))), make(map[string]string)
	for _, key := range removalSettings {
		values[key], _ = layers.TopicText(key, nil)
	}
	return values
}

// brokerDefaults holds the values of removalSettings that each node has reported.
type brokerDefaults map[kafkaproto.NodeID]map[string]string

// merge returns the defaults that keep the most records, or nil if no broker has reported any. A broker that did not
// report counts with the settings for its id. Its file is unknown, so the result is then not complete.
func (d brokerDefaults) merge(static *config.Static, img *meta.Image) (all map[string]string, complete bool) {
	all, reported := make(map[string]string), 0
	brokers := img.Brokers()
	for _, b := range brokers {
		if len(d[b.ID]) > 0 {
			reported++
			keepMost(all, d[b.ID])
		} else if len(img.BrokerConfig(strconv.Itoa(int(b.ID)))) > 0 {
			keepMost(all, removalDefaults(static, img, img.BrokerConfig(""), b.ID))
		}
	}
	if reported == 0 {
		return nil, false
	}
	return all, reported == len(brokers)
}

// keepMost merges a broker's defaults into those of the others. The longer limit wins, and -1 is the longest.
func keepMost(all, more map[string]string) {
	for key, value := range more {
		was, known := all[key]
		a, _ := strconv.ParseInt(was, 10, 64)
		b, _ := strconv.ParseInt(value, 10, 64)
		if !known || uint64(b) > uint64(a) || key == "cleanup.policy" && len(value) < len(was) {
			all[key] = value
		}
	}
}

// inherits reports whether a topic without its own value of a setting takes the broker's default.
func inherits(t *meta.Topic, key string) bool {
	return !(t.Config[config.RemoteEnableKey] == "true" && key == "cleanup.policy" || t.HasAckedRetention() && strings.HasPrefix(key, "retention."))
}

// setting returns the value that one of removalSettings had for a topic, or "" if none applied.
func (f *file) setting(t *meta.Topic, key string) string {
	if value, own := t.Config[key]; own || !inherits(t, key) {
		return value
	}
	return f.defaults[key]
}

// keepDefaults adds the old cluster's defaults to a topic's settings where those of the new cluster differ.
func (p *planner) keepDefaults(t *meta.Topic, settings map[string]string) {
	dedicated := len(p.target.Brokers()) < len(p.target.Nodes()) // a controller does not know the brokers' files
	for _, key := range removalSettings {
		was, known := p.defaults[key]
		_, overridden := t.Config[key]
		now, _ := p.layers.TopicText(key, nil)
		differs := now != was || slices.ContainsFunc(p.brokerDefaults, func(d map[string]string) bool { return d[key] != was })
		pins := differs || dedicated
		if p.reportedDefaults != nil {
			pins = p.reportedDefaults[key] != was
		}
		if known && !overridden && inherits(t, key) && pins {
			settings[key] = was
			origin := "the old cluster's default"
			if p.ofTopic {
				origin = "the default at the time of the backup"
			}
			p.notes.change(fmt.Sprintf("topics that get %s=%.80s, %s", key, was, origin), t.Name)
		}
	}
}

const ackedDelayKey = "retention.acked.delay.ms"

// keepRecords adds the settings that keep an outdated backup from removing records of the newer uploads (R8).
func (p *planner) keepRecords(t *meta.Topic, found map[int32]*stored, settings map[string]string) {
	compacted, contradicted := strings.Contains(p.setting(t, "cleanup.policy"), "compact"), false
	for _, s := range found {
		contradicted = contradicted || s.pointer.State != bucket.Off && compacted == (s.pointer.State == bucket.Tiered)
	}
	if contradicted {
		settings["cleanup.policy"], settings["retention.ms"], settings["retention.bytes"] = "delete", "-1", "-1"
		p.notes.change("topics that get cleanup.policy=delete without a retention limit, because their uploads had another policy", t.Name)
		return
	}
	if compacted && t.Config["cleanup.policy"] == "" { // once it is tiered, the topic no longer inherits compaction
		settings["cleanup.policy"] = p.setting(t, "cleanup.policy")
	}
	if p.latest == nil || p.latest.old.TopicByID(t.ID) == nil {
		return
	}
	later := p.latest.old.TopicByID(t.ID)
	adopt := func(key, value string) {
		settings[key] = value
		p.notes.change(fmt.Sprintf("topics that get %s=%.80s, as in the newest backup", key, value), t.Name)
	}
	if t.HasAckedRetention() {
		for _, key := range []string{config.RetentionPolicyKey, config.AckedGroupsKey} {
			if value, _ := p.layers.TopicText(key, later.Config); value != t.Config[key] {
				adopt(key, value)
			}
		}
		was, _ := strconv.ParseInt(t.Config[ackedDelayKey], 10, 64) // 0 if it is not set
		if now, _ := strconv.ParseInt(later.Config[ackedDelayKey], 10, 64); now > was && p.target.FeatureLevel() >= feature.Level8 {
			adopt(ackedDelayKey, later.Config[ackedDelayKey])
		}
	}
	for _, key := range []string{"retention.ms", "retention.bytes"} {
		was, now := p.limit(t, key), p.latest.limit(later, key)
		if now > was || t.HasAckedRetention() && !later.HasAckedRetention() {
			adopt(key, strconv.FormatInt(int64(now), 10))
		}
	}
}

// limit returns a retention limit of a topic. No limit is the highest value, which converts back to -1.
func (f *file) limit(t *meta.Topic, key string) uint64 {
	if n, err := strconv.ParseInt(f.setting(t, key), 10, 64); err == nil && n >= 0 && f.setting(t, "cleanup.policy") != "compact" {
		return uint64(n)
	}
	return math.MaxUint64
}
