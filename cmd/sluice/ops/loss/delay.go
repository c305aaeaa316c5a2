package loss

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

// ofDeleteDelay describes the loss from a shorter delete delay, which also applies to the deletions that are waiting.
func ofDeleteDelay(ctx context.Context, c *ops.Client, r settings.Resource, ops []kadm.AlterConfig) ([]string, error) {
	at := slices.IndexFunc(ops, func(op kadm.AlterConfig) bool { return op.Name == config.DeleteDelayKey })
	if kind, _, broker := r.Parts(); kind != kmsg.ConfigResourceTypeBroker || broker >= 0 || at < 0 { // No broker has a value of its own.
		return nil, nil
	}

	all, err := settings.Describe(ctx, c, r)
	if err != nil {
		return nil, err
	}
	find := func(name string) settings.Setting {
		if at := slices.IndexFunc(all, func(s settings.Setting) bool { return s.Name == name }); at >= 0 {
			return all[at]
		}
		return settings.Setting{}
	}

	url, delay := find(config.RemoteURLKey).Value, find(config.DeleteDelayKey)
	now, next := millis(delay.Value), millis(ops[at].Value)
	if ops[at].Op == kadm.DeleteConfig {
		next = millis(inherited(delay))
	}
	if url == nil || *url == "" || next == 0 {
		return nil, nil
	}

	if next >= now && ops[at].Op == kadm.SetConfig {
		if now, err = removedDeleteDelay(ctx, c); err != nil {
			return nil, err
		}
	}
	if next >= now {
		return nil, nil
	}
	return []string{fmt.Sprintf("the objects from which a restore can undo a deletion older than %s=%d", config.DeleteDelayKey, next)}, nil
}

// removedDeleteDelay returns a removed value that still keeps objects, or 0.
func removedDeleteDelay(ctx context.Context, c *ops.Client) (int64, error) {
	cluster := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ConfigNames: []string{config.DeleteDelayKey}}
	calls.Removed.Ask(&cluster.UnknownTags)
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = append(req.Resources, cluster)

	resp, err := req.RequestWith(ctx, c)
	if err != nil || len(resp.Resources) == 0 {
		return 0, err
	}
	removed, _ := calls.Removed.Get(&resp.Resources[0].UnknownTags) // Without the tag, no removal waits.
	return millis(new(removed.Cluster[config.DeleteDelayKey])), nil
}

// inherited returns the value of a broker setting without its dynamic values.
func inherited(s settings.Setting) *string {
	for _, synonym := range s.Synonyms {
		if synonym.Source == kmsg.ConfigSourceStaticBrokerConfig {
			return synonym.Value
		}
	}
	return s.Default
}

// millis returns 0 for a missing or invalid value, which the broker rejects.
func millis(text *string) int64 {
	if text == nil {
		return 0
	}
	n, _ := strconv.ParseInt(*text, 10, 64)
	return max(n, 0)
}
