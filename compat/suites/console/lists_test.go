package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestRetentionWithUnitsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		s.post("/topics-new", "name=a", "retention.ms=7").want(400, "needs a unit")
		s.post("/topics-new", "name=a", "retention.ms=1w").want(400, "a duration such as")
		s.post("/topics-new", "name=a", "retention.ms=1d", "settings=retention.ms=2d").want(400, "given twice")
		s.post("/topics-new", "name=a", "retention.ms=30d", "retention.bytes=10GiB", "settings=segment.ms=1h").
			settles("retention: 30d or 10GiB per partition")
		c.Await(`segment.ms=3600000`, "topic describe a")
		s.post("/topics-new", "name=b", "retention.ms=-1").want(200)
		s.post("/topics-new", "name=c", "policy=compact").want(200).lacks("retention:")
		s.post("/queues/create", "name=jobs", "keep_finished=2 d").want(200)
		s.await("/topics", "a delete 30d or 10GiB per partition", "b delete unlimited", "c compact –", "jobs delete until finished plus 2d", "t delete 7d")

		s.post("/topics/a/produce", "value=old").want(200)
		time.Sleep(time.Minute)
		edit := s.get("/topics/a/settings/edit?setting=retention.ms")
		edit.submit("value=10GiB").want(400, "a duration such as")
		edit.submit("value=1s").want(200, "It deletes")
		edit.submit("value=90m").want(200, "5400000").submit().settles("retention: 1h30m or")
	})
}

func TestGroupListExplainsLagInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		c.Produce("t", 0, 50)
		for i := range 12 {
			c.Sluice(fmt.Sprintf("group seek idle-%02d --topic t --to %d", i, i))
		}
		reader := c.Connect(kgo.ConsumerGroup("reader"), kgo.ConsumeTopics("t"))
		c.Must(reader.CommitRecords(t.Context(), reader.PollFetches(t.Context()).Records()...))
		s.await("/groups?q=reader", "reader Stable", " 1 0")
		list := s.await("/groups", "0 Stopped 50", "0 Stopped 41", "0 Explain 40", "0 Explain 39")
		group := list.follow("Explain").want(200, "idle-10", "Stopped. The group has no members")
		if offset, topic := group.link("10"), group.link("t"); offset != "/topics/t?from=offset&offset=10&partition=0" || topic != "/topics/t" {
			t.Errorf("the committed offset links to %q, and the topic to %q", offset, topic)
		}
		s.await("/topics/t/groups", "0 Stopped 50")
		c.Expect(0, `note: "\?" marks a group that is not among the ten`, "group list -o wide")

		s.await("/clients?routine=on", "group rebalanced", "topic created")
		s.get("/clients?q=reader").want(200, "group rebalanced")
		s.get("/clients").want(200).lacks("topic created")
	})
}

func TestReplayInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 1)
		c.Sluice("queue create jobs -p 1")
		work := func(want int) {
			t.Helper()
			worker := c.Connect(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"))
			defer worker.Close()
			for done := 0; done < want; {
				for _, job := range worker.PollFetches(t.Context()).Records() {
					job.Ack(kgo.AckAccept)
					done++
				}
				c.Must(worker.FlushAcks(t.Context()))
			}
			s.post("/queues/replay?name=jobs", "since=start").want(409, "stop them first")
		}
		c.Sluice("produce jobs", site.Numbers(0, 3)...)
		time.Sleep(time.Minute)
		c.Sluice("produce jobs", site.Numbers(3, 5)...)
		work(5)
		form := s.await("/queues/detail?name=jobs", "Backlog 0 unfinished", "with 0 consumers").follow("Replay")
		form.submit("since=time", "time=soon").want(400)
		form.submit("since=time", "time=2999-01-01").want(404, "2999-01-01T00:00:00Z is in the future")
		preview := form.submit("since=time", "time=45s").want(200, "up to 2 jobs since 2", "New backlog 0 5 3 up to 2")
		time.Sleep(time.Minute) // The confirmation keeps the time of the preview.
		preview.submit().settles("Backlog up to 2 unfinished")
		if d := s.post("/queues/replay?name=t", "since=start"); !strings.Contains(d.text(), "does not exist") {
			t.Errorf("a topic is replayed: %s", d.text())
		}
	})
}
