package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// protects reports whether a topic is protected before the command. A command therefore cannot lift the protection and
// make use of that.
func (e *execution) protects(t *Topic) bool { return e.layers.Protects(t.Config) }

func protectedTopic(name, rule string) error {
	return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is protected by %s, so %s. To lift the protection, run "+
		"`sluice topic alter %[1]s -c %[2]s=false`.", name, config.ProtectionKey, rule)
}

// checkProtection rejects a change of settings under which a protected topic would delete more, and one that lifts a
// protection among other things. The command's earlier changes count, because two harmless ones can combine.
func (e *execution) checkProtection(r AlterResource, record Record) error {
	switch change := record.(type) {
	case topicConfigRecord:
		return e.checkProtectedTopic(r, change)
	case brokerConfigRecord:
		return e.checkProtectedDefaults(r, change)
	}
	return nil
}

// progress is the image after the first records of a command.
type progress struct {
	image   *Image
	records int
}

// around returns the image after the records that the command has emitted, and after one more.
func (e *execution) around(next Record) (before, after *Image, err error) {
	before, err = cmp.Or(e.progress.image, e.image).Apply(e.records[e.progress.records:]...)
	if err != nil {
		return nil, nil, err
	}
	e.progress = progress{image: before, records: len(e.records)}

	after, err = before.Apply(next)
	return before, after, err
}

func (e *execution) checkProtectedTopic(r AlterResource, change topicConfigRecord) error {
	t := e.image.Topic(r.Name)
	if !e.protects(t) {
		return nil
	}

	before, after, err := e.around(change)
	if err != nil {
		return err
	}

	next := after.Topic(r.Name).Config
	if !e.layers.Protects(next) && !liftsAlone(r, change.Set, change.Delete) {
		return protectedTopic(t.Name, "a request that lifts the protection must name that setting and change no other")
	}

	for _, broker := range configuredBrokers(after) {
		old := e.layersOf(before, broker).Topic(t.Config)
		if name := old.DeletesMore(e.layersOf(after, broker).Topic(next)); name != "" {
			return protectedTopic(t.Name, name+" cannot be changed to delete more")
		}
	}
	return nil
}

func (e *execution) checkProtectedDefaults(r AlterResource, change brokerConfigRecord) error {
	if _, set := change.Set[config.ProtectionKey]; set && change.Broker != "" {
		return kafkaproto.Faultf(kerr.InvalidRequest, "%s applies to the whole cluster: set it without a broker id.", config.ProtectionKey)
	}

	if !changesTopicDefault(change) {
		return nil
	}

	before, after, err := e.around(change)
	if err != nil {
		return err
	}

	lifts := e.layersOf(before, "").Protects(nil) && !e.layersOf(after, "").Protects(nil)
	if lifts && !liftsAlone(r, change.Set, change.Delete) {
		return kafkaproto.Faultf(kerr.PolicyViolation, "A request that turns the default of %s off must name that setting "+
			"and change no other.", config.ProtectionKey)
	}

	brokers := []string{change.Broker}
	if change.Broker == "" {
		brokers = configuredBrokers(after)
	}

	for t := range e.image.Topics() {
		if t.Internal || !e.protects(t) { // A protected default must not freeze the settings of the coordinators' topics.
			continue
		}

		overrides := after.TopicByID(t.ID).Config
		for _, broker := range brokers {
			old := e.layersOf(before, broker).Topic(overrides)
			if name := old.DeletesMore(e.layersOf(after, broker).Topic(overrides)); name != "" {
				return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is protected by %s, and would delete more with this "+
					"default. Set %s on the topic first.", t.Name, config.ProtectionKey, name)
			}
		}
	}
	return nil
}

// liftsAlone reports whether a request names the protection and changes nothing else. AlterConfigs removes each setting
// that it omits, so a tool that does not know the protection would otherwise lift it.
func liftsAlone(r AlterResource, set map[string]string, removed []string) bool {
	named := slices.ContainsFunc(r.Ops, func(op AlterOp) bool { return op.Name == config.ProtectionKey })
	return named && len(set)+len(removed) == 1
}

// changesTopicDefault reports whether a change touches a broker setting that topics inherit.
func changesTopicDefault(change brokerConfigRecord) bool {
	for _, key := range config.TopicKeys() {
		for _, alias := range key.Aliases {
			if _, set := change.Set[alias.Name]; set || slices.Contains(change.Delete, alias.Name) {
				return true
			}
		}
	}
	return false
}

// configuredBrokers returns each broker that has dynamic settings, and "" for all others.
func configuredBrokers(i *Image) []string {
	names := append(slices.Collect(maps.Keys(i.brokers)), "")
	slices.Sort(names)
	return slices.Compact(names)
}

// layersOf returns a broker's defaults. The static ones are this node's, which stand for all.
func (e *execution) layersOf(i *Image, broker string) *config.Layers {
	return config.NewLayers(e.env.Static, i.BrokerConfig(""), i.BrokerConfig(broker))
}
