package console

import (
	"regexp"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestQueueIsDeletedOnlyAsAWholeInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("queue create empty -p 1")
		c.Sluice("group delete empty --yes")

		c.Sluice("queue create jobs -p 1")
		c.Sluice("produce jobs", "a", "b", "c")
		c.Sluice("consume jobs --share -g jobs -n 3")
		c.Sluice("produce jobs", "waiting")
		page := s.await("/queues/detail?name=jobs", "Backlog up to 1 unfinished", "with 0 consumers")
		if !regexp.MustCompile(`Counted since jobs 0 3 up to 1 0 0 0 \S+ ago`).MatchString(page.text()) {
			t.Errorf("the counts lack their start: %.2000s", page.text())
		}

		const refusal = "queue jobs has up to 1 unfinished record, and up to 3 finished jobs that would run again"
		c.Expect(4, refusal, "group delete jobs --yes")
		c.Expect(4, refusal, "group delete-offsets jobs --topic jobs --yes")
		s.get("/groups/detail?name=jobs").want(200, "Delete queue").lacks("Delete offsets")
		s.post("/groups/delete-offsets?name=jobs").want(409, refusal)
		form := s.get("/groups/delete?name=jobs").want(409, refusal).follow("Delete queue")

		form.submit().want(409, "ueue jobs has up to 1 unfinished record")
		stale := form.submit("force=on").want(200, "topic jobs, topic dlq.jobs; it has up to 1 unfinished record")
		c.Sluice("topic create some -c view.source=jobs -c view.filter=key='k'")
		stale.submit("typed=jobs").want(409, "changed since the preview", "the view some")

		preview := form.submit("force=on")
		c.Sluice("produce jobs", "late")
		preview.submit("typed=other").want(400)
		preview.submit("typed=jobs").want(200, "Deleted queue jobs")
		c.Expect(3, "does not exist", "topic describe dlq.jobs")
	})
}

func TestSharedDeadLetterTopicNamesItsGroupsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("queue create jobs -p 1")
		c.Sluice("queue create mail -p 1")
		c.Sluice("config set group mail errors.deadletterqueue.topic.name=dlq.jobs")
		for _, queue := range []string{"jobs", "mail"} {
			c.Sluice("produce "+queue, "bad")
			c.Sluice("consume " + queue + " --share -n 1 --ack reject -g " + queue)
			c.Await(queue+"/0@0", "redrive jobs --list")
		}

		const both = `1 of group "jobs", 1 of group "mail"`
		s.get("/queues/discard?name=jobs").want(200, "discards 2 dead letters", both)
		s.get("/queues/redrive?name=jobs&offsets=1").want(200, `1 of group "mail"`)
		s.get("/queues/discard?name=jobs&offsets=0").want(200).lacks("is shared")
		c.Expect(0, both, "redrive jobs --discard --dry-run")
		c.Expect(0, both, "redrive jobs --dry-run")
	})
}

func TestMirroredQueueExplainsARedriveInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := site.Start(t, 1)
		source.Sluice("queue create jobs -p 1")
		source.Sluice("produce jobs", "bad")
		source.Sluice("consume jobs --share -g jobs -n 1 --ack reject")
		standby, s := startSingle(t)
		standby.Sluice("mirror create m --from " + source.Servers())
		standby.Await("jobs/0@0", "redrive jobs --list")
		standby.Await("jobs/0/1", "group offsets jobs -o name")
		time.Sleep(5 * time.Second)

		const reason = "jobs is read-only until mirror m is promoted"
		s.get("/queues/redrive?name=jobs").want(403, reason)
		for _, line := range []string{"redrive jobs --dry-run", "redrive jobs"} {
			if r := standby.Try(line); r.Status == 0 || !regexp.MustCompile(reason).MatchString(r.Stderr) {
				t.Errorf("%s: status %d: %s", line, r.Status, r.Stderr)
			}
		}

		// This is the remedy for a position that differs from the source's.
		standby.Sluice("group delete-offsets jobs --topic jobs --yes")
	})
}
