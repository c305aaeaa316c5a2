package store

import (
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// The passes of two logs fail after more than the longest backoff, so one could always be retried before a third log.
func TestFailingCompactionsLeaveTimeForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clock.NewManual(time.Now())
		faults := vfs.Inject(vfs.PowerLoss(1))
		o := testOptions(t, faults, c)
		o.Cleaner = CleanerOptions{DedupeBytes: 1 << 12}
		s := openStore(t, o)
		defer closeStore(t, s)

		config := Config{Compact: true}
		for _, l := range []*Log{openLog(t, s, 1, config), openLog(t, s, 2, config), openLog(t, s, 3, config)} {
			for i := range 3 {
				appendTo(t, l, keyed(clock.Millis(c.Now()), "key", []string{fmt.Sprint(i)}))
				if err := l.Roll(); err != nil {
					t.Fatal(err)
				}
			}
			commitAll(t, l)
		}
		c.Advance(time.Second)
		synctest.Wait()

		healthy := s.Logs()[2]
		faults.Hook(func(op vfs.Op, name string) error {
			if op != vfs.OpRemove || !strings.HasSuffix(name, ".cleaned") || path.Dir(name) == healthy.dir {
				return nil
			}
			c.Advance(6 * time.Minute)
			return syscall.EACCES
		})

		for passes := 1; s.cleaner.CleanFilthiest(); passes++ {
			if passes == 10 {
				t.Fatal("the round does not end")
			}
		}
		wantValues(t, readAll(t, healthy, 0), 2, []string{"2"})
	})
}
