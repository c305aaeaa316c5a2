//go:build synctests

package combination

import (
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// checkHistory follows readAll. The client history must have a reader who has just received records, or admit a gap.
func (c *cell) checkHistory(began time.Time) {
	at := slices.IndexFunc(c.readers, func(r reader) bool { return r.session != nil && len(r.received) > 0 })
	if c.inFault || at < 0 { // During a fault, the command would wait for the victim.
		return
	}

	type row struct{ Operation string }
	var got struct {
		Rows     []row
		Coverage struct {
			WatchedMs int64 `json:"watched_ms"`
		}
	}
	topic := c.readers[at].topic
	result := c.Try("topic clients -o json " + topic)
	if result.Status != 0 { // A broker is missing, and the command has said so.
		return
	}

	c.Must(json.Unmarshal([]byte(result.Stdout), &got))
	if got.Coverage.WatchedMs > time.Since(began).Milliseconds() && !slices.Contains(got.Rows, row{Operation: "Read"}) {
		c.T.Errorf("the client history has no gap, and no reader of %s:\n%s", topic, result.Stdout)
	}

	// These readers have no login, so they must be listed and get no ACL.
	suggested := c.Try("acl suggest")
	isListed := len(got.Rows) == 0 || strings.Contains(suggested.Stdout, "the client has no login")
	if suggested.Status == 0 && (!isListed || strings.Contains(suggested.Stdout, "principal: User:ANONYMOUS")) {
		c.T.Errorf("the suggestion is:\n%s", suggested.Stdout)
	}
}
