package mirrors

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// List returns all mirrors, without their partitions. The client is a *kgo.Client with kgo.MaxVersions(ask.Versions()).
func List(ctx context.Context, client kmsg.Requestor) ([]Status, error) {
	return send(ctx, client, &Request{Action: Describe})
}

// Get returns one mirror with its partitions. The error wraps kerr.ResourceNotFound if it does not exist.
func Get(ctx context.Context, client kmsg.Requestor, name string) (Status, error) {
	return Do(ctx, client, &Request{Action: Describe, Name: name})
}

// Do sends a request for one mirror and returns the mirror's status. If gaps prevent a promotion, it returns the
// status together with the error.
func Do(ctx context.Context, client kmsg.Requestor, req *Request) (Status, error) {
	if req.Name == "" {
		return Status{}, kafkaproto.Faultf(kerr.InvalidRequest, "the mirror name is empty")
	}
	all, err := send(ctx, client, req)
	if len(all) != 1 {
		return Status{}, cmp.Or(err, fmt.Errorf("the broker returned %d mirrors named %q", len(all), req.Name))
	}
	return all[0], err
}

func send(ctx context.Context, client kmsg.Requestor, req *Request) ([]Status, error) {
	raw, err := client.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := raw.(*Response)
	return resp.Mirrors, kafkaproto.ErrorOf(resp.ErrorCode, resp.ErrorMessage)
}
