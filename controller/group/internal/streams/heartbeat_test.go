package streams

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLimits(t *testing.T) {
	long := strings.Repeat("x", 20_000)
	for name, c := range map[string]struct {
		change func(*request)
		want   error
	}{
		"member ID":       {func(r *request) { r.MemberID = long + long }, kerr.InvalidRequest},
		"member record":   {func(r *request) { r.ProcessID = &long }, kerr.InvalidRequest},
		"topology epoch":  {func(r *request) { r.Topology.Epoch = -1 }, kerr.StreamsInvalidTopologyEpoch},
		"topology record": {func(r *request) { r.Topology.Subtopologies[1].StateChangelogTopics[0].Configs[0].Value = long }, kerr.StreamsInvalidTopology},
		"subtopology ID":  {func(r *request) { r.Topology.Subtopologies[0].SubtopologyID = long[:maxSubtopologyID+1] }, kerr.StreamsInvalidTopology},
		"topics": {func(r *request) {
			r.Topology.Subtopologies[0].SourceTopics = slices.Repeat([]string{"in"}, maxTopicUses)
		}, kerr.StreamsInvalidTopology},
	} {
		h, req := newHarness(t), (&thread{id: "a"}).request()
		c.change(req)
		if _, err := h.send(req); !errors.Is(err, c.want) || h.group() != nil {
			t.Errorf("%s: error %v and group %v, want %v and none", name, err, h.group(), c.want)
		}
	}
}

func TestInitialDelay(t *testing.T) {
	h, a := newHarness(t), &thread{id: "a"}
	h.settings.InitialDelay = 3 * time.Second
	h.heartbeat(a)
	h.wait(2999)
	if resp := h.heartbeat(a); len(a.running) != 0 || resp.Status[0].StatusCode != statusAssignmentDelayed {
		t.Fatalf("during the delay: tasks %v, status %v", a.running, resp.Status)
	}
	h.wait(1)
	if resp := h.heartbeat(a); len(a.running) != 5 || len(resp.Status) != 0 {
		t.Fatalf("after the delay: tasks %v, status %v", a.running, resp.Status)
	}
}

func TestMemberThatDoesNotRevokeIsRemoved(t *testing.T) {
	h, a, b := newHarness(t), &thread{id: "a"}, &thread{id: "b"}
	h.heartbeat(a)
	h.heartbeat(b)
	for range 2 {
		if _, err := h.send(a.request()); err != nil {
			t.Fatal(err)
		}
		if h.heartbeat(b); len(b.running) != 0 {
			t.Fatalf("b got %v before their revocation", b.running)
		}
		h.wait(rebalanceMs / 2)
	}
	h.heartbeat(b)
	if _, err := h.send(a.request()); !errors.Is(err, kerr.UnknownMemberID) || len(b.running) != 5 {
		t.Fatalf("after the rebalance timeout a gets %v and b runs %v", err, b.running)
	}
}

func TestFailoverDoesNotRebalance(t *testing.T) {
	h, a, b := newHarness(t), &thread{id: "a", process: "a"}, &thread{id: "b", process: "b"}
	h.settings.StandbyReplicas = 1
	for range 4 {
		h.heartbeat(a)
		h.heartbeat(b)
	}
	written := len(h.log.Entries)
	h.failover(written)
	h.heartbeat(a)
	h.heartbeat(b)
	if len(h.log.Entries) != written {
		t.Fatalf("the new coordinator wrote %d records", len(h.log.Entries)-written)
	}
}

func TestStaticMemberRestartsAfterShutdown(t *testing.T) {
	h, a := newHarness(t), &thread{id: "a", instance: kmsg.StringPtr("i")}
	h.heartbeat(a)
	req := a.request()
	req.MemberEpoch, req.ShutdownApplication = staticLeaveEpoch, true
	if _, err := h.send(req); err != nil {
		t.Fatal(err)
	}
	b := &thread{id: "b", instance: a.instance}
	if resp := h.heartbeat(b); len(resp.Status) != 0 || len(b.running) != 5 || b.epoch != a.epoch {
		t.Fatalf("status %v, tasks %v, epoch %d after %d", resp.Status, b.running, b.epoch, a.epoch)
	}
}

func TestMissedPromotionStillNeedsRevocation(t *testing.T) {
	h, a, b := newHarness(t), &thread{id: "a", process: "a"}, &thread{id: "b", process: "b"}
	h.settings.StandbyReplicas = 1
	h.heartbeat(a)
	h.heartbeat(b)
	a.epoch = leaveEpoch
	h.heartbeat(a)
	for range 2 { // b misses the promotion of its standbys, and then their revocation
		if _, err := h.send(b.request()); err != nil {
			t.Fatal(err)
		}
		h.topics.set("in", 0)
	}
	if state := h.group().members["b"].current.state; state != stateRevoking {
		t.Fatalf("b runs %v, but its state is %d", b.running, state)
	}
}

func TestFailoverWhileReplacingStaticMember(t *testing.T) {
	for committed := range 7 { // three tombstones and three records
		h, a := newHarness(t), &thread{id: "a", instance: kmsg.StringPtr("i")}
		h.heartbeat(a)
		a.epoch = staticLeaveEpoch
		h.heartbeat(a)
		before, b := len(h.log.Entries), &thread{id: "b", instance: a.instance}
		h.heartbeat(b)
		h.failover(before + committed)
		b.reset()
		if h.heartbeat(b); len(b.running) != 5 {
			t.Errorf("after %d records the member runs %v", committed, b.running)
		}
	}
}
