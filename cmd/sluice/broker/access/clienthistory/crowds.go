package clienthistory

import (
	"maps"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
)

// A user whose active rows exceed the memory limit would add each row again as soon as it is folded, and every fold sorts all
// rows inside a client's request. So after the fold of a row that was in use, the user's new rows are recorded as that fold
// would leave them. Example: 300 client ids fetch 1,000 topics. About 100 keep their rows, and the others share 1,000.

const (
	// crowdMs is how recently the row must have been in use, and how long the effect lasts.
	crowdMs = int64(5 * time.Minute / time.Millisecond)
	// maxCrowds bounds the users that are remembered.
	maxCrowds = 1000
)

// crowds has the users whose new rows lose details, by principal. Recorder.mu guards it.
type crowds map[string]crowd

// crowd has the running time until which each tier applies to a user's new rows.
type crowd [losesSuffix + 1]int64

func (all crowds) noteFold(folded *row, t tier, now int64) {
	user := folded.client.Principal.String()
	c, known := all[user]
	isActive := now-folded.at < crowdMs
	hasPlace := known || len(all) < maxCrowds
	if isActive && hasPlace && t >= losesClient {
		c[t] = now + crowdMs
		all[user] = c
	}
}

// keyOf returns the key under which a new row is recorded.
func (all crowds) keyOf(who uses.Client, what uses.Access, now int64) (uses.Client, uses.Access) {
	c := all[who.Principal.String()]
	for _, t := range [...]tier{losesSuffix, losesClient} {
		if now < c[t] {
			who, what = t.reduce(who, what)
		}
	}
	return who, what
}

func (all crowds) expire(now int64) {
	maps.DeleteFunc(all, func(_ string, c crowd) bool { return now >= max(c[losesSuffix], c[losesClient]) })
}
