package queues

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// parallelism is the number of dead-letter topics that AddState reads at a time.
const parallelism = 8

// Queue is a share group.
type Queue struct {
	groups.Group
	DeadLetterTopic string `json:"dead_letter_topic,omitempty"`
	// PendingDeadLetters is null if it is unknown. It includes the dead letters of other groups that use the topic.
	PendingDeadLetters *int64           `json:"pending_dead_letters"`
	Problems           []groups.Problem `json:"problems,omitempty"`

	stuck bool
}

// Stuck reports whether AddState has found a stuck partition.
func (q Queue) Stuck() bool { return q.stuck }

// List returns the share groups with their backlog, sorted by name. With an error, it returns those of the brokers that responded.
func List(ctx context.Context, c *ops.Client) ([]Queue, error) {
	all, incomplete := groups.List(ctx, c)
	all = slices.DeleteFunc(all, func(g groups.Group) bool { return !strings.EqualFold(g.Type, string(groupadmin.Share)) })
	var resources []settings.Resource
	for _, g := range all {
		resources = append(resources, settings.Group(g.Name))
	}
	deadLetters, err := settings.Values(ctx, c, resources, config.DeadLetterTopicKey)
	if err != nil {
		return nil, err
	}
	_ = groups.AddLag(ctx, c, all) // The backlog stays unknown.
	found := make([]Queue, len(all))
	for i, g := range all {
		found[i] = Queue{Group: g, DeadLetterTopic: deadLetters[g.Name]}
	}
	return found, incomplete
}

// AddState sets the pending dead letters and the stuck partitions of queues, as far as the client may read them. If a
// broker does not report its stuck partitions, it returns the reason and adds it to the problems of each queue.
func AddState(ctx context.Context, c *ops.Client, all []Queue) error {
	if len(all) == 0 {
		return nil
	}
	asking, cancel := ops.Optional(ctx)
	defer cancel()
	problems, err := groups.Stuck(asking, c, nil)
	task.Parallel(ctx, parallelism, func(first int) {
		for i := first; i < len(all); i += parallelism {
			q := &all[i]
			q.Problems, q.PendingDeadLetters = groups.ProblemsOf(q.Name, problems), countPending(ctx, c, q.DeadLetterTopic)
			q.stuck = slices.ContainsFunc(q.Problems, func(p groups.Problem) bool { return p.Kind != string(share.LocksExpire) })
			if err != nil {
				q.Problems = append(q.Problems, groups.Unchecked(err))
			}
		}
	})
	return err
}

// Detail describes a queue.
type Detail struct {
	groups.Detail
	DeadLetterTopic string `json:"dead_letter_topic,omitempty"`
	// PendingDeadLetters is null if it is unknown.
	PendingDeadLetters *int64 `json:"pending_dead_letters"`
	// Settings are the effective delivery settings. They are empty if the client may not read them.
	Settings map[string]string `json:"settings"`
}

// Describe returns a share group with its settings, dead letters and problems.
func Describe(ctx context.Context, c *ops.Client, name string, now time.Time) (Detail, error) {
	found, err := groups.Describe(ctx, c, []string{name}, now)
	if err != nil {
		return Detail{}, err
	}
	d := Detail{Detail: found[0], Settings: make(map[string]string)}
	if d.Type != string(groupadmin.Share) {
		return d, errNotShare(name, d.Type)
	}
	all, err := ops.Get(ctx, c, func(c *ops.Client) (kadm.ResourceConfig, error) { return c.Groups().SettingsInForce(ctx, name) })
	if err != nil && ops.KindOf(err) != ops.Denied {
		return d, err
	}
	for _, s := range all.Configs {
		if s.MaybeValue() != "" && (slices.Contains(managedKeys, s.Key) || s.Source == kmsg.ConfigSourceGroupConfig) {
			d.Settings[s.Key] = *s.Value
		}
	}
	kept, _ := settings.Values(ctx, c, []settings.Resource{settings.Topic(name)}, keepKey) // Not every share group has a topic of its name.
	if keep := kept[name]; keep != "" && keep != "0" {
		d.Settings[keepKey] = keep
	}
	d.DeadLetterTopic = d.Settings[config.DeadLetterTopicKey]
	d.PendingDeadLetters = countPending(ctx, c, d.DeadLetterTopic)
	return d, nil
}

func errNotShare(name, groupType string) error {
	return ops.Errorf(ops.Conflict, "group %q is a %s group, not a queue", name, groupType)
}
