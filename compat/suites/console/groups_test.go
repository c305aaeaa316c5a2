package console

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestPartitionsWithoutACommitCountEverywhereInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startThree(t, 4)
		for p := range 4 {
			c.Sluice(fmt.Sprint("produce t -p ", p), site.Numbers(0, 50)...)
		}
		c.Sluice("group seek g --topic t:0,1 --to 40")
		time.Sleep(15 * time.Second)
		s.await("/groups/detail?name=g", "Lag 120 offsets", "Lag Offsets 120")

		const skipped = "skip up to 120 records, counted from the log start in 2 partitions without a committed offset"
		c.Expect(0, skipped, "group seek g --to end --dry-run")
		stale := s.post("/groups/seek?name=g", "to=end").want(200, skipped)

		hourAgo := time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)
		s.post("/groups/seek?name=g", "to=time", "time=1h").want(200, "Reset to "+hourAgo, "up to 80 records again").submit().want(200)
		stale.submit().want(409, "changed since the preview")
	})
}

func TestResetIsNotTrafficInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create t -p 1")
		c.Produce("t", 0, 1000)
		c.Sluice("group seek g --topic t --to end")
		time.Sleep(20 * time.Second)

		c.Sluice("group seek g --to start")
		time.Sleep(5 * time.Second)
		for range 20 {
			c.Sluice("group seek g --by 5")
			time.Sleep(time.Second)
		}
		c.Expect(0, `cause: Catching up\. It consumes \S+ while 0/s are produced`, "group describe g")
		s.get("/groups/detail?name=g").want(200, "Catching up.", "Produced 0/s")
	})
}

func TestCauseLeadsToTheOpenTransactionInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create t -p 1")
		c.Sluice("group seek g --topic t --to start")
		producer := c.Connect(kgo.TransactionalID("transfers"), kgo.DefaultProduceTopic("t"))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr())
		time.Sleep(15 * time.Second)

		s.await("/groups/detail?name=g", "Blocked.").follow("Show the open transaction").want(200, "transfers Ongoing")
	})
}
