//go:build synctests

package tiering

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// A single broker has no majority that corrects its clock, and a directory has the times of its writer.
func TestBackupsIgnoreAWrongClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const month = 30 * 24 * time.Hour
		old := start(t, 1)
		old.Sluice("topic create orders -p 1 -c remote.storage.enable=true -c retention.ms=-1")
		old.Produce("orders", 0, 10)
		old.awaitPlan(map[string]int64{"orders-0": 10})
		first := old.backups()[0]
		for n, ahead := range []time.Duration{month, 0, -month} {
			bubble.SetClock(old.Brokers[0], ahead)
			old.Brokers[0].Restart()
			old.Sluice("consume orders -g readers -o start -n 2")
			old.Sluice(fmt.Sprint("topic create later-", n))
			for range 30 {
				all := old.backups()
				old.Must(os.Chtimes(all[len(all)-1], time.Time{}, time.Now().Add(ahead)))
				time.Sleep(200 * time.Millisecond)
			}
			plan := old.plan()
			if age := plan.Backup.TimeMs - plan.Positions.TimeMs; plan.Counts.Topics != n+2 || age < 500 || age > 1500 {
				t.Errorf("with a clock that is %v ahead, the plan is %+v", ahead, plan.Status)
			}
		}
		if old.backups()[0] != first {
			t.Error("a backup has expired within a minute")
		}
	})
}
