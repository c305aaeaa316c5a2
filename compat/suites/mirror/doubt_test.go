package mirror

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// The group commits the leader epoch from before a restart. Later commits without an epoch prove no more than that one.
func TestDoubtedOffsetBlocksDeletionAfterAPromotion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const often = "log.retention.check.interval.ms=200"
		primary, s := startSite(t, 1, often), startSite(t, 1, often)
		commit := func(on *side, offset int64, epoch int32) {
			var position kadm.Offsets
			position.AddOffset("events", 0, offset, epoch)
			on.Eventually(func() error { return kadm.NewClient(on.Connect()).CommitAllOffsets(t.Context(), "audit", position) })
		}
		primary.Sluice("topic create events -p 1 -c retention.policy=acked -c retention.acked.groups=audit")
		primary.Produce("events", 0, 6)
		primary.Stop()
		primary.Start()
		primary.Produce("events", 6, 30)
		commit(primary, 24, 1)
		s.Sluice("mirror create m --from " + primary.Bootstrap)
		s.awaitCopy(primary, "events")
		s.Eventually(func() error { return s.Try("mirror promote m --yes").Err() })

		offsets, err := kadm.NewClient(s.Connect()).FetchOffsets(t.Context(), "audit")
		if s.Must(err); offsets["events"][0].At != 24 || offsets["events"][0].LeaderEpoch != -1 {
			t.Errorf("the group continues at %+v after a commit of 24", offsets["events"][0])
		}
		cleared := s.Problem("retention_blocked")
		commit(s, 27, -1)
		time.Sleep(3 * time.Second)
		s.Holds("events", 0, 30)
		s.Sluice("group seek audit --topic events --to 28")
		s.Poll("the seek to delete", func() bool { return s.listed(s.ListStartOffsets, "events")[0] == 28 })
		cleared()
	})
}
