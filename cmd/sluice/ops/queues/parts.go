package queues

import (
	"context"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

const (
	policyKey     = "retention.policy"
	groupsKey     = "retention.acked.groups"
	keepKey       = "retention.acked.delay.ms"
	enableKey     = "errors.deadletterqueue.group.enable"
	maxBytesKey   = "max.message.bytes"
	prefixKey     = "errors.deadletterqueue.topic.name.prefix"
	copyKey       = "errors.deadletterqueue.copy.record.enable"
	resetKey      = "share.auto.offset.reset"
	isolationKey  = "share.isolation.level"
	orderKey      = "share.order"
	delayKey      = "share.delay.header"
	backoffKey    = "share.release.backoff.ms"
	maxBackoffKey = "share.release.backoff.max.ms"
	lockKey       = "share.record.lock.duration.ms"
	deliveriesKey = "share.delivery.count.limit"
	maxHeldKey    = "share.member.max.record.locks"
	assignmentKey = "share.assignment"
)

// defaultPrefix is the default of prefixKey.
const defaultPrefix = "dlq."

// managedKeys are the group settings that a Spec determines.
var managedKeys = []string{
	config.DeadLetterTopicKey, copyKey, resetKey, isolationKey, orderKey, delayKey, backoffKey, maxBackoffKey, lockKey, deliveriesKey,
	maxHeldKey, assignmentKey,
}

// parts is what exists under the names of a queue. Create stores the group's settings first and Delete removes them last,
// so they identify the remains of either.
type parts struct {
	name, lettersName string
	group             groupadmin.Group
	settings          map[string]string // the group's own
	topic, letters    *topics.Detail    // nil if missing
}

func inspect(ctx context.Context, c *ops.Client, name string) (p parts, err error) {
	p = parts{name: name, settings: make(map[string]string)}
	if err := meta.CheckTopicName(name); err != nil {
		return p, ops.Errorf(ops.Invalid, "invalid queue name: %w", err)
	}
	if p.group, err = groups.Lookup(ctx, c, name, false); err != nil {
		return p, err
	}
	if p.group.Type != groupadmin.Share && p.group.Type != groupadmin.Missing {
		return p, errNotShare(name, string(p.group.Type))
	}
	all, err := settings.Describe(ctx, c, settings.Group(name))
	if err != nil {
		return p, err
	}
	for _, s := range all {
		if s.Source == "group" && s.Value != nil {
			p.settings[s.Name] = *s.Value
		}
	}
	if p.lettersName, err = lettersName(ctx, c, name); err != nil {
		return p, err
	}
	if p.topic, err = describeTopic(ctx, c, name); err != nil {
		return p, err
	}
	p.letters, err = describeTopic(ctx, c, p.lettersName)
	return p, err
}

// lettersName assumes the default prefix if the client may not read the broker's.
func lettersName(ctx context.Context, c *ops.Client, name string) (string, error) {
	all, err := ops.Get(ctx, c, func(c *ops.Client) ([]settings.Setting, error) {
		brokers, err := c.Brokers(ctx)
		if err != nil || len(brokers) == 0 {
			return nil, err
		}
		for _, b := range brokers { // One that has just failed can still be listed.
			attempt, cancel := ops.Optional(ctx)
			found, describeErr := settings.Describe(attempt, c, settings.Broker(b.NodeID))
			cancel()
			if err = describeErr; err == nil || ops.KindOf(err) == ops.Denied {
				return found, nil
			}
		}
		return nil, err
	})
	for _, s := range all {
		if s.Name == prefixKey && s.Value != nil && *s.Value != "" {
			return *s.Value + name, nil
		}
	}
	return defaultPrefix + name, err
}

func describeTopic(ctx context.Context, c *ops.Client, name string) (*topics.Detail, error) {
	found, err := topics.Describe(ctx, c, []string{name}, topics.Include{})
	if err == nil && found[0].Policy == "" { // without its settings, a queue's topic would pass for another topic
		if _, err := settings.Describe(ctx, c, settings.Topic(name)); ops.KindOf(err) == ops.Denied {
			return nil, ops.Errorf(ops.Denied, "a queue needs the permission DescribeConfigs on topic %s", name)
		}
	}
	switch {
	case err == nil:
		return &found[0], nil
	case ops.KindOf(err) == ops.NotFound:
		return nil, nil
	}
	return nil, err
}

func settingOf(t *topics.Detail, key string) string {
	for _, s := range t.Config {
		if s.Name == key {
			return s.Value
		}
	}
	return ""
}

func ackedGroups(t *topics.Detail) []string {
	if t == nil || settingOf(t, policyKey) != "acked" {
		return nil
	}
	return strings.Split(settingOf(t, groupsKey), ",")
}

func (p *parts) ownsSettings() bool { return p.settings[config.DeadLetterTopicKey] == p.lettersName }

func (p *parts) ownsTopic() bool { return slices.Contains(ackedGroups(p.topic), p.name) }

func (p *parts) ownsLetters() bool {
	return p.ownsSettings() && slices.Contains(ackedGroups(p.letters), progressGroup(p.lettersName))
}
