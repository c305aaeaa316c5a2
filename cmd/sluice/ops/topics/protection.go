package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// CheckSkipping fails if the topic is protected and holds records, which new settings of its acked group would skip.
func (d *Detail) CheckSkipping(group string) error {
	holdsRecords := slices.ContainsFunc(d.PartitionList, func(p Partition) bool { return p.Start >= 0 && p.End > p.Start })
	if !d.protected || !holdsRecords {
		return nil
	}
	return ops.Codef(ops.Denied, kerr.PolicyViolation, "topic %s is protected and holds records, so group %q cannot get a new %s or "+
		"stop copying dead letters; first set %s=false on the topic", d.Name, group, config.ShareFilterKey, config.ProtectionKey)
}

// requireUnprotected fails for a protected topic. The action is a past participle, such as "deleted".
//
// The controller rejects a deletion too. This check comes before a prompt, a dry run and the first of several steps.
func (d *Detail) requireUnprotected(action string) error {
	if !d.protected {
		return nil
	}
	return ops.Codef(ops.Denied, kerr.PolicyViolation,
		"topic %s cannot be %s, because it is protected; first set %s=false on it", d.Name, action, config.ProtectionKey)
}

// requireDeletable fails for a protected topic, and for the dead letters of a protected queue.
func (d *Detail) requireDeletable() error {
	if d.ProtectingQueue == "" {
		return d.requireUnprotected("deleted")
	}
	return ops.Codef(ops.Denied, kerr.PolicyViolation, "dead-letter topic %s cannot be deleted, because its queue %s is protected; "+
		"first set %s=false on either topic", d.Name, d.ProtectingQueue, config.ProtectionKey)
}

// followsQueue reports whether the topic accepts dead letters, and leaves its protection to their queue.
func (d *Detail) followsQueue() bool {
	var accepts, own bool
	for _, s := range d.Config {
		switch s.Name {
		case "errors.deadletterqueue.group.enable":
			accepts = s.Value == "true"
		case config.ProtectionKey:
			own = s.Source == "topic"
		}
	}
	return accepts && !own && !d.protected
}

// AddProtectingQueues sets Detail.ProtectingQueue by the rule that the controller applies to a deletion. It misses a queue
// whose settings the client may not read.
func AddProtectingQueues(ctx context.Context, c *ops.Client, details []Detail) error {
	if !slices.ContainsFunc(details, func(d Detail) bool { return d.followsQueue() }) {
		return nil
	}

	queues, err := protectedQueues(ctx, c)
	if err != nil {
		return err
	}
	letters, err := settings.Values(ctx, c, resourcesOf(queues, settings.Group), config.DeadLetterTopicKey)
	if err != nil {
		return err
	}

	for i := range details {
		d := &details[i]
		at := slices.IndexFunc(queues, func(queue string) bool { return letters[queue] == d.Name })
		if at >= 0 && d.followsQueue() {
			d.ProtectingQueue = queues[at]
		}
	}
	return nil
}

// protectedQueues returns the protected topics whose acked retention lists the group of their own name, sorted.
func protectedQueues(ctx context.Context, c *ops.Client) ([]string, error) {
	all, err := List(ctx, c, false)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(all))
	for i, t := range all {
		names[i] = t.Name
	}

	protection, err := settings.Values(ctx, c, resourcesOf(names, settings.Topic), config.ProtectionKey)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return protection[name] != "true" })

	acked, err := settings.Values(ctx, c, resourcesOf(names, settings.Topic), config.AckedGroupsKey)
	maps.DeleteFunc(acked, func(name, groups string) bool { return !slices.Contains(strings.Split(groups, ","), name) })
	return slices.Sorted(maps.Keys(acked)), err
}

func resourcesOf(names []string, resource func(string) settings.Resource) []settings.Resource {
	all := make([]settings.Resource, len(names))
	for i, name := range names {
		all[i] = resource(name)
	}
	return all
}

// describeForTrim insists on the topic's settings, because no broker checks the protection for DeleteRecords. A client
// that may not read them can still trim, as it can with Kafka's tools.
func describeForTrim(ctx context.Context, c *ops.Client, topic string) (Detail, error) {
	var details []Detail
	var describeErr error // Describe has retried it already
	err := retry.Do(ctx, func() error {
		details, describeErr = Describe(ctx, c, []string{topic}, Include{})
		if describeErr == nil && !errors.Is(details[0].settingsErr, kerr.TopicAuthorizationFailed) {
			return details[0].settingsErr
		}
		return nil
	})

	switch {
	case describeErr != nil:
		return Detail{}, describeErr
	case err != nil:
		return Detail{}, ops.Explain("check "+config.ProtectionKey+" of topic "+topic, err, "")
	}
	return details[0], nil
}
