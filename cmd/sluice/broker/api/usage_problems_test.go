package api

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestRejectionIsListedUntilItStops(t *testing.T) {
	var r rejections
	p := health.Problem{Kind: "user_limit_reached", Text: "User:a has reached its limit"}
	r.add(p.Text, p, 0, nil)
	r.add(p.Text, p, time.Second, nil)
	all := r.problems(time.Second+rejectionListed, nil)
	if len(all) != 1 || len(visibleProblems(all, func(r acl.Resource) bool { return r != acl.Cluster() })) != 0 {
		t.Errorf("want one problem that needs Describe on the cluster: %+v", all)
	}
	if all = r.problems(2*time.Second+rejectionListed, nil); len(all) != 0 {
		t.Errorf("after the rejections have stopped: %+v", all)
	}
}
