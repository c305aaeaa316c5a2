package calls

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeBroker fills in the response, or fails.
type fakeBroker func(*kmsg.DescribeClusterResponse) error

func (f fakeBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	return resp, f(resp)
}

func reporting(report LatencyReport) fakeBroker {
	return func(resp *kmsg.DescribeClusterResponse) error {
		Latency.Put(&resp.UnknownTags, report)
		return nil
	}
}

func rejecting(code *kerr.Error) fakeBroker {
	return func(resp *kmsg.DescribeClusterResponse) error {
		resp.ErrorCode = code.Code
		resp.ErrorMessage = new("the reason")
		return nil
	}
}

func sendLatency(t *testing.T, brokers ...fakeBroker) ([]Reply[LatencyReport], error) {
	var ids []int32
	for i := range brokers {
		ids = append(ids, int32(i))
	}
	return SendAll(t.Context(), Latency, func(id int) fakeBroker { return brokers[id] }, ids, Empty{})
}

func TestSendAllExplainsMissingResults(t *testing.T) {
	replies, err := sendLatency(t,
		reporting(LatencyReport{}),
		func(*kmsg.DescribeClusterResponse) error { return nil },
		func(*kmsg.DescribeClusterResponse) error { return io.EOF },
		rejecting(kerr.InvalidRequest),
	)

	var got []string
	for _, r := range replies {
		got = append(got, fmt.Sprint(r.Broker, r.Absent, r.Err))
	}
	want := []string{
		"0 false <nil>",
		"1 true broker 1 keeps no latency report: it runs Apache Kafka or an earlier release",
		"2 false the latency report of broker 2 is missing: EOF",
		"3 false the latency report of broker 3 is missing: INVALID_REQUEST: the reason",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, error %v", got, err)
	}
}

func TestSendAllFailsForEitherFormOfDenial(t *testing.T) {
	for _, denying := range []fakeBroker{reporting(LatencyReport{Denied: true}), rejecting(kerr.ClusterAuthorizationFailed)} {
		_, err := sendLatency(t, reporting(LatencyReport{}), denying)
		if !errors.Is(err, kerr.ClusterAuthorizationFailed) || err.Error() != "the Describe permission on the cluster is missing" {
			t.Errorf("the error is %v", err)
		}
	}
}
