package loss

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const maxEstimate = 5 * time.Second

// Report is what a change can delete.
type Report struct {
	// Lost has phrases that can follow "would delete".
	Lost []string
	// Tiered names the affected topics that a restore can bring back.
	Tiered []string
	// Refusal is why the caller must not send the change: a share group would skip the stored jobs of a protected topic.
	// The controller cannot check that, because it does not know whether a topic is empty.
	Refusal error
}

// Of describes the stored records that a change can delete. It changes nothing.
func Of(ctx context.Context, c *ops.Client, r settings.Resource, ops []kadm.AlterConfig) (Report, error) {
	report, err := ofTopics(ctx, c, r, ops)
	if err != nil {
		return Report{}, err
	}

	waiting, err := ofDeleteDelay(ctx, c, r, ops)
	report.Lost = append(report.Lost, waiting...)
	return report, err
}

func ofTopics(ctx context.Context, c *ops.Client, r settings.Resource, edits []kadm.AlterConfig) (Report, error) {
	touches := func(relevant func(string) bool) bool {
		return slices.ContainsFunc(edits, func(op kadm.AlterConfig) bool { return relevant(op.Name) })
	}
	var named []string // nil for all topics
	var skipsJobs bool
	var judge func(broker int32, s stack) []risk
	kind, name, id := r.Parts()
	switch {
	case kind == kmsg.ConfigResourceTypeTopic && touches(func(key string) bool { return slices.Contains(retentionKeys, key) }):
		named = []string{name}
		judge = func(_ int32, s stack) []risk { return s.risksOf(s.alterTopic(edits)) }
	case kind == kmsg.ConfigResourceTypeBroker && touches(isDefault):
		judge = func(broker int32, s stack) []risk {
			if id >= 0 && broker != id {
				return nil
			}
			return s.risksOf(s.alterBroker(edits, id < 0))
		}
	case kind == kmsg.ConfigResourceTypeGroupConfig && touches(isShareKey):
		old, next, err := shareSettings(ctx, c, r, edits)
		if err != nil || !next.Skips(old) { // By the same rule a broker demands Delete permission.
			return Report{}, err
		}

		next.ResetIsSet = false // A listed group starts at the first record in any case.
		skipsJobs = next.Skips(old)
		judge = func(_ int32, s stack) []risk {
			if !slices.Contains(s.inForce().AckedGroups, name) {
				return nil
			}
			return []risk{{cause: skipping}}
		}
	default:
		return Report{}, nil
	}
	metadata, err := c.Topics(ctx, named...)
	if err != nil || len(metadata) == 0 {
		return Report{}, err
	}
	byBroker, err := ops.Get(ctx, c, func(c *ops.Client) (map[int32]stacks, error) { return describe(ctx, c, metadata) })
	if err != nil {
		return Report{}, err
	}
	return stored(ctx, c, judgeAll(byBroker, judge), name, skipsJobs)
}

// Estimate is Of for a change that a user has named explicitly. That change may be what repairs the cluster, so the check
// takes at most half of the remaining time, and its failure becomes part of the result.
func Estimate(ctx context.Context, c *ops.Client, r settings.Resource, ops []kadm.AlterConfig) Report {
	within := roundtrip.Extend(ctx, maxEstimate)
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, time.Until(deadline)/2)
	}
	bounded, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	report, err := Of(bounded, c, r, ops)
	if err != nil {
		report.Lost = append(report.Lost, fmt.Sprintf("any records that the new settings do not retain (the check failed: %v)", err))
	}
	if len(report.Lost) > 0 && len(report.Tiered) == 0 { // The check may have failed.
		report.Tiered = Tiered(ctx, c, r)
	}
	return report
}

