package topics

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/limit"
)

// ErrStrandsKeys is in the chain of the error with which SetPartitions rejects a compacted topic that has records.
var ErrStrandsKeys = errors.New("later updates and tombstones of a key can go to another partition, so its old value would never be removed")

// Growth is a new number of partitions.
type Growth struct {
	Total int
	// Force accepts ErrStrandsKeys.
	Force  bool
	DryRun bool
}

// SetPartitions increases the number of partitions of a topic.
func SetPartitions(ctx context.Context, c *ops.Client, name string, g Growth) error {
	if g.Total < 1 || g.Total > math.MaxInt32 {
		return ops.Errorf(ops.Invalid, "invalid number of partitions %d", g.Total)
	}

	if !g.Force {
		if err := checkKeysMayMove(ctx, c, name); errors.Is(err, ErrStrandsKeys) {
			return cmp.Or(grow(ctx, c, name, g.Total, true), err) // Force would not overcome the broker's objection.
		} else if err != nil {
			return err
		}
	}
	return grow(ctx, c, name, g.Total, g.DryRun)
}

// checkKeysMayMove rejects a compacted topic unless it is known to be empty. A client that may not read the settings passes,
// as it does with Kafka's tools.
func checkKeysMayMove(ctx context.Context, c *ops.Client, name string) error {
	all, err := settings.Describe(ctx, c, settings.Topic(name))
	if ops.KindOf(err) == ops.Denied {
		return nil
	}
	compacts := func(s settings.Setting) bool {
		return s.Name == "cleanup.policy" && s.Value != nil && strings.Contains(*s.Value, "compact")
	}
	if err != nil || !slices.ContainsFunc(all, compacts) {
		return err
	}

	details, err := Describe(ctx, c, []string{name}, Include{})
	if err != nil {
		return err
	}
	if records := details[0].Records; records != nil && *records == 0 {
		return nil
	}
	return ops.Errorf(ops.Conflict, "topic %s is compacted and has records: with more partitions, %w", name, ErrStrandsKeys)
}

func grow(ctx context.Context, c *ops.Client, name string, total int, dryRun bool) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.ValidateOnly = dryRun
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: int32(total)}}
	if dryRun && prefixes.Note(ctx, limit.Planned{Name: name, Partitions: int32(total)}) {
		calls.InTrial.Ask(&req.UnknownTags)
	}

	sent := false
	err := c.Do(ctx, func(c *ops.Client) error {
		now, err := c.Topics(ctx, name)
		if err != nil || (sent && len(now[0].Partitions) == total) {
			return err
		}
		sent = true
		resp, err := req.RequestWith(ctx, c)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			err = ops.Explain("add partitions to "+name, kerr.ErrorForCode(t.ErrorCode), *cmp.Or(t.ErrorMessage, new("")))
		}
		return err
	})
	if err == nil && !dryRun {
		awaitLeaders(ctx, c, []string{name}, func(t kmsg.MetadataResponseTopic) bool { return len(t.Partitions) >= total && hasLeaders(t) })
	}
	return err
}
