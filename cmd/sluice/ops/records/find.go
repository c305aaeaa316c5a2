package records

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
)

// FindRetrying looks records up by key, header or position, and retries each page for at most limit. If onPage is set, it
// receives each page as it arrives. The methods Skipped and Undecided of the result report whether it is complete.
func FindRetrying(ctx context.Context, c *ops.Client, q ask.Query, limit time.Duration, onPage func(*ask.Answer) error) (*ask.Answer, error) {
	step := func(ctx context.Context, q ask.Query) (page *ask.Answer, err error) {
		retries, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		_ = retry.Do(retries, func() error { // The last attempt is the result.
			page, err = ask.New(c.Client).Ask(ctx, q)
			return reasonToRepeat(page, err)
		})
		return page, err
	}
	found, err := ask.Collect(q, func(yield func(*ask.Answer, error) bool) {
		for page, err := range ask.Pages(ctx, q, step) {
			if err == nil && onPage != nil {
				err = onPage(page)
			}
			if !yield(page, err) {
				return
			}
		}
	})
	fault, ok := errors.AsType[*kafkaproto.Fault](err)
	if !ok {
		return found, err
	}
	if ops.KindOf(err) == ops.NotFound && q.Topic != "" && strings.HasSuffix(fault.Text, "does not exist") {
		return found, c.MissingTopic(ctx, q.Topic)
	}
	return found, ops.Codef(ops.KindOf(err), fault.Kafka, "%s", fault.Text)
}

func reasonToRepeat(page *ask.Answer, err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, p := range page.Partitions {
		// The skipped range of an unavailable partition has no end, unlike that of a corrupt batch.
		if slices.ContainsFunc(p.Skipped, func(s ask.Skip) bool { return s.To <= s.From }) {
			return kerr.LeaderNotAvailable
		}
	}
	return nil
}
