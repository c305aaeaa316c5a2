package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestCompactedTopicGrowsOnlyOnRequestInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startSingle(t)
		c.Sluice("topic create state -p 1 -c cleanup.policy=compact")
		c.Sluice("produce state -k key", "value")

		s.post("/topics/state/add-partitions", "total=2").want(200, "is compacted and has records").
			submit().want(400, "Type state to confirm").
			submit("typed=state").want(200, "2 partitions")

		post := func(body string, want int) {
			t.Helper()
			resp, err := s.client.Post(s.base+"/api/v1/topics/state/partitions", "application/json", strings.NewReader(body))
			c.Must(err)
			c.Must(resp.Body.Close())
			if resp.StatusCode != want {
				t.Errorf("%s: status %d, want %d", body, resp.StatusCode, want)
			}
		}
		post(`{"total": 3}`, http.StatusConflict)
		post(`{"total": 3, "force": true}`, http.StatusOK)
	})
}
