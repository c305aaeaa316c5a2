package settings

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// MarkUneven fills in OnBrokers for the settings of a topic. It omits the brokers that do not respond promptly.
func MarkUneven(ctx context.Context, c *ops.Client, r Resource, all []Setting) {
	inherits := slices.ContainsFunc(all, func(s Setting) bool { return s.Source != SourceName(kmsg.ConfigSourceDynamicTopicConfig) })
	if r.kind != kmsg.ConfigResourceTypeTopic || !inherits {
		return
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	ids, err := findBrokers(ctx, c, -1)
	if err != nil || len(ids) < 2 {
		return
	}

	found, _ := roundtrip.Map(ctx, ids, func(ctx context.Context, id int32) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name}}
		if resp, err := req.RequestWith(ctx, c.Client.Broker(int(id))); err == nil && len(resp.Resources) == 1 {
			return resp.Resources[0].Configs, nil
		}
		return nil, nil // The other brokers may still respond.
	})
	for i, entries := range found {
		for _, entry := range entries {
			if at := slices.IndexFunc(all, func(s Setting) bool { return s.Name == entry.Name }); at >= 0 {
				all[at].compare(ids[i], entry)
			}
		}
	}
}

// compare ignores a difference in the settings that all brokers share, because a change is then on its way.
func (s *Setting) compare(broker int32, entry kmsg.DescribeConfigsResponseResourceConfig) {
	sources := []string{s.Source, SourceName(entry.Source)}
	has := func(source kmsg.ConfigSource) bool { return slices.Contains(sources, SourceName(source)) }
	isOwn := has(kmsg.ConfigSourceDynamicBrokerConfig) || has(kmsg.ConfigSourceStaticBrokerConfig)
	if !isOwn || has(kmsg.ConfigSourceDynamicTopicConfig) || s.Value == nil || entry.Value == nil || *s.Value == *entry.Value {
		return
	}

	if s.OnBrokers == nil {
		s.OnBrokers = make(map[int32]string)
	}
	s.OnBrokers[broker] = *entry.Value
}

// Uneven names the brokers that apply another value, or returns "".
func (s Setting) Uneven() string {
	var notes []string
	for _, id := range slices.Sorted(maps.Keys(s.OnBrokers)) {
		notes = append(notes, fmt.Sprintf("%s on broker %d", s.OnBrokers[id], id))
	}
	return strings.Join(notes, ", ")
}
