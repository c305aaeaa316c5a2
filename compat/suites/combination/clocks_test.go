//go:build synctests

package combination

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// month is longer than any subject keeps a record.
const month = 30 * 24 * time.Hour

// wrongClock restarts the victim with its clock ahead by one amount, has it lead its subjects, and then sets the clock
// ahead by another. The fault ends with a correction, without a restart.
func wrongClock(atStart, later time.Duration) func(*cell) func() {
	return func(c *cell) func() {
		bubble.SetClock(c.victim, atStart)
		c.victim.Restart()
		for _, s := range c.subjects {
			if s.name != single && s.name != relaxed { // those have one replica
				c.Await("", fmt.Sprintf("partition leader %s/0 %d", s.name, c.victimID()))
			}
		}
		bubble.SetClock(c.victim, later)
		return func() { bubble.SetClock(c.victim, 0) }
	}
}
