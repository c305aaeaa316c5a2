package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/kafkaproto"
)

// TestUnregisterBroker forgets a broker that is down, and no other.
func TestUnregisterBroker(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers().down[9] = true
	c := r.dial()
	for _, x := range []struct {
		id   int32
		want *kerr.Error
	}{{7, kerr.InvalidRequest}, {8, kerr.InvalidRequest}, {9, nil}, {9, kerr.BrokerIDNotRegistered}, {-1, kerr.BrokerIDNotRegistered}} {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = x.id
		resp := ask[*kmsg.UnregisterBrokerResponse](c, req, 0)
		wantCode(t, "unregister", resp.ErrorCode, x.want)
		if (resp.ErrorMessage == nil) != (x.want == nil) {
			t.Errorf("broker %d: message %v", x.id, resp.ErrorMessage)
		}
	}
	if got := len(describeCluster(c, 2, true).Brokers); got != 2 {
		t.Errorf("%d brokers are left", got)
	}
}

func TestUnregisterBrokerOnlyIfEmpty(t *testing.T) {
	r := newRig(t, rigOptions{})
	o := r.withOthers()
	r.place("t", []kafkaproto.NodeID{7, 9}, []kafkaproto.NodeID{9, 7})
	o.setDown(8, true)
	o.setDown(9, true)
	c := r.dial()
	describe := kmsg.NewPtrDescribeClusterRequest()
	calls.ReplicaCounts.Ask(&describe.UnknownTags)
	counts, _ := calls.ReplicaCounts.Get(&ask[*kmsg.DescribeClusterResponse](c, describe, 2).UnknownTags)
	if counts[9] != (calls.Count{Replicas: 2}) || counts[8].Replicas != 0 {
		t.Errorf("counts: %v", counts)
	}
	for _, x := range []struct {
		id      int32
		ifEmpty bool
		want    *kerr.Error
	}{{9, true, kerr.IneligibleReplica}, {8, true, nil}, {9, false, nil}} {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = x.id
		if x.ifEmpty {
			calls.IfEmpty.Ask(&req.UnknownTags)
		}
		resp := ask[*kmsg.UnregisterBrokerResponse](c, req, 0)
		wantCode(t, "unregister", resp.ErrorCode, x.want)
		if calls.IfEmpty.Has(&resp.UnknownTags) != x.ifEmpty {
			t.Errorf("%+v: the response has %d tags", x, resp.UnknownTags.Len())
		}
	}
}
