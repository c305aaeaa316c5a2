package ops

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

// Ask sends a call about the metadata. It prefers the controller, which has applied every earlier change.
// The error is calls.ErrAbsent if the broker does not know the call.
func Ask[Q, R any](ctx context.Context, c *Client, call calls.Call[Q, R], q Q) (R, error) {
	return Get(ctx, c, func(c *Client) (result R, err error) {
		cluster, err := c.Admin.BrokerMetadata(ctx)
		if err != nil {
			return result, Explain("list the brokers", err, "")
		}
		if result, err = call.Send(ctx, c.Broker(int(cluster.Controller)), q); err != nil && KindOf(err) != Denied {
			return call.Send(ctx, c, q) // The controller is down.
		}
		return result, err
	})
}
