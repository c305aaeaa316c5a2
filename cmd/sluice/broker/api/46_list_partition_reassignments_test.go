package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// reassigning is an answer in short: partition:[replicas]+[adding]-[removing]; of no topic: all.
func reassigning(c *client, topics ...kmsg.ListPartitionReassignmentsRequestTopic) string {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.Topics = topics
	got := ""
	for _, t := range ask[*kmsg.ListPartitionReassignmentsResponse](c, req, 0).Topics {
		for _, p := range t.Partitions {
			got += fmt.Sprintf("%d:%v+%v-%v ", p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas)
		}
	}
	return got
}

// TestListPartitionReassignments names what moves, once, and nothing else.
func TestListPartitionReassignments(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.withOthers()
	c := r.dial()
	r.place("a", []kafkaproto.NodeID{7}, []kafkaproto.NodeID{7}, []kafkaproto.NodeID{7})
	r.place("b", []kafkaproto.NodeID{7})
	if got := reassigning(c); got != "" {
		t.Errorf("nothing moves: %s", got)
	}
	reassign(c, 1, false, "a", []int32{8}, []int32{7}, []int32{7, 8})
	reassign(c, 1, false, "b", []int32{9})
	if got := reassigning(c); got != "0:[8 7]+[8]-[7] 2:[7 8]+[8]-[] 0:[9 7]+[9]-[7] " {
		t.Errorf("all: %s", got)
	}
	asked := []kmsg.ListPartitionReassignmentsRequestTopic{
		{Topic: "x", Partitions: []int32{0}}, {Topic: "a", Partitions: []int32{2, 1, 2, 7, -1}}, {Topic: "a", Partitions: []int32{2}},
	}
	if got := reassigning(c, asked...); got != "2:[7 8]+[8]-[] " {
		t.Errorf("some: %s", got)
	}
	if got := reassigning(c, []kmsg.ListPartitionReassignmentsRequestTopic{}...); got != "" {
		t.Errorf("none: %s", got)
	}
}
