package api

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func newStreamsRig(t *testing.T) *rig {
	r := newRig(t, rigOptions{config: map[string]string{
		"offsets.topic.num.partitions": "1", "group.streams.initial.rebalance.delay.ms": "0", "group.streams.assignment.interval.ms": "0",
	}})
	r.create("in", 2)
	return r
}

// joinStreams joins a group whose topology reads the topic "in".
func (c *client) joinStreams(group, member string, changelogs ...kmsg.TopicInfo) *kmsg.StreamsGroupHeartbeatResponse {
	none := []kmsg.TaskIDs{}
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: member, ProcessID: &member, RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"in"}, StateChangelogTopics: changelogs},
		}},
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		resp := ask[*kmsg.StreamsGroupHeartbeatResponse](c, req, 1)
		if !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode)) || time.Now().After(deadline) {
			return resp
		}
	}
}

func TestStreamsHeartbeatCreatesInternalTopics(t *testing.T) {
	c := newStreamsRig(t).dial()
	for key, valid := range map[string]bool{"retention.ms": true, "no.such.setting": false} {
		changelog := kmsg.TopicInfo{Topic: key, Configs: []kmsg.TopicInfoConfig{{Key: key, Value: "1234"}}}
		status := c.joinStreams(key, "a", changelog).Status
		if len(status) != 1 || strings.Contains(status[0].StatusDetail, "INVALID_CONFIG") == valid {
			t.Errorf("%s: status %+v", key, status)
		}
		if tasks := c.joinStreams(key, "a", changelog).ActiveTasks; len(tasks) > 0 != valid {
			t.Errorf("%s: the next heartbeat assigns %v", key, tasks)
		}
	}
	if value, _ := c.setting(kmsg.ConfigResourceTypeTopic, "retention.ms", "retention.ms"); value != "1234" {
		t.Errorf("the changelog topic has retention.ms=%s", value)
	}
}

// TestStreamsAssignmentInterval changes the interval while an assignment is delayed.
//
// Dynamic settings: group.streams.assignment.interval.ms.
func TestStreamsAssignmentInterval(t *testing.T) {
	c := newStreamsRig(t).dial()
	first := c.joinStreams("g", "a").MemberEpoch
	for i, interval := range []string{"15000", "0"} {
		wantCode(t, "alter", c.alter(2, false, kmsg.ConfigResourceTypeBroker, "", "group.streams.assignment.interval.ms", interval).ErrorCode, nil)
		if resp := c.joinStreams("g", "b"); resp.MemberEpoch != first+int32(i) {
			t.Errorf("interval %s: epoch %d after %d, status %+v", interval, resp.MemberEpoch, first, resp.Status)
		}
	}
}
