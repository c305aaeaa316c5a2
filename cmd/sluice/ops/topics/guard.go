package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// Action is a change of an existing topic.
type Action int

// The actions that a Guard judges.
const (
	Writing Action = iota
	Trimming
	Growing
	Configuring
	Deleting
)

// actions has the permission that each action needs on the topic. Deleting has none, because Delete on the cluster suffices.
var actions = map[Action]struct {
	participle string
	needs      acl.Operation
}{
	Writing:     {"written to", acl.Write},
	Trimming:    {"trimmed", acl.Delete},
	Growing:     {"given more partitions", acl.Alter},
	Configuring: {"reconfigured", acl.AlterConfigs},
	Deleting:    {participle: "deleted"},
}

// Guard knows why an action on a topic would be rejected, so that a plan can say so before a prompt or a dry run, and
// a page need not offer the action. What the client may not read is left to the broker.
type Guard struct {
	topic  Detail
	mirror string
	// allowed has a bit for each of the client's operations on the topic. It is negative if they are unknown.
	allowed int32
	// hiddenView is true for a view whose settings the client may not read.
	hiddenView bool
}

// LoadGuard reads the settings of a topic, its mirror and the permissions of the client.
func LoadGuard(ctx context.Context, c *ops.Client, name string) (Guard, error) {
	metadata, err := c.Topics(ctx, name)
	if err != nil {
		return Guard{}, err
	}
	configs, err := ops.Get(ctx, c, func(c *ops.Client) (configsByTopic, error) { return describeConfigs(ctx, c, metadata) })
	if err != nil {
		return Guard{}, err
	}

	d := Detail{Topic: topicOf(metadata[0])}
	d.addSettings(configs[name].Configs, false)

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	g := Guard{topic: d}
	roundtrip.Together(
		func() { g.allowed = allowedOperations(ctx, c, name) },
		func() { g.mirror = c.MirrorOf(ctx, name) },
	)
	if settingsDenied := d.Policy == ""; settingsDenied && permits(g.allowed, acl.Read) {
		g.hiddenView = rejectsLookups(ctx, c, name)
	}
	return g, nil
}

// rejectsLookups tells a view from a topic with only the Read permission.
func rejectsLookups(ctx context.Context, c *ops.Client, name string) bool {
	_, err := ask.New(c.Client).Ask(ctx, ask.Query{Topic: name, At: &ask.At{}, NoValues: true})
	return errors.Is(err, kerr.InvalidRequest)
}

// MayRead reports whether the client is known to have Read on an existing topic.
func MayRead(ctx context.Context, c *ops.Client, name string) bool {
	return permits(allowedOperations(ctx, c, name), acl.Read)
}

func permits(allowed int32, op acl.Operation) bool { return allowed >= 0 && allowed&(1<<op) != 0 }

// check is Guard.Check without the client's permissions, because a dry run needs only Describe.
func (d *Detail) check(ctx context.Context, c *ops.Client, a Action) error {
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	return Guard{topic: *d, mirror: c.MirrorOf(ctx, d.Name), allowed: -1}.Check(a)
}

// IsView reports whether the topic is known to be a view.
func (g Guard) IsView() bool { return g.topic.ViewOf != "" || g.hiddenView }

// Check returns the reason why an action would be rejected, or nil.
func (g Guard) Check(a Action) error {
	if a == Deleting {
		return g.topic.requireDeletable()
	}

	name, action := g.topic.Name, actions[a]
	kind := ops.Denied // as the broker's rejection
	if a == Trimming {
		kind = ops.Conflict
	}
	refuse := func(reason string) error {
		return ops.Codef(kind, kerr.PolicyViolation, "topic %q cannot be %s: %s", name, action.participle, reason)
	}
	switch {
	case g.IsView():
		return refuse("it is a view of " + cmp.Or(g.topic.ViewOf, "another topic"))
	case a == Trimming && g.topic.Policy == "compact":
		return refuse("its cleanup.policy lacks delete")
	case a == Trimming && g.topic.protected:
		return g.topic.requireUnprotected(action.participle)
	case g.allowed >= 0 && g.allowed&(1<<action.needs) == 0:
		return ops.Explain("topic "+name, kerr.TopicAuthorizationFailed, fmt.Sprintf("the %s permission is missing", action.needs))
	case g.mirror != "" && a != Configuring: // A mirror leaves some settings to this cluster.
		return ops.Codef(ops.Denied, kerr.PolicyViolation, "topic %s is read-only until mirror %s is promoted", name, g.mirror)
	}
	return nil
}

func allowedOperations(ctx context.Context, c *ops.Client, topic string) int32 {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	req.IncludeTopicAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, c)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return -1
	}
	return resp.Topics[0].AuthorizedOperations
}
