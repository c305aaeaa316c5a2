package config

import (
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/removal"
)

// KeepsRecords reports whether the removal of a topic setting, or of the broker setting that is its default, can make
// retention or compaction delete more. The delete delay counts too, because it keeps the objects that a restore needs.
func (k *Key) KeepsRecords() bool {
	if slices.Contains([]string{RetentionPolicyKey, AckedGroupsKey, "retention.acked.delay.ms", DeleteDelayKey}, k.Name) {
		return true
	}
	return slices.ContainsFunc(deletionKeys, func(name string) bool {
		topicKey, _ := TopicKey(name)
		return k.Name == name || slices.ContainsFunc(topicKey.Aliases, func(a Alias) bool { return a.Name == k.Name })
	})
}

// WithRemoved returns the layers with the removed broker settings that TopicInForce heeds.
func (l *Layers) WithRemoved(removed removal.Defaults) *Layers {
	return &Layers{static: l.static, clusterDefault: l.clusterDefault, broker: l.broker, removed: removed}
}

// remoteInForce keeps objects for as long as a removed delete delay would.
func (l *Layers) remoteInForce() Remote {
	r := newRemote(l.brokerReader())
	r.DeleteDelay = max(r.DeleteDelay, l.HeldDeleteDelay())
	return r
}

// HeldDeleteDelay returns a removed delete delay that is still in force, because it exceeds the present one, or 0.
func (l *Layers) HeldDeleteDelay() time.Duration {
	before := NewLayers(l.static, merged(l.removed.Cluster, l.clusterDefault), l.broker)
	if delay := before.brokerReader().millis(DeleteDelayKey); delay > l.brokerReader().millis(DeleteDelayKey) {
		return delay
	}
	return 0
}

// Compacts reports whether the cleaner may compact the topic now.
func (t *Topic) Compacts() bool { return t.Compact && !t.CompactionDelayed }

// TopicInForce is Topic, except that it deletes no record which the removed overrides or broker defaults would keep.
// All else follows the present settings. So a topic that has lost cleanup.policy=compact is no longer compacted, and one that
// has lost only retention.ms still obeys retention.bytes.
func (l *Layers) TopicInForce(overrides, removed map[string]string) *Topic {
	t := l.Topic(overrides)
	if len(removed)+len(l.removed.Cluster)+len(l.removed.Broker) == 0 {
		return t
	}

	before := NewLayers(l.static, merged(l.removed.Cluster, l.clusterDefault), merged(l.removed.Broker, l.broker))
	t.keepAsMuchAs(before.Topic(merged(removed, overrides)))
	return t
}

func merged(weaker, stronger map[string]string) map[string]string {
	all := make(map[string]string, len(weaker)+len(stronger))
	maps.Copy(all, weaker)
	maps.Copy(all, stronger)
	return all
}

// keepAsMuchAs relaxes each limit that deletes more than that of the earlier settings.
func (t *Topic) keepAsMuchAs(before *Topic) {
	if before.DeletesMore(t) == "" {
		return
	}
	t.DeletionDelayed = true

	if !before.Delete {
		before.RetentionAge, before.RetentionBytes = -1, -1
	}
	if tighter(before.RetentionAge, t.RetentionAge) {
		t.RetentionAge, t.AgeSetting = before.RetentionAge, before.AgeSetting
	}
	if tighter(before.RetentionBytes, t.RetentionBytes) {
		t.RetentionBytes, t.BytesSetting = before.RetentionBytes, before.BytesSetting
	}

	t.CompactionDelayed = t.Compact && !before.Compact
	t.DeleteRetention = max(t.DeleteRetention, before.DeleteRetention)
	t.MinCompactionLag = max(t.MinCompactionLag, before.MinCompactionLag)
	t.MaxCompactionLag = max(t.MaxCompactionLag, t.MinCompactionLag)
	if len(t.AckedGroups) > 0 {
		t.AckedDelay = max(t.AckedDelay, before.AckedDelay)
	}
}
