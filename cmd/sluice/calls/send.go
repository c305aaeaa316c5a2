package calls

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Option adds something to a DescribeCluster request.
type Option func(*kmsg.DescribeClusterRequest)

// WithFenced also lists the brokers that are down.
func WithFenced(req *kmsg.DescribeClusterRequest) { req.IncludeFencedBrokers = true }

// WithOperations asks for the client's permissions on the cluster.
func WithOperations(req *kmsg.DescribeClusterRequest) { req.IncludeClusterAuthorizedOperations = true }

// With adds the call. Get reads its result from the tags of the response.
func (c Call[Q, R]) With(q Q) Option {
	return func(req *kmsg.DescribeClusterRequest) { c.PutQuery(&req.UnknownTags, q) }
}

// DescribeCluster sends one request. If the broker rejects it, the response comes with the error.
func DescribeCluster(ctx context.Context, broker kmsg.Requestor, options ...Option) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	for _, add := range options {
		add(req)
	}

	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return resp, kafkaproto.ErrorOf(resp.ErrorCode, resp.ErrorMessage)
}

// BrokerIDs returns the brokers that a response lists.
func BrokerIDs(resp *kmsg.DescribeClusterResponse) (ids []int32) {
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids
}

// Send asks one broker. The error is ErrAbsent if the broker does not know the call, or has omitted the result.
func (c Call[Q, R]) Send(ctx context.Context, broker kmsg.Requestor, q Q) (result R, err error) {
	resp, err := DescribeCluster(ctx, broker, c.With(q))
	if err != nil {
		return result, err
	}
	if result, err = c.Get(&resp.UnknownTags); c.DeniedField != nil && *c.DeniedField(&result) {
		err = kerr.ClusterAuthorizationFailed
	}
	return result, err
}

// Reply is one broker's result, or the reason why it is missing.
type Reply[R any] struct {
	Broker int32
	Value  R
	// Err names the broker and the call. It wraps the error of Send, unless that is ErrAbsent and Absent is true.
	Err    error
	Absent bool
}

// SendAll asks brokers in parallel, and returns the replies in their order. It fails only if one of them denies the
// client the one permission on the cluster that the call needs.
func SendAll[Q, R any, B kmsg.Requestor](ctx context.Context, c Call[Q, R], reach func(id int) B, brokers []int32, q Q) ([]Reply[R], error) {
	replies := make([]Reply[R], len(brokers))
	task.Parallel(ctx, len(brokers), func(i int) {
		r := &replies[i]
		r.Broker = brokers[i]
		r.Value, r.Err = c.Send(ctx, reach(int(r.Broker)), q)
	})

	for i := range replies {
		switch r := &replies[i]; {
		case errors.Is(r.Err, kerr.ClusterAuthorizationFailed) && len(c.Needs) == 1:
			return nil, deniedError(fmt.Sprintf("the %s permission on the cluster is missing", c.Needs[0]))
		case errors.Is(r.Err, ErrAbsent):
			r.Absent = true
			r.Err = fmt.Errorf("broker %d keeps no %s: it runs Apache Kafka or an earlier release", r.Broker, c.Name)
		case r.Err != nil:
			r.Err = fmt.Errorf("the %s of broker %d is missing: %w", c.Name, r.Broker, r.Err)
		}
	}
	return replies, nil
}

type deniedError string

func (e deniedError) Error() string { return string(e) }
func (deniedError) Unwrap() error   { return kerr.ClusterAuthorizationFailed }
