package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func TestConfirmationAppliesWhatWasShownInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, s := startThree(t, 1)
		s.post("/topics/t/produce", "value=early").want(200)
		purge := s.get("/topics/t/purge").want(200, "deletes up to 1 record")
		seek := s.post("/groups/seek?name=..", "to=end", "topic=t").want(200, "New offset")
		s.post("/topics/t/produce", "value=late").want(200)
		s.post("/topics/t/purge", "typed=t").want(200, "deletes up to 2 records")
		purge.submit("typed=x").want(400, "Type t to confirm").submit("typed=t").want(200, "Deleted up to 1 record", "late").lacks("early")
		seek.submit().want(200, "Lag 1 offset Time")

		s.post("/groups/seek?name=copy", "to=group", "group=..").submit().want(200, "Lag 1 offset Time")
		s.post("/groups/seek?name=copy", "to=shift", "shift=1").want(200, "skip up to 1 record").submit().want(200, "Lag 0 offsets")
		s.post("/groups/seek?name=slow", "to=start", "topic=t").submit().want(200)
		s.get("/groups?sort=lag&q=o").want(200, "Lag slow Empty")
		s.get("/topics/t/groups").want(200, "copy Empty", "slow Empty")
		s.post("/groups/delete-offsets?name=copy", "topic=t").submit().want(200, "Deleted 1 offset")
		s.get("/groups").follow("..").follow("Delete").want(200, "1 committed offset").submit().want(200, "Deleted group")
		s.get("/groups/detail?name=..").want(404)

		stale := s.get("/topics/t/delete")
		s.post("/topics/t/view", "name=v", "filter=key = 'k'").want(200)
		stale.submit("typed=t").want(409, "changed since the preview")
		s.get("/topics/t/delete").want(200, "v a view of t").submit("typed=t").want(200, "No topics yet")
		s.post("/topics-new", "name=t").want(200)
		stale.submit("typed=t").want(409)
		purge.submit("typed=t").want(409)
	})
}

func TestDeletingInternalTopicWarnsOfItsStateInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		_, err := kadm.NewClient(c.Connect()).FetchOffsets(t.Context(), "g")
		site.Must(t, err)
		s.get("/topics/__consumer_offsets/delete").want(200, "all groups lose their committed offsets")
	})
}

func TestSettingsAndQuotasInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, s := startThree(t, 1)
		edit := s.get("/topics/t/settings/edit?setting=retention.ms")
		edit.submit("value=soon").want(400)
		edit.submit("value=2h").want(200, "deleted permanently").submit().settles("7200000 2h topic")
		edit.submit("inherit=on").submit().want(200)
		s.await("/topics/t/settings?q=retention.ms", "604800000 7d default")
		s.post("/topics/t/settings/edit?setting=preallocate", "value=true").want(200, "preallocate has no effect")
		s.post("/topics-new", "name=acked", "settings=retention.policy=acked\nretention.acked.groups=audit").
			want(200, "deprecated for consumer groups").submit().want(200)
		s.await("/topics/acked/settings?q=retention.acked.groups", "audit")
		s.post("/topics/acked/settings/edit?setting=retention.acked.groups", "value=other").want(200, "deprecated for consumer groups")
		s.post("/brokers/settings/edit?name=1&setting=message.max.bytes", "value=5kB").submit().want(200)
		s.await("/brokers/settings?name=1", "5000 5 kB broker")
		s.post("/topics/t/add-partitions", "total=1").want(400)
		s.post("/topics/t/add-partitions", "total=4").submit().want(200, "4 partitions ·")
		s.post("/security/quotas/edit", "user=<default>", "quota=producer_byte_rate", "limit=10MB").submit().want(200, "10 MB/s").
			follow("Edit").submit("limit=").submit().want(200, "No quotas")
	})
}

func TestMirrorProgressInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source, atSource := startSingle(t)
		target, s := startSingle(t)
		source.Sluice("topic create t -p 1")
		atSource.post("/topics/t/produce", "value=copied").want(200)
		_, err := mirrors.Do(t.Context(), target.Connect(kgo.MaxVersions(ask.Versions())), &mirrors.Request{
			Action: mirrors.Create, Name: "old", Source: &mirrors.Source{Brokers: source.Seeds()}, Topics: new("t"),
		})
		site.Must(t, err)
		s.await(s.get("/mirrors").link("old"), "t 0 copying 1 1 0").follow("t").want(200, "copied")
	})
}
