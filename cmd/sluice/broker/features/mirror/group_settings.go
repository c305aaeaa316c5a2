package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// inheritedGroupSettings are copied even if the source's group only inherits them from its brokers. The other broker
// defaults time heartbeats and assignments.
var inheritedGroupSettings = []string{
	"share.delivery.count.limit", "share.partition.max.record.locks", "share.record.lock.duration.ms", "streams.num.standby.replicas",
}

// localGroup is the settings of a group on this cluster.
type localGroup struct {
	overrides map[string]string
	mirrored  []string // the overrides that a mirror set
	layers    *config.Layers
	level     feature.Level
}

// planGroupSettings returns the changes that give a group the source's settings, and the differences that remain. It
// changes no override that a client set here, and ignores the keys that the source does not have.
func planGroupSettings(groupType string, described []kmsg.DescribeConfigsResponseResourceConfig, local localGroup) (ops []meta.AlterOp, differences []string) {
	next := maps.Collect(maps.All(local.overrides))
	for _, name := range local.mirrored {
		delete(next, name)
	}
	for _, c := range described {
		c.Value = calls.ValueInForce(&c)
		key, known := config.GroupKey(c.Name)
		explicit := c.Source == kmsg.ConfigSourceGroupConfig
		if c.Value == nil || known && key.Inert || !known && !explicit {
			continue
		}
		value, err := config.CanonicalGroup(c.Name, *c.Value)
		inForce, _ := local.layers.GroupText(c.Name, next)
		_, own := next[c.Name]
		inherited := slices.Contains(inheritedGroupSettings, c.Name) && strings.HasPrefix(c.Name, groupType+".")
		switch {
		case own && value != inForce:
			differences = append(differences, fmt.Sprintf("%s is %.80q here and %.80q on the source; set or unset it on either cluster", c.Name, inForce, *c.Value))
		case own, !explicit && (!inherited || value == inForce):
		case err != nil:
			differences = append(differences, fmt.Sprintf("%.80s=%.80q is not supported; remove it on the source", c.Name, *c.Value))
		case feature.Level(key.FeatureLevel) > local.level:
			differences = append(differences, fmt.Sprintf("%s needs feature level %d; run sluice cluster upgrade", c.Name, key.FeatureLevel))
		default:
			next[c.Name] = value
		}
	}
	differences = append(differences, dropInvalid(next, local)...)
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if old, set := local.overrides[name]; !set || old != next[name] {
			ops = append(ops, meta.AlterOp{Name: name, Op: meta.OpSet, Value: new(next[name])})
		}
	}
	for _, name := range local.mirrored {
		if _, kept := next[name]; !kept {
			ops = append(ops, meta.AlterOp{Name: name, Op: meta.OpDelete})
		}
	}
	return ops, differences
}

// dropInvalid removes the values that this cluster's bounds reject, so that one of them does not hold back the others.
func dropInvalid(next map[string]string, local localGroup) (differences []string) {
	if local.layers.ValidateGroup(next) == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if err := local.layers.ValidateGroup(map[string]string{name: next[name]}); err != nil && next[name] != local.overrides[name] {
			differences = append(differences, fmt.Sprintf("%s=%.80q is not copied: %s; change that limit here, or the setting on the source", name, next[name], textOf(err)))
			delete(next, name)
		}
	}
	return differences
}

// expectedKind returns the type of a group, or the one that its settings suggest if it has not started.
func (g *sourceGroup) expectedKind() string {
	if g.listed {
		return g.kind
	}
	for _, c := range g.settings.Configs {
		if c.Source != kmsg.ConfigSourceGroupConfig {
			continue
		}
		switch prefix, _, _ := strings.Cut(c.Name, "."); prefix {
		case shareType, "streams", "consumer":
			return prefix
		}
	}
	return shareType // it has only dead-letter settings, or acked retention waits for it
}

// describeSettings reads the settings of those groups that may have any.
func (c *groupCopy) describeSettings(ctx context.Context, ids []string) error {
	img, req := c.r.image.Load(), kmsg.NewPtrDescribeConfigsRequest()
	for _, id := range ids {
		g := c.groups[id]
		inherits := g.kind == shareType || g.kind == "streams" || g.acked && !g.listed
		if c.hasSettings && (g.configured || inherits || !c.listsSettings && g.kind != "classic" || len(img.GroupConfig(id)) > 0) {
			req.Resources = append(req.Resources, calls.DescribeGroupInForce(id))
		}
	}
	if len(req.Resources) == 0 {
		return nil
	}
	agreed, err := c.r.source.agreedSettings(ctx, req.Resources)
	for _, id := range ids {
		c.groups[id].settings = agreed[id]
	}
	return err
}

