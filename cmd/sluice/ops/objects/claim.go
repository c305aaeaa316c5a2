package objects

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const pollEvery = 250 * time.Millisecond

// Owned reports whether every broker may write.
func (r *Report) Owned() bool {
	return len(r.Brokers) > 0 && !slices.ContainsFunc(r.Brokers, func(b Broker) bool { return b.Ownership != remotestorage.Owned })
}

// Lease is how long a claim takes.
func (r *Report) Lease() time.Duration { return units.Duration(r.leaseMs, time.Millisecond) }

// PlanClaim returns the state that a claim would replace. It fails if the brokers name different stores, because a
// claim would then take one of them at random.
func PlanClaim(ctx context.Context, c *ops.Client) (Report, error) {
	r, err := Status(ctx, c)
	for _, b := range r.Brokers {
		if first := r.Brokers[0]; err == nil && b.URL != first.URL {
			err = ops.Errorf(ops.Conflict, "broker %d has the URL %q, but broker %d has %q; correct the wrong one", first.ID, first.URL, b.ID, b.URL)
		}
	}
	return r, err
}

// Claim takes the prefix over, and waits until every broker may write. The context must allow for two leases.
func Claim(ctx context.Context, c *ops.Client, patience time.Duration) error {
	retries, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := c.Do(retries, func(c *ops.Client) error {
		_, err := send(ctx, c, &remotestorage.Request{Action: remotestorage.Claim})
		return err
	})
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return ops.Explain("claim object storage", err, ops.Missing(err, "Alter", "cluster"))
	} else if err != nil {
		return err
	}
	reason := "no broker responded"
	for ctx.Err() == nil {
		r, err := askAll(ctx, c, remotestorage.Request{Action: remotestorage.Check})
		switch {
		case err == nil && r.Owned():
			return nil
		case len(r.Problems) > 0:
			reason = r.Problems[0].Text
		case err == nil:
			reason = "it is still waiting for the leases of the previous owner; see sluice remote status"
		}
		task.Pause(clock.System, pollEvery, ctx.Done())
	}
	return ops.Errorf(ops.Failed, "the claim was written, but the cluster does not own the prefix: %s", reason)
}
