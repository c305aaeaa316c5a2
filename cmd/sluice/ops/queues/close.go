package queues

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/limits"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
	"github.com/sluicelog/sluice/controller/limit"
)

// reopenTimeout covers one change of a setting, which takes a few round trips at any distance.
const (
	// closedMaxBytes is the max.message.bytes under which a topic rejects every batch.
	closedMaxBytes = limit.ClosedMaxBytes
	reopenTimeout  = 10 * time.Second
)

// errNotClosed makes the client ask again, because a broker has not applied the setting yet.
var errNotClosed = fmt.Errorf("a broker still accepts records: %w", kerr.RequestTimedOut)

// planClosed closes the topic of a queue to producers, and returns a plan that no record can follow.
func planClosed(ctx context.Context, c *ops.Client, name string) (Loss, error) {
	change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: maxBytesKey, Value: new(closedMaxBytes)}}
	err := settings.Alter(ctx, c, settings.Topic(name), change, false)
	if err == nil {
		err = c.Do(ctx, func(c *ops.Client) error { return checkClosed(ctx, c, name) })
	}
	if err != nil {
		return Loss{}, fmt.Errorf("cannot close queue %s to producers: %w%s", name, err, c.Style.Advice(ops.QueueInUse, name))
	}
	l, err := PlanDelete(ctx, c, name, false)
	if err != nil {
		return l, err
	}
	return l, l.checkUncommitted(ctx, c)
}

// checkMayReopen fails if a limit would reject the topic's present max.message.bytes, which a refused deletion must restore.
func checkMayReopen(ctx context.Context, c *ops.Client, topic string) error {
	breaches, err := limits.Breaches(ctx, c, topic)
	if errors.Is(err, limits.ErrUnsupported) {
		return nil
	}
	for _, b := range breaches {
		if b.Topic == topic && b.Key == maxBytesKey {
			return ops.Errorf(ops.Conflict, "queue %s must be closed for its deletion, and could not be opened again: %s; first set an allowed value", topic, b)
		}
	}
	return err
}

func checkClosed(ctx context.Context, c *ops.Client, topic string) error {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	for _, id := range brokers.NodeIDs() {
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{maxBytesKey}},
		}
		resp, err := req.RequestWith(ctx, c.Broker(int(id)))
		if err != nil {
			return err
		}
		if len(resp.Resources) != 1 || !slices.ContainsFunc(resp.Resources[0].Configs, func(s kmsg.DescribeConfigsResponseResourceConfig) bool {
			return s.Value != nil && *s.Value == closedMaxBytes
		}) {
			return errNotClosed
		}
	}
	return nil
}

// checkUncommitted fails if a log ends above the high watermark that the plan has seen.
func (l *Loss) checkUncommitted(ctx context.Context, c *ops.Client) error {
	var req kadm.OffsetForLeaderEpochRequest
	for _, p := range l.partitions {
		req.Add(l.Name, p.Partition, p.LeaderEpoch)
	}
	return c.Do(ctx, func(c *ops.Client) error {
		ends, err := c.Admin.OffsetForLeaderEpoch(ctx, req)
		if err != nil {
			return err
		}
		for _, p := range l.partitions {
			if end := ends[l.Name][p.Partition]; end.Err != nil {
				return ops.Explain("the end of topic "+l.Name, end.Err, "")
			} else if end.EndOffset > p.End {
				return ops.Errorf(ops.Conflict, "queue %s has records that are being written%s", l.Name, c.Style.Advice(ops.QueueInUse, l.Name))
			}
		}
		return nil
	})
}

// reopen restores the max.message.bytes of a topic that a deletion has left behind, and returns the deletion's error.
func reopen(ctx context.Context, c *ops.Client, before *topics.Detail, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTimeout)
	defer cancel()
	change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: maxBytesKey}
	for _, s := range before.Config {
		if s.Name == maxBytesKey && s.Source == "topic" && s.Value != closedMaxBytes {
			change.Op, change.Value = kadm.SetConfig, &s.Value
		}
	}
	err := settings.Alter(ctx, c, settings.Topic(before.Name), []kadm.AlterConfig{change}, false)
	if err == nil || ops.KindOf(err) == ops.NotFound || errors.Is(err, kerr.TopicAuthorizationFailed) { // deleted, or never closed
		return cause
	}
	return fmt.Errorf("%w; topic %s may reject records until you restore its %s: %s", cause, before.Name, maxBytesKey, err.Error())
}
