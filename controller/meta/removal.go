package meta

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// A request that only omits or removes a setting must not delete records at once. AlterConfigs removes each setting that it
// does not repeat, and a reconciler deletes each one that its file lacks, so no user may have meant the effect.
//
// Such a request is rejected if waiting would not help: a queue would stop working, or the bucket would be purged. Any other
// is accepted, but the removed values keep their records for removal.Delay. For example, a script drops
// retention.ms=-1 on Monday. The topic shows the default of 7 days at once, and deletes by it from Tuesday. An explicit
// value, on Monday evening, ends the wait for that setting.

// Removal returns the topic's removed settings, or nil.
func (t *Topic) Removal() *removal.Settings { return t.removal }

// BrokerRemoval returns the removed settings of a broker, or with "" of the cluster, or nil.
func (i *Image) BrokerRemoval(name string) *removal.Settings {
	if c := i.brokers[name]; c != nil {
		return c.removal
	}
	return nil
}

// RemovedDefaults returns the removed settings that the topics on a broker still inherit.
func (i *Image) RemovedDefaults(id kafkaproto.NodeID) removal.Defaults {
	return i.removedDefaults(nodeName(id))
}

func (i *Image) removedDefaults(broker string) removal.Defaults {
	return removal.Defaults{Cluster: i.BrokerRemoval("").All(), Broker: i.BrokerRemoval(broker).All()}
}

// Removals returns all that are waiting.
func (i *Image) Removals() []removal.Ref {
	var all []removal.Ref
	for _, name := range slices.Sorted(maps.Keys(i.brokers)) {
		if r := i.BrokerRemoval(name); r != nil {
			all = append(all, removal.Ref{Broker: name, AtMs: r.AtMs})
		}
	}
	for t := range i.Topics() {
		if t.removal != nil {
			all = append(all, removal.Ref{Topic: t.Name, AtMs: t.removal.AtMs})
		}
	}
	return all
}

// completeRemovals ends the delay of removals. It skips one that a later removal has replaced.
func (e *execution) completeRemovals(refs []removal.Ref) {
	due := make(map[removal.Ref]bool, len(refs))
	for _, ref := range refs {
		due[ref] = true
	}

	for _, ref := range e.image.Removals() {
		switch {
		case !due[ref]:
		case ref.Topic == "":
			e.emit(brokerConfigRecord{Broker: ref.Broker, Version: e.image.brokers[ref.Broker].version + 1, Removal: new(removal.Settings)})
		default:
			t := e.image.Topic(ref.Topic)
			e.emit(topicConfigRecord{ID: id(t.ID), Version: t.Version + 1, Removal: new(removal.Settings)})
		}
	}
}

