package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/seen"
)

// reassign sends one topic's wishes, partition by partition, and gives the codes.
func reassign(c *client, v int16, keepFactor bool, topic string, replicas ...[]int32) []*kerr.Error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis, req.AllowReplicationFactorChange = 5000, !keepFactor
	rt := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	rt.Topic = topic
	for n, r := range replicas {
		rt.Partitions = append(rt.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(n), Replicas: r})
	}
	req.Topics = append(req.Topics, rt)
	resp := ask[*kmsg.AlterPartitionAssignmentsResponse](c, req, v)
	codes := make([]*kerr.Error, 0, len(replicas))
	for _, p := range resp.Topics[0].Partitions {
		codes = append(codes, kerr.TypedErrorForCode(p.ErrorCode))
	}
	return codes
}

// TestAlterPartitionReassignments moves a partition, takes that back, and keeps the factor when asked to.
func TestAlterPartitionReassignments(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers()
	c := r.dial()
	eachVersion(t, kmsg.AlterPartitionAssignments, func(t *testing.T, v int16) {
		r.place("t", []kafkaproto.NodeID{7}, []kafkaproto.NodeID{7}, []kafkaproto.NodeID{7})
		for i, x := range []struct {
			keep     bool
			replicas [][]int32
			want     []*kerr.Error
			moving   string
		}{
			{false, [][]int32{{9, 8}, {7}, nil}, []*kerr.Error{nil, nil, kerr.NoReassignmentInProgress}, "0:[9 8 7]+[8 9]-[7] "},
			{false, [][]int32{{9, 8}, {}, {5}}, []*kerr.Error{nil, kerr.InvalidReplicaAssignment, kerr.InvalidReplicaAssignment}, "0:[9 8 7]+[8 9]-[7] "},
			{false, [][]int32{{7, 9}}, []*kerr.Error{nil}, "0:[7 9]+[9]-[] "},
			{false, [][]int32{nil}, []*kerr.Error{nil}, ""},
			{v > 0, [][]int32{{8}, {8, 7}}, []*kerr.Error{nil, map[bool]*kerr.Error{true: kerr.InvalidReplicationFactor}[v > 0]},
				map[bool]string{true: "0:[8 7]+[8]-[7] ", false: "0:[8 7]+[8]-[7] 1:[8 7]+[8]-[] "}[v > 0]},
		} {
			if got := reassign(c, v, x.keep, "t", x.replicas...); fmt.Sprint(got) != fmt.Sprint(x.want) {
				t.Errorf("case %d: %v, want %v", i, got, x.want)
			}
			if got := reassigning(c, kmsg.ListPartitionReassignmentsRequestTopic{Topic: "t", Partitions: []int32{0, 1, 2}}); got != x.moving {
				t.Errorf("case %d: under way %s, want %s", i, got, x.moving)
			}
		}
		r.delete("t")
	})
}

// TestSeenReplicas refuses a change whose author saw other replicas than there are now, unless it wants the same as
// whoever changed them.
func TestSeenReplicas(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers()
	c := r.dial()
	r.place("t", []kafkaproto.NodeID{7})
	for i, x := range []struct {
		saw, to []int32
		want    *kerr.Error
	}{
		{[]int32{8}, []int32{9}, kerr.InvalidUpdateVersion},
		{[]int32{7}, []int32{9}, nil},
		{[]int32{7}, []int32{8}, kerr.InvalidUpdateVersion},
		{[]int32{7}, []int32{9}, nil},       // as it is
		{[]int32{9, 7}, []int32{8, 9}, nil}, // as Metadata shows it
		{[]int32{8, 9}, []int32{7}, nil},    // as it will be
		{[]int32{8, 9}, nil, kerr.InvalidUpdateVersion},
	} {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Replicas: x.to}
		seen.Put(&p.UnknownTags, x.saw)
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}}}
		got := ask[*kmsg.AlterPartitionAssignmentsResponse](c, req, 1).Topics[0].Partitions[0]
		wantCode(t, fmt.Sprintf("case %d: %s", i, unnull(got.ErrorMessage)), got.ErrorCode, x.want)
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
		Partitions: make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, 1)}}
	req.Topics[0].Partitions[0].UnknownTags.Set(seen.Tag, []byte{1, 2, 3})
	wantCode(t, "three bytes", ask[*kmsg.AlterPartitionAssignmentsResponse](c, req, 1).ErrorCode, kerr.InvalidRequest)
}
