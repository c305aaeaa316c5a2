package tiering

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// Neither group commits leader epochs. Only the first has a restored position, which counts as a seek.
func TestListedGroupsContinueAtTheirCommitsAfterARestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		commit := func(admin *kadm.Client, group string, offset int64) error {
			var position kadm.Offsets
			position.AddOffset("events", 0, offset, -1)
			return admin.CommitAllOffsets(t.Context(), group, position)
		}
		old := start(t, 1, "log.retention.check.interval.ms=500")
		old.Sluice("topic create events -p 1 -c remote.storage.enable=true -c retention.policy=acked -c retention.acked.groups=restored,new")
		old.Produce("events", 0, 20)
		old.Eventually(func() error { return commit(kadm.NewClient(old.Connect()), "restored", 10) })
		for range 2 {
			old.awaitPlan(map[string]int64{"events-0": 20})
		}
		old.killAll()

		next := startOn(t, 1, old.dir, "log.retention.check.interval.ms=500")
		next.Sluice("cluster restore --yes")
		next.Sluice("cluster confirm-settings")
		next.Expect(0, "restored", "group list")
		next.Produce("events", 20, 120)
		cl := next.Connect()
		admin := kadm.NewClient(cl)
		topics, err := admin.ListTopics(t.Context(), "events")
		next.Must(err)
		for _, group := range []string{"restored", "new"} {
			next.Eventually(func() error { return commit(admin, group, 120) })
			asked := kmsg.NewOffsetFetchRequestGroup()
			asked.Group, asked.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: "events", TopicID: topics["events"].ID, Partitions: []int32{0}}}
			resp, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}}).RequestWith(t.Context(), cl)
			if next.Must(err); resp.Groups[0].Topics[0].Partitions[0].Offset != 120 {
				t.Errorf("group %s continues at %+v after a commit of 120", group, resp.Groups[0].Topics[0].Partitions[0])
			}
		}
		next.Sluice("topic alter events --subtract retention.acked.groups=new")
		next.Poll("the commit to delete", func() bool {
			starts, _ := admin.ListStartOffsets(t.Context(), "events")
			return starts["events"][0].Offset == 120
		})
	})
}
