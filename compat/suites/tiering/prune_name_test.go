package tiering

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestPruneNamesAnExcludedTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, keepObjects, tieredByDefault)
		old.Sluice("topic create orders -p 1")
		old.Sluice("produce orders", "order")
		old.awaitPlan(map[string]int64{"orders-0": 1})
		old.killAll()

		r := startOn(t, 1, old.dir, keepObjects)
		r.Sluice("cluster restore --yes --exclude-topic orders")
		found := site.JSON[struct {
			IDs []string `json:"unknown_topic_ids"`
		}](r.Site, "remote verify")
		r.Await(`belonged to topic "orders"`, "remote prune --dry-run --topic-id="+strings.Join(found.IDs, ","))
	})
}
