package queues

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
)

// optionKeys has the group setting of each option of a Spec.
var optionKeys = map[string]string{
	"key-order": orderKey, "delay-header": delayKey, "backoff": backoffKey, "max-backoff": maxBackoffKey, "lock": lockKey,
	"max-deliveries": deliveriesKey, "max-held": maxHeldKey,
}

// Step changes the settings of one part of a queue.
type Step struct {
	Resource settings.Resource
	Changes  []kadm.AlterConfig
}

// Alteration is a change of a queue that the brokers have validated, except for the number of replicas.
type Alteration struct {
	// Created describes the queue after the change.
	Created
	// Steps change the dead-letter topic first, which must take whatever the queue's topic accepts.
	Steps []Step
	// Grows means that the queue gets more partitions.
	Grows bool
	// Interrupts means that the brokers take the running jobs from the workers, and deliver them again.
	Interrupts bool
}

// PlanAlter changes only the options for which given is true, and what the Spec says of the topic. A given option with
// the zero value returns to its default.
func PlanAlter(ctx context.Context, c *ops.Client, spec Spec, given func(option string) bool) (a Alteration, err error) {
	if err := spec.checkKeys("a change of a queue"); err != nil {
		return a, err
	}
	p, err := inspect(ctx, c, spec.Topic.Name)
	switch {
	case err != nil:
		return a, err
	case !p.isQueue():
		return a, ops.Errorf(ops.NotFound, "queue %q does not exist%s; other share groups have only group settings", p.name, c.Style.Location)
	case p.letters == nil:
		return a, ops.Errorf(ops.Conflict, "queue %s is incomplete; create it again to finish it", p.name)
	}
	a.Created = Created{Name: p.name, Partitions: p.topic.Partitions, Replicas: p.topic.Replicas, DeadLetterTopic: p.lettersName, Existed: true}
	if a.Steps, err = p.steps(ctx, c, spec, given); err != nil {
		return a, err
	}
	for _, s := range a.Steps {
		if err := settings.Alter(ctx, c, s.Resource, s.Changes, true); err != nil {
			return a, err
		}
	}
	if p.changesRules(a.Steps) {
		g, err := groups.Lookup(ctx, c, p.name, true)
		a.Interrupts = err != nil || len(g.Members) > 0 // The change does not depend on the check.
	}
	if n := int(spec.Topic.Partitions); n != -1 && n != a.Partitions {
		if a.Partitions, a.Grows = n, true; p.settings[orderKey] == "key" {
			a.Warning = "a key can move to a new partition, where its jobs do not wait for its unfinished ones"
		}
		err = topics.SetPartitions(ctx, c, p.name, topics.Growth{Total: n, DryRun: true})
	}
	return a, err
}

// changesRules reports whether the steps change a setting for which the brokers reload the queue's partitions.
func (p *parts) changesRules(steps []Step) bool {
	for _, s := range steps {
		for _, change := range s.Changes {
			value := ""
			if change.Value != nil {
				value = *change.Value
			}
			reorders := change.Name == orderKey && (value == "key") != (p.settings[orderKey] == "key")
			if reorders || (change.Name == delayKey && value != p.settings[delayKey]) {
				return true
			}
		}
	}
	return false
}

func (p *parts) steps(ctx context.Context, c *ops.Client, spec Spec, given func(string) bool) ([]Step, error) {
	wanted, err := spec.groupSettings(p.lettersName)
	group, topic, letters := map[string]string{}, map[string]string{}, map[string]string{}
	for option, key := range optionKeys {
		if given(option) {
			group[key] = wanted[key]
		}
	}
	if maps.Copy(topic, spec.Topic.Config); spec.KeepFinished != nil && err == nil {
		topic[keepKey], err = millis(*spec.KeepFinished)
	}
	topic = WithoutZeroKeep(ctx, c, topic)
	for _, key := range []string{keepKey, config.RemoteEnableKey} {
		if value, set := topic[key]; set {
			letters[key] = value
		}
	}
	letters = State{DeadLetters: map[string]string{maxBytesKey: settingOf(p.letters, maxBytesKey)}}.WithLetterLimit(letters, topic)
	all := []Step{stepOf(settings.Topic(p.lettersName), letters), stepOf(settings.Topic(p.name), topic), stepOf(settings.Group(p.name), group)}
	return slices.DeleteFunc(all, func(s Step) bool { return len(s.Changes) == 0 }), err
}

// stepOf resets the settings whose values are empty.
func stepOf(r settings.Resource, values map[string]string) Step {
	s := Step{Resource: r}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: new(values[key])}
		if values[key] == "" {
			change.Op, change.Value = kadm.DeleteConfig, nil
		}
		s.Changes = append(s.Changes, change)
	}
	return s
}

// AddPartitions also gives the share group a position in each new partition.
func (a Alteration) AddPartitions(ctx context.Context, c *ops.Client) error {
	if err := topics.SetPartitions(ctx, c, a.Name, topics.Growth{Total: a.Partitions}); err != nil {
		return err
	}
	return Finish(ctx, c, a.Name, nil)
}
