package queues

import (
	"cmp"
	"context"
	"maps"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// State holds the settings that the parts of a queue override.
type State struct {
	// Exists means that the topic was created as a queue. Incomplete means that Finish has work to do.
	Exists, Incomplete        bool
	DeadLetterTopic           string
	Topic, Group, DeadLetters map[string]string
	// LacksLetters means that the dead-letter topic does not exist.
	LacksLetters bool
}

// Inspect returns the state of a queue, which need not exist.
func Inspect(ctx context.Context, c *ops.Client, name string) (State, error) {
	p, err := inspect(ctx, c, name)
	if err != nil {
		return State{}, err
	}
	return State{
		Exists: p.isQueue(), Incomplete: p.letters == nil || p.group.Type == groupadmin.Missing, DeadLetterTopic: p.lettersName,
		Topic: overrides(p.topic), Group: p.settings, DeadLetters: overrides(p.letters), LacksLetters: p.letters == nil,
	}, nil
}

// isQueue accepts a queue whose retention has been changed, as long as it keeps its dead-letter topic.
func (p *parts) isQueue() bool {
	return p.topic != nil && p.ownsSettings() && (p.ownsLetters() || p.letters == nil && p.ownsTopic())
}

func overrides(t *topics.Detail) map[string]string {
	values := make(map[string]string)
	if t != nil {
		for _, s := range t.Config {
			if s.Source == "topic" {
				values[s.Name] = s.Value
			}
		}
	}
	return values
}

// WithoutDefaults leaves out the settings that every queue is created with.
func (s State) WithoutDefaults(name string) State {
	without := func(values, defaults map[string]string) map[string]string {
		values = maps.Clone(values)
		maps.DeleteFunc(values, func(key, value string) bool { return value != "" && defaults[key] == value })
		return values
	}
	group, _ := Spec{}.groupSettings(s.DeadLetterTopic) // The zero Spec is valid.
	letters := lettersSpec(s.DeadLetterTopic, -1).Config
	letters[keepKey] = cmp.Or(s.Topic[keepKey], defaultKeepMs)
	s.Topic = without(s.Topic, map[string]string{policyKey: "acked", groupsKey: name, keepKey: defaultKeepMs})
	s.Group, s.DeadLetters = without(s.Group, group), without(s.DeadLetters, letters)
	return s
}

func lettersSpec(name string, replicas int16) topics.Spec {
	return topics.Spec{Name: name, Partitions: 1, Replicas: replicas, Config: map[string]string{
		enableKey: "true", policyKey: "acked", groupsKey: progressGroup(name),
	}}
}

// Finish creates what an existing queue lacks: its dead-letter topic, and its groups' positions in all partitions.
// letters overrides the settings of a new dead-letter topic.
func Finish(ctx context.Context, c *ops.Client, name string, letters map[string]string) error {
	p, err := inspect(ctx, c, name)
	if err != nil {
		return err
	}
	if !p.isQueue() {
		return ops.Errorf(ops.Conflict, "%s is not a queue", name)
	}
	cr := creation{parts: p, spec: Spec{Letters: letters}, lettersSpec: lettersSpec(p.lettersName, int16(p.topic.Replicas))}
	if err := cr.validate(ctx, c); err != nil {
		return err
	}
	return cr.apply(ctx, c)
}
