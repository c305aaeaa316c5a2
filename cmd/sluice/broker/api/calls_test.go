package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestEveryCallIsRecorded(t *testing.T) {
	var tags kmsg.Tags
	for _, call := range releasedCalls {
		tags.Set(call.tag, nil)
	}
	for i, h := range callHandlers {
		if !h.in(&tags) {
			t.Errorf("row %d of callHandlers is not in releasedCalls", i)
		}
	}
}

func TestNewCallGetsTheDefaultChecks(t *testing.T) {
	echo := calls.Call[string, string]{Tag: 1, Name: "echo", Needs: []acl.Operation{acl.Alter}, MaxQuery: 8}
	released := callHandlers
	t.Cleanup(func() { callHandlers = released })
	callHandlers = []callHandler{handleCall(echo, func(_ *Broker, _ *Request, q string) string { return q }, callWaits, onAnyBroker)}

	r := authorizerRig(t, false)
	expect := func(query string, want *kerr.Error) {
		t.Helper()
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(uint32(echo.Tag), []byte(query))
		resp := ask[*kmsg.DescribeClusterResponse](r.dial(), req, 2)
		wantCode(t, query, resp.ErrorCode, want)
		if got, err := echo.Get(&resp.UnknownTags); (err == nil) != (want == nil) || (err == nil && got != strings.Trim(query, `"`)) {
			t.Errorf("the result for %s is %q, error %v", query, got, err)
		}
	}

	expect(`"a"`, kerr.ClusterAuthorizationFailed)
	expect(`{`, kerr.ClusterAuthorizationFailed)
	if got := r.accesses(); !slices.Equal(got, []string{"Alter Cluster:kafka-cluster records=false denied=true"}) {
		t.Errorf("the client history has %q", got)
	}

	r.addACLs(anonymousACL(acl.Alter, acl.Cluster()))
	expect(`"123456"`, nil)
	expect(`"1234567"`, kerr.InvalidRequest)
	expect(`{`, kerr.InvalidRequest)
}
