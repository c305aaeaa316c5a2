package api

import (
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/balancer"
	"github.com/sluicelog/sluice/kafkaproto"
)

func trafficRequest() *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	calls.Traffic.Ask(&req.UnknownTags)
	return req
}

func TestTrafficNamesOnlyWhatMayBeDescribed(t *testing.T) {
	r := authorizerRig(t, false)
	var traffic balancer.Traffic
	for _, id := range []kafkaproto.TopicID{r.create("open", 1).ID, r.create("secret", 1).ID, {1}} {
		traffic.Partitions = append(traffic.Partitions, balancer.Rates{ID: kafkaproto.PartitionID{Topic: id}, In: 1})
	}
	r.withOthers().traffic = func() balancer.Traffic { return traffic }

	r.addACLs(anonymousACL(acl.Describe, acl.Topic("open")))
	resp := ask[*kmsg.DescribeClusterResponse](r.dial(), trafficRequest(), 0)
	wantCode(t, "without Describe on the cluster", resp.ErrorCode, kerr.ClusterAuthorizationFailed)
	if calls.Traffic.Has(&resp.UnknownTags) {
		t.Error("a rejected request gets the traffic")
	}

	r.addACLs(anonymousACL(acl.Describe, acl.Cluster()))
	resp = ask[*kmsg.DescribeClusterResponse](r.dial(), trafficRequest(), 0)
	report, err := calls.Traffic.Get(&resp.UnknownTags)
	if names := slices.Collect(maps.Keys(report.Topics)); err != nil || !slices.Equal(names, []string{"open"}) {
		t.Errorf("the report names %v, error %v", names, err)
	}
}

// A report grows with the partitions, so only a few may be built at once.
func TestTrafficReportsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 80 // more than the slots of any memory budget
		r := newRig(t, rigOptions{quiet: true})
		var building atomic.Int32
		release := make(chan struct{})
		r.withOthers().traffic = func() balancer.Traffic {
			building.Add(1)
			<-release
			return balancer.Traffic{}
		}

		var waiting []*client
		for range clients {
			c := r.dial()
			c.send(trafficRequest())
			waiting = append(waiting, c)
		}
		synctest.Wait()
		if n := building.Load(); n == 0 || n == clients {
			t.Errorf("%d of %d reports are built at once", n, clients)
		}

		close(release)
		for _, c := range waiting {
			if resp := c.receive(trafficRequest()).(*kmsg.DescribeClusterResponse); !calls.Traffic.Has(&resp.UnknownTags) {
				t.Fatalf("the response is %+v", resp)
			}
		}
	})
}
