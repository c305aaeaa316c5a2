package config

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/log/store"
)

// Tiering is a topic's use of object storage.
type Tiering struct {
	Enabled bool
	// The local retention never exceeds the topic's retention. -1 means no bound, as on every compacted topic.
	LocalRetentionAge   time.Duration
	LocalRetentionBytes int64
	CopyDisabled        bool
	DeleteOnDisable     bool
	// ShipAllSegments is the inverse of follower.fetch.last.tiered.offset.enable.
	ShipAllSegments bool
}

func (t *Tiering) storeConfig() store.Tiering {
	c := store.Tiering{
		Enabled: t.Enabled, LocalAge: leastOne(t.LocalRetentionAge), LocalBytes: t.LocalRetentionBytes,
		CopyDisabled: t.CopyDisabled, DeleteOnDisable: t.DeleteOnDisable, ShipLocal: t.ShipAllSegments,
	}
	if c.LocalBytes == 0 {
		c.LocalBytes = 1 // 0 means "no bound" to a log
	}
	return c
}

// IsTieringKey reports whether a topic setting is about object storage.
func IsTieringKey(name string) bool {
	return strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.") || name == ReplicationPathKey
}

// ReplicationPathKey chooses how a topic's records reach followers in other racks. It has no broker default.
const ReplicationPathKey = "sluice.replication.path"

// setTiering runs after the retention and the cleanup policy are final.
func (t *Topic) setTiering(r, broker reader) {
	t.Tiering = Tiering{
		Enabled:             r.flag(RemoteEnableKey),
		LocalRetentionAge:   -1,
		LocalRetentionBytes: -1,
		CopyDisabled:        r.flag("remote.log.copy.disable"),
		DeleteOnDisable:     r.flag("remote.log.delete.on.disable"),
		ShipAllSegments:     !broker.flag("follower.fetch.last.tiered.offset.enable"),
	}
	if !t.Tiering.Enabled || t.Compact {
		return
	}
	age, size := t.RetentionAge, max(t.RetentionBytes, -1)
	if !t.Delete {
		age, size = -1, -1
	}
	t.Tiering.LocalRetentionAge = lowerLimit(r.millis("local.retention.ms"), age)
	t.Tiering.LocalRetentionBytes = lowerLimit(r.long("local.retention.bytes"), size)
}

func lowerLimit[N ~int64](local, total N) N {
	if local < 0 || total >= 0 && total < local {
		return total
	}
	return local
}

func compacts(policy string) bool { return slices.Contains(splitList(policy), "compact") }

// compactsTiered reports whether a broker default would compact a tiered topic, which then ignores that default: its
// older records may not be local. ChangeTiering stores the policy of a topic that is compacted when it becomes tiered.
func compactsTiered(name, inherited string, overrides map[string]string) bool {
	return name == "cleanup.policy" && overrides[RemoteEnableKey] == "true" && compacts(inherited)
}

// TierByDefault returns the overrides of a new topic with sluice.remote.storage.enable.default applied.
func (l *Layers) TierByDefault(overrides map[string]string) map[string]string {
	if _, set := overrides[RemoteEnableKey]; set || !l.BrokerFlag(remoteDefaultKey) || l.BrokerText(RemoteURLKey) == "" {
		return overrides
	}
	next := map[string]string{RemoteEnableKey: "true"}
	maps.Copy(next, overrides)
	l.keepPolicy(nil, next)
	return next
}

// keepPolicy stores an inherited cleanup policy other than delete in the overrides of a tiered topic.
func (l *Layers) keepPolicy(old, next map[string]string) {
	_, had := old["cleanup.policy"]
	if _, has := next["cleanup.policy"]; has || !had && old[RemoteEnableKey] == "true" {
		return
	}
	if inherited, _ := l.TopicText("cleanup.policy", nil); inherited != "delete" {
		next["cleanup.policy"] = inherited
	}
}

// ChangeTiering checks the change of a topic's overrides from old, which is nil for a new topic, and may add the
// cleanup policy to next. The error is kerr.InvalidConfig, with Kafka's sentence where Kafka has the rule.
func (l *Layers) ChangeTiering(old, next map[string]string) error {
	was, is := old[RemoteEnableKey] == "true", next[RemoteEnableKey] == "true"
	if is {
		l.keepPolicy(old, next)
	}
	before, r := l.topicReader(old), l.topicReader(next)
	switch {
	case is && !was && l.BrokerText(RemoteURLKey) == "":
		return invalidConfigf("Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage. " +
			"Set " + RemoteURLKey + " on all brokers.")
	case was && !is && !r.flag("remote.log.delete.on.disable"):
		return invalidConfigf("It is invalid to disable remote storage without deleting remote data. If you want to keep the remote " +
			"data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable " +
			"remote storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`.")
	case was && compacts(r.str("cleanup.policy")) && !compacts(before.str("cleanup.policy")):
		return invalidConfigf("A tiered topic cannot become compacted, because its older records may be only in object storage. " +
			"Turn remote.storage.enable off first, with cleanup.policy=delete.")
	case !is:
		return nil
	}
	for _, unit := range []string{"bytes", "ms"} {
		// A broker default that changed later must not block changes of other settings.
		changed := !was || slices.ContainsFunc([]string{"local.retention." + unit, "retention." + unit, "remote.log.copy.disable", "cleanup.policy"},
			func(name string) bool { return old[name] != next[name] })
		if err := l.checkLocalRetention(next, unit); changed && err != nil {
			return err
		}
	}
	return nil
}

func (l *Layers) checkLocalRetention(overrides map[string]string, unit string) error {
	r, localKey, totalKey := l.topicReader(overrides), "local.retention."+unit, "retention."+unit
	local, total := r.long(localKey), r.long(totalKey)
	if _, set := overrides[totalKey]; !set && r.str("retention.policy") == "acked" {
		total = -1
	}
	_, own := overrides[localKey]
	compacted := compacts(r.str("cleanup.policy"))
	switch {
	case local == -2, compacted && !own:
	case compacted:
		return invalidConfigf("A compacted topic stays whole on local disks, so it cannot have %s together with remote.storage.enable.", localKey)
	case total >= 0 && local == -1:
		return invalidConfigf("Invalid value -1 for configuration %s: Value must not be -1 as %s value is set as %d.", localKey, totalKey, total)
	case total >= 0 && local > total:
		return invalidConfigf("Invalid value %d for configuration %s: Value must not be more than %s property value: %d", local, localKey, totalKey, total)
	case local != total && r.flag("remote.log.copy.disable"):
		return invalidConfigf("When `remote.log.copy.disable` is set to true, the `%s` and `%s` must be set to the identical value "+
			"because there will be no more logs copied to the remote storage.", localKey, totalKey)
	}
	return nil
}
