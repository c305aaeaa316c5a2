package topics

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

var errNoResult = errors.New("the broker returned no result for the topic")

// retryEach repeats a request for the topics that failed with a retriable error, and returns the outcome of every topic.
func retryEach(ctx context.Context, c *ops.Client, names []string,
	attempt func(c *ops.Client, pending []string, errs map[string]error) error,
) map[string]error {
	pending, errs := slices.Compact(slices.Sorted(slices.Values(names))), make(map[string]error)
	err := c.Do(ctx, func(c *ops.Client) error {
		if err := attempt(c, pending, errs); err != nil {
			return err
		}
		if pending = slices.DeleteFunc(pending, func(name string) bool { return !retry.Retriable(errs[name]) }); len(pending) > 0 {
			return errs[pending[0]]
		}
		return nil
	})
	for _, name := range names {
		if _, ok := errs[name]; !ok {
			errs[name] = cmp.Or(err, errNoResult)
		}
	}
	return errs
}

const (
	propagationTimeout  = 3 * time.Second
	propagationInterval = 20 * time.Millisecond
)

// await waits until every reachable broker reports a change, so that the user's next request sees it. The change is
// already committed, so a timeout is not an error. It returns each broker's last response, which may be empty.
func await(
	ctx context.Context, c *ops.Client, names []string, visible func(kmsg.MetadataResponseTopic) bool,
) []kmsg.MetadataResponse {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, roundtrip.Extend(ctx, propagationTimeout))
	defer cancel()

	brokers := c.DiscoveredBrokers()
	last := make([]kmsg.MetadataResponse, len(brokers))
	task.Parallel(ctx, len(brokers), func(i int) { last[i] = awaitAt(ctx, brokers[i], names, visible) })
	return last
}

func awaitAt(
	ctx context.Context, broker *kgo.Broker, names []string, visible func(kmsg.MetadataResponseTopic) bool,
) (last kmsg.MetadataResponse) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	for {
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return last
		}

		last = *resp
		lags := slices.ContainsFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return t.ErrorCode != kerr.TopicAuthorizationFailed.Code && !visible(t)
		})
		if !lags || ctx.Err() != nil {
			return last
		}
		time.Sleep(propagationInterval)
	}
}

func hasLeaders(t kmsg.MetadataResponseTopic) bool {
	return t.ErrorCode == 0 && !slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
}