// Tiered returns the name of a resource that is a tiered topic. It returns nothing if the settings cannot be read promptly.
func Tiered(ctx context.Context, c *ops.Client, r settings.Resource) []string {
	kind, name, _ := r.Parts()
	if kind != kmsg.ConfigResourceTypeTopic {
		return nil
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	all, _ := settings.Describe(ctx, c, r)
	for _, s := range all {
		if s.Name == config.RemoteEnableKey && s.Value != nil && *s.Value == "true" {
			return []string{name}
		}
	}
	return nil
}

// judgeAll returns the risks of each topic on any broker, because every replica applies its own broker's defaults.
func judgeAll(byBroker map[int32]stacks, judge func(int32, stack) []risk) map[string][]risk {
	all := make(map[string][]risk)
	for broker, topics := range byBroker {
		for topic, s := range topics {
			found := []risk{{cause: unknown}}
			if s != nil {
				found = judge(broker, *s)
			}
			if len(found) > 0 {
				found = append(found, all[topic]...)
				slices.SortFunc(found, func(a, b risk) int { return cmp.Or(cmp.Compare(a.cause, b.cause), cmp.Compare(a.limit, b.limit)) })
				all[topic] = slices.CompactFunc(found, func(a, b risk) bool { return a.cause == b.cause })
			}
		}
	}
	return all
}

func isShareKey(name string) bool {
	return strings.HasPrefix(name, "share.") || strings.HasPrefix(name, "errors.deadletterqueue.")
}

// shareSettings returns a group's settings before and after the operations. None that can skip a record has a broker default.
func shareSettings(ctx context.Context, c *ops.Client, group settings.Resource, ops []kadm.AlterConfig) (before, after *config.ShareSettings, err error) {
	all, err := settings.Describe(ctx, c, group)
	if err != nil {
		return nil, nil, err
	}
	old := make(map[string]string)
	for _, s := range all {
		if s.Source == "group" && s.Value != nil {
			old[s.Name] = *s.Value
		}
	}
	next := altered(old, ops, config.CanonicalGroup, func(name string) string { return old[name] })
	layers := config.NewLayers(nil, nil, nil)
	return new(layers.Group(old).Share), new(layers.Group(next).Share), nil
}

// stacks holds one broker's values by topic. A stack is nil if the client may not describe the topic's settings.
type stacks map[string]*stack

// describe asks all brokers in parallel. It fails only if none responds.
func describe(ctx context.Context, c *ops.Client, topics []kadm.TopicDetail) (map[int32]stacks, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	empty, _, err := config.NewStatic()
	if err != nil {
		return nil, err
	}
	found, errs := make([]stacks, len(brokers)), make([]error, len(brokers))
	task.Parallel(ctx, len(brokers), func(i int) { found[i], errs[i] = describeAt(ctx, c.Broker(int(brokers[i].NodeID)), topics, empty) })
	all := make(map[int32]stacks)
	for i, b := range brokers {
		if errs[i] == nil {
			all[b.NodeID] = found[i]
		}
	}
	if len(all) == 0 {
		return nil, cmp.Or(append(errs, kerr.BrokerNotAvailable)...)
	}
	return all, nil
}

func describeAt(ctx context.Context, broker kmsg.Requestor, topics []kadm.TopicDetail, empty *config.Static) (stacks, error) {
	const batch = 500
	all := make(stacks)
	for some := range slices.Chunk(topics, batch) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.IncludeSynonyms = true
		for _, t := range some {
			resource := kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Topic, ConfigNames: append(slices.Clip(retentionKeys), config.ViewSource),
			}
			calls.Removed.Ask(&resource.UnknownTags)
			req.Resources = append(req.Resources, resource)
		}
		attempt, cancel := ops.Optional(ctx) // A broker that has just failed can still be listed.
		resp, err := req.RequestWith(attempt, broker)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			switch err := kerr.ErrorForCode(r.ErrorCode); {
			case r.ErrorCode == kerr.TopicAuthorizationFailed.Code:
				all[r.ResourceName] = nil
			case err != nil:
				return nil, ops.Explain("settings of topic "+r.ResourceName, err, "")
			default:
				if s := stackOf(r.Configs, empty); s.topic[config.ViewSource] == "" { // A view stores nothing.
					s.removed, _ = calls.Removed.Get(&r.UnknownTags) // Without the tag, no removal waits.
					all[r.ResourceName] = &s
				}
			}
		}
	}
	return all, nil
}

// stackOf rebuilds a broker's layers from the synonyms of a topic's settings.
func stackOf(entries []kmsg.DescribeConfigsResponseResourceConfig, empty *config.Static) stack {
	s, static := stack{topic: map[string]string{}, broker: map[string]string{}, cluster: map[string]string{}}, map[string]string{}
	layers := map[kmsg.ConfigSource]map[string]string{
		kmsg.ConfigSourceDynamicTopicConfig: s.topic, kmsg.ConfigSourceDynamicBrokerConfig: s.broker,
		kmsg.ConfigSourceDynamicDefaultBrokerConfig: s.cluster, kmsg.ConfigSourceStaticBrokerConfig: static,
	}
	for _, e := range entries {
		switch k, ok := config.TopicKey(e.Name); {
		case !ok || len(k.Aliases) == 0 || e.Value == nil:
		case len(e.ConfigSynonyms) == 0:
			static[k.Aliases[0].Name] = *e.Value // Apache Kafka does not list log.retention.hours.
		}
		for _, synonym := range e.ConfigSynonyms {
			if layer := layers[synonym.Source]; layer != nil && synonym.Value != nil {
				layer[synonym.Name] = *synonym.Value
			}
		}
	}
	s.static = empty.With("broker", static)
	return s
}
