package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Protects reports whether a topic with these overrides is protected. A default in the file of any node counts, because that
// node describes the topic as protected. static is the caller's own file.
func (i *Image) Protects(static *config.Static, overrides map[string]string) bool {
	for _, n := range i.nodes {
		if n.Defaults != nil && n.Defaults.Values[config.ProtectionKey] == "true" {
			static = n.Defaults.Static()
			break
		}
	}
	return config.NewLayers(static, i.BrokerConfig(""), nil).Protects(overrides)
}

// protects reports whether a topic is protected before the command. A command therefore cannot lift the protection and
// make use of that.
func (e *execution) protects(t *Topic) bool { return e.image.Protects(e.env.Static, t.Config) }

// protectingQueue returns the protected queue whose dead letters a topic holds, or "". The topic's own setting takes precedence.
// It is derived, and not copied, so that it ends with the queue's protection.
func (e *execution) protectingQueue(letters *Topic) string {
	if _, own := letters.Config[config.ProtectionKey]; own {
		return ""
	}

	for _, t := range e.queuesOf(letters) {
		if e.protects(t) {
			return t.Name
		}
	}
	return ""
}

// isQueue reports whether a topic's acked retention waits for the group of the same name.
func (e *execution) isQueue(t *Topic) bool {
	return slices.Contains(e.layers.Topic(t.Config).AckedGroups, t.Name)
}

// queuesOf returns the queues whose dead letters a topic holds.
func (e *execution) queuesOf(letters *Topic) []*Topic {
	if !e.layers.Topic(letters.Config).DeadLetters {
		return nil
	}

	var queues []*Topic
	for t := range e.image.Topics() {
		if e.image.GroupConfig(t.Name)[config.DeadLetterTopicKey] == letters.Name && e.isQueue(t) {
			queues = append(queues, t)
		}
	}
	return queues
}

func protectedTopic(name, rule string) error {
	return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is protected by %s, so %s. To lift the protection, run "+
		"`sluice topic alter %[1]s -c %[2]s=false`.", name, config.ProtectionKey, rule)
}

// keepAdvice is for a request that removes the setting, as a tool does whose file lacks it.
const keepAdvice = "To keep the protection, add " + config.ProtectionKey + "=true to the request, or to the file of the tool that sends it."

// checkProtection rejects a change of settings under which a protected topic would delete more, and one that lifts a
// protection in any way but by a sole, explicit false.
// The command's earlier changes count, because two harmless ones can combine.
func (e *execution) checkProtection(r AlterResource, record Record) error {
	switch change := record.(type) {
	case topicConfigRecord:
		return e.checkProtectedTopic(r, change)
	case brokerConfigRecord:
		return e.checkProtectedDefaults(change)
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
	if !e.image.Protects(e.env.Static, next) && !liftsAlone(change.Set, change.Delete) {
		if slices.Contains(change.Delete, config.ProtectionKey) {
			return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is protected by %s, and this request would remove that setting. %s "+
				"To lift it, run `sluice topic alter %[1]s -c %[2]s=false`.", t.Name, config.ProtectionKey, keepAdvice)
		}
		return protectedTopic(t.Name, "a request that lifts the protection must set that setting to false and change no other")
	}

	for _, broker := range e.distinctLayers(before, after) {
		if name := broker.deletesMore(t.Config, next, t.removal.All()); name != "" {
			return protectedTopic(t.Name, name+" cannot be changed to delete more")
		}
	}
	return nil
}

func (e *execution) checkProtectedDefaults(change brokerConfigRecord) error {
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

	lifts := before.Protects(e.env.Static, nil) && !after.Protects(e.env.Static, nil)
	if lifts && !liftsAlone(change.Set, change.Delete) {
		text := "A request that turns the default of " + config.ProtectionKey + " off must set that setting to false and change no other."
		if slices.Contains(change.Delete, config.ProtectionKey) {
			text += " " + keepAdvice
		}
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s", text)
	}

	brokers := e.distinctLayers(before, after)
	for t := range e.image.Topics() {
		if t.Internal || !e.protects(t) { // A protected default must not freeze the settings of the coordinators' topics.
			continue
		}

		overrides := after.TopicByID(t.ID).Config
		for _, broker := range brokers {
			if name := broker.deletesMore(overrides, overrides, t.removal.All()); name != "" {
				return kafkaproto.Faultf(kerr.PolicyViolation, "Topic %s is protected by %s, and would delete more with this "+
					"default. Set %s on the topic first.", t.Name, config.ProtectionKey, name)
			}
		}
	}
	return nil
}

// liftsAlone reports whether a change sets the protection to false, and does nothing else. A removal does not count: a tool
// that does not know the protection omits it in AlterConfigs, or deletes it as undeclared.
func liftsAlone(set map[string]string, removed []string) bool {
	return set[config.ProtectionKey] == "false" && len(set)+len(removed) == 1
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

// brokerLayers is a broker's defaults before and after a change.
type brokerLayers struct{ before, after *config.Layers }

// deletesMore names a setting by which a topic deletes more after the change: at once, or when its removals have waited.
func (b brokerLayers) deletesMore(old, next, waiting map[string]string) string {
	return cmp.Or(b.before.Topic(old).DeletesMore(b.after.Topic(next)),
		b.before.TopicInForce(old, waiting).DeletesMore(b.after.TopicInForce(next, waiting)))
}

// distinctLayers returns the defaults of the brokers, once for all that have the same. The controller's file stands for
// those that have registered none.
func (e *execution) distinctLayers(before, after *Image) []brokerLayers {
	files := make(map[string]*Defaults)
	for name := range after.brokers {
		if name != "" {
			files[name] = nil
		}
	}
	for _, n := range after.Brokers() {
		files[nodeName(n.ID)] = n.Defaults
	}
	if len(files) == 0 {
		files[""] = nil
	}

	var kept []string
	var all []brokerLayers
	for _, name := range slices.Sorted(maps.Keys(files)) {
		alike := func(other string) bool {
			return files[name].Equal(files[other]) && maps.Equal(before.BrokerConfig(name), before.BrokerConfig(other)) &&
				maps.Equal(after.BrokerConfig(name), after.BrokerConfig(other)) && before.removedDefaults(name).Equal(before.removedDefaults(other))
		}
		if slices.ContainsFunc(kept, alike) {
			continue
		}
		kept = append(kept, name)

		static := e.env.Static
		if file := files[name]; file != nil {
			static = file.Static()
		}
		waiting := before.removedDefaults(name) // A new value takes precedence over these.
		all = append(all, brokerLayers{
			before: config.NewLayers(static, before.BrokerConfig(""), before.BrokerConfig(name)).WithRemoved(waiting),
			after:  config.NewLayers(static, after.BrokerConfig(""), after.BrokerConfig(name)).WithRemoved(waiting),
		})
	}
	return all
}