// unconfirmed returns those of the removed settings that neither a user nor a mirror has decided to remove.
func unconfirmed(r AlterResource, removed []string) []string {
	if r.Mirrored {
		return nil
	}

	confirmed := make(map[string]bool)
	for _, op := range r.Ops {
		if op.Op == OpDelete && op.Value != nil && *op.Value == removal.Confirmed {
			confirmed[op.Name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(removed), func(name string) bool { return confirmed[name] })
}

// delayRemovals adds the removed settings to the record of a client's change, if that needs one.
func (e *execution) delayRemovals(r AlterResource, record Record) Record {
	if e.image.FeatureLevel() < feature.Level14 {
		return record
	}

	switch change := record.(type) {
	case topicConfigRecord:
		t := e.image.Topic(r.Name)
		change.Removal = e.extendRemoval(t.removal, t.Config, unconfirmed(r, change.Delete), config.TopicKey)
		return change
	case brokerConfigRecord:
		earlier, old := e.image.BrokerRemoval(change.Broker), e.image.BrokerConfig(change.Broker)
		change.Removal = e.extendRemoval(earlier, old, unconfirmed(r, change.Delete), config.BrokerKey)
		return change
	}
	return record
}

// extendRemoval returns nil if none of the removed settings keeps records. It does not compare them with their defaults,
// because these differ between brokers and can change during the delay.
func (e *execution) extendRemoval(
	earlier *removal.Settings, old map[string]string, removed []string, lookup func(string) (*config.Key, bool),
) *removal.Settings {
	values := make(map[string]string)
	for _, name := range removed {
		if key, known := lookup(name); known && key.KeepsRecords() {
			values[name] = old[name]
		}
	}
	if len(values) == 0 {
		return nil
	}
	return &removal.Settings{Values: changed(earlier.All(), values, nil), AtMs: e.env.NowMs}
}

// checkRemovals rejects the unconfirmed removals that no delay makes safe.
func (e *execution) checkRemovals(r AlterResource, record Record) error {
	switch change := record.(type) {
	case topicConfigRecord:
		return e.checkTopicRemovals(e.image.Topic(r.Name), unconfirmed(r, change.Delete))
	case groupConfigRecord:
		old := e.image.GroupConfig(r.Name)
		_, removed := difference(old, change.Config)
		return e.checkGroupRemovals(r.Name, old, unconfirmed(r, removed))
	}
	return nil
}

func (e *execution) checkTopicRemovals(t *Topic, removed []string) error {
	drops := func(name, value string) bool { return t.Config[name] == value && slices.Contains(removed, name) }
	endsRetention := drops(config.RetentionPolicyKey, "acked")
	endsLetters := drops(config.AcceptsDeadLettersKey, "true")

	var effect, instead string
	switch {
	case drops(config.RemoteEnableKey, "true"):
		effect, instead = "delete the uploaded records of topic "+t.Name, config.RemoteEnableKey+"=false"
	case t.Config[config.RemoteEnableKey] == "true" && e.endsCompaction(t, removed): // A tiered topic cannot become compacted again.
		effect, instead = "permanently end the compaction of the tiered topic "+t.Name, "cleanup.policy=delete"
	case endsRetention && e.isQueue(t):
		effect, instead = "end the acked retention of queue "+t.Name, config.RetentionPolicyKey+"=limits"
	case endsRetention || endsLetters:
		queues := e.queuesOf(t)
		if len(queues) == 0 {
			return nil
		}
		effect, instead = "end the dead letters of queue "+queues[0].Name, config.AcceptsDeadLettersKey+"=false"
		if !endsLetters {
			effect, instead = "end the acked retention of the dead letters of queue "+queues[0].Name, config.RetentionPolicyKey+"=limits"
		}
	default:
		return nil
	}
	return rejectRemoval(effect, t.Config, removed, instead)
}

func (e *execution) endsCompaction(t *Topic, removed []string) bool {
	return e.layers.Topic(t.Config).Compact && !e.layers.Topic(changed(t.Config, nil, removed)).Compact
}

func (e *execution) checkGroupRemovals(group string, old map[string]string, removed []string) error {
	if t := e.image.Topic(group); t == nil || old[config.DeadLetterTopicKey] == "" || !e.isQueue(t) {
		return nil
	}

	effect := "end the dead letters of queue " + group
	switch {
	case slices.Contains(removed, config.DeadLetterTopicKey):
		return rejectRemoval(effect, old, removed, "an empty "+config.DeadLetterTopicKey)
	case slices.Contains(removed, config.DeadLetterCopyKey) && old[config.DeadLetterCopyKey] == "true":
		return rejectRemoval(effect, old, removed, config.DeadLetterCopyKey+"=false")
	}
	return nil
}

// rejectRemoval names all removed settings, so that one correction of the file suffices.
func rejectRemoval(effect string, old map[string]string, removed []string, instead string) error {
	lines := &removal.Settings{Values: make(map[string]string)}
	for _, name := range removed {
		lines.Values[name] = old[name]
	}
	return kafkaproto.Faultf(kerr.PolicyViolation, "This request removes settings, which would %s. To keep them, add these "+
		"lines to the request, or to the file of the tool that sends it: %.2000s. If you mean the change, set %s.",
		effect, lines.String(), instead)
}