// copySettings copies the settings of a group. A group is related if it is known to consume a mirrored topic. Any other
// group has not started yet, and may be meant for one.
func (c *groupCopy) copySettings(ctx context.Context, g *sourceGroup, related bool, found *notes) error {
	if g.settings == nil || !related && !g.configured {
		return nil
	}
	if err := kerr.ErrorForCode(g.settings.ErrorCode); errors.Is(err, kerr.GroupAuthorizationFailed) {
		return errors.New("its settings are hidden; grant the mirror's login DescribeConfigs on the group")
	} else if err != nil {
		return explain(err)
	}
	img := c.r.image.Load()
	ops, differences := planGroupSettings(g.expectedKind(), g.settings.Configs, localGroup{
		img.GroupConfig(g.id), img.MirroredGroupSettings(g.id), c.r.o.Config.Layers(), img.FeatureLevel(),
	})
	change := meta.AlterResource{Type: meta.ResourceGroup, Name: g.id, Ops: ops, Mirrored: c.marks}
	if err := c.jobs.ofGroup(img, &change, found); err != nil {
		return err
	}
	if ops = change.Ops; len(ops)+len(differences) > 0 {
		switch topic, err := c.localTopicOf(ctx, g.id); {
		case err != nil, topic != "" && !related:
			return err
		case topic != "" && len(ops) > 0:
			return fmt.Errorf("%s not copied, because the group also consumes the local topic %s; use sluice config set group", namesOf(ops), topic)
		}
	}
	for _, text := range differences {
		found.fail(gapGroupSettings, "", g.id, errors.New(text))
	}
	if err := c.alterSettings(ctx, change); err != nil {
		return fmt.Errorf("%s not copied: %s", namesOf(ops), textOf(err))
	}
	img = c.r.image.Load()
	letters := img.GroupConfig(g.id)[config.DeadLetterTopicKey]
	if related && letters != "" && img.Topic(letters) == nil && !c.r.o.Config.Broker().Share.DeadLetterAutoCreate {
		return fmt.Errorf("its dead-letter topic %s does not exist here; add it to the mirror's topics, or create it", letters)
	}
	return nil
}

func namesOf(ops []meta.AlterOp) string {
	var names []string
	for _, op := range ops {
		names = append(names, op.Name)
	}
	return fmt.Sprintf("%.250s", strings.Join(names, ", "))
}

// localTopicOf returns a topic that a group consumes here and that is not copied from this source, or "". The source's
// settings must not change how the group treats that topic.
func (c *groupCopy) localTopicOf(ctx context.Context, id string) (string, error) {
	committed, err := committedOffsets{c}.readLocal(ctx, id)
	started, shareErr := startOffsets{c}.readLocal(ctx, id)
	consumed := make(map[string]bool)
	for _, all := range []positions{committed, started} {
		for tp := range all {
			consumed[tp.Topic] = true
		}
	}
	img := c.r.image.Load()
	for t := range img.Topics() {
		if link := img.Mirrored(t.Name); link != nil && img.Mirror(link.Mirror).SourceCluster == c.m.SourceCluster {
			continue
		}
		if consumed[t.Name] || slices.Contains(t.Settings(c.r.o.Config).AckedGroups, id) {
			return t.Name, nil
		}
	}
	return "", cmp.Or(err, shareErr)
}

// alterSettings changes a group's settings with the permissions of the mirror's owner.
func (c *groupCopy) alterSettings(ctx context.Context, wanted meta.AlterResource) error {
	if len(wanted.Ops) == 0 {
		return nil
	}
	if c.r.o.Authorizer.Revoked(c.r.o.Controller.Image(), c.m.Author()) {
		return c.r.ownerRevoked(c.m)
	}
	change, err := c.r.o.AuthorizeGroupChange(ownerOf(c.m), wanted)
	if err != nil {
		return fmt.Errorf("the mirror's owner %s may not make this change: %s", c.m.Owner, textOf(err))
	}
	change.Author, change.DeadLetterAuthor = cmp.Or(wanted.Author, change.Author), cmp.Or(wanted.DeadLetterAuthor, change.DeadLetterAuthor)
	if !c.r.isCurrent(c.m) {
		return errChanged
	}
	result, err := c.r.submit(ctx, meta.AlterConfigs{Resources: []meta.AlterResource{change}})
	if err == nil {
		err = result.(meta.AlterConfigsResult).Resources[0].Err
	}
	if err == nil {
		c.r.log.Info("copied group settings from the source", "group", change.Name, "settings", namesOf(change.Ops), "owner", c.m.Owner)
	}
	return err
}
