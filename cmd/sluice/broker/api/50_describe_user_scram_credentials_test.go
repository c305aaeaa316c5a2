package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDescribeUsersHasOneResultPerName(t *testing.T) {
	c := newRig(t, rigOptions{}).dial()
	c.upsertUsers("a", "b")
	req := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{
		{Name: "a"}, {Name: "b"}, {Name: "a"}, {Name: "c"},
	}}
	results := ask[*kmsg.DescribeUserSCRAMCredentialsResponse](c, req, 0).Results
	if len(results) != 3 {
		t.Fatalf("got %+v", results)
	}
	for i, want := range []*kerr.Error{kerr.DuplicateResource, nil, kerr.ResourceNotFound} {
		wantCode(t, results[i].User, results[i].ErrorCode, want)
	}
}
