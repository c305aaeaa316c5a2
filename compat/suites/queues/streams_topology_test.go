package queues

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// tryTopology joins the streams group "app" with a topology that has these changelogs, and leaves it again.
// It returns the message of a rejection.
func (o operator) tryTopology(cl *kgo.Client, changelogs ...string) (rejection string) {
	sub := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: "0", SourceTopics: []string{"clicks"}}
	for _, name := range changelogs {
		sub.StateChangelogTopics = append(sub.StateChangelogTopics, kmsg.TopicInfo{Topic: name})
	}
	join := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "app", MemberID: "member", RebalanceTimeoutMillis: 60_000, ProcessID: new("process"),
		ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{sub},
		},
	}
	leave := &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "member", MemberEpoch: -1}

	coordinator := kadm.NewClient(cl).FindGroupCoordinators(o.Context(), "app")["app"]
	o.Must(coordinator.Err)
	for _, req := range []*kmsg.StreamsGroupHeartbeatRequest{join, leave} {
		resp, err := req.RequestWith(o.Context(), cl.Broker(int(coordinator.NodeID)))
		o.Must(err)
		if resp.ErrorCode == kerr.InvalidRequest.Code {
			return *resp.ErrorMessage
		}
		o.Must(kerr.ErrorForCode(resp.ErrorCode))
	}
	return ""
}

// TestAdviceForANewTopologyKeepsTheOffsets runs the commands that the error and the manual give.
func TestAdviceForANewTopologyKeepsTheOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create clicks -p 1")
		o.Produce("clicks", 0, 110)
		o.Sluice("group seek app --topic clicks --to start")
		o.Sluice("config set group app streams.num.standby.replicas=2")
		cl := o.Connect()
		admin := kadm.NewClient(cl)
		if rejection := o.tryTopology(cl, "app-counts-changelog"); rejection != "" {
			t.Fatal(rejection)
		}

		committed := kadm.Offsets{}
		committed.Add(kadm.Offset{Topic: "clicks", At: 100, LeaderEpoch: -1, Metadata: "stream time"})
		o.Must(admin.CommitAllOffsets(t.Context(), "app", committed))

		rejection := o.tryTopology(cl, "app-counts-changelog", "app-latest-changelog")
		_, steps, advised := strings.Cut(rejection, "run: ")
		page, err := os.ReadFile("../../../docs/reference/groups-and-transactions.md")
		o.Must(err)
		if !advised || !strings.Contains(strings.Join(strings.Fields(string(page)), " "), "```text "+steps+" ```") {
			t.Fatalf("the manual does not have the steps of the error %q", rejection)
		}
		o.Await(steps+"\n", "cluster clients join_rejected")

		for step := range strings.SplitSeq(strings.ReplaceAll(steps, "APP", "app"), " && ") {
			o.Sluice(strings.TrimPrefix(step, "sluice "))
		}
		if rejection := o.tryTopology(cl, "app-counts-changelog", "app-latest-changelog"); rejection != "" {
			t.Fatal(rejection)
		}
		o.Sluice("group delete app-saved --yes")

		kept, err := admin.FetchOffsets(t.Context(), "app")
		o.Must(err)
		if got, _ := kept.Lookup("clicks", 0); got.At != 100 || got.Metadata != "stream time" {
			t.Errorf("the offset is %+v, want 100 with its metadata", got)
		}
		o.Expect(0, `streams\.num\.standby\.replicas\W+2`, "config get group app")
	})
}
