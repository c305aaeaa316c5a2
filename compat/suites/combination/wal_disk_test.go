//go:build synctests

package combination

import (
	"os"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// strikeOneOfTwoDisks moves the victim's write-ahead log to a second disk. Then one disk loses power, or the log's disk
// fails and is replaced.
func (c *cell) strikeOneOfTwoDisks() (end func()) {
	b := c.victim
	c.Must(b.Stop())
	b.SeparateWAL(true)
	bubble.TrackWritesOf(b, c.seed)
	b.Restart()
	c.Healthy()
	c.writeAll()
	if turn := c.turn("disk", 0, 3); turn < 2 {
		time.Sleep(relaxedSync) // The ledger excuses no loss, and a relaxed partition may lose its recent writes.
		c.writeAll(relaxed)
		bubble.PowerOffDisks(c.T, []bubble.Disks{bubble.DataDisk, bubble.WALDisk}[turn], b)
		return b.Restart
	}
	bubble.FailWALDisk(b)
	return func() {
		if b.Running() {
			c.T.Fatal("the victim runs although its log's disk fails every sync")
		}
		c.Must(os.RemoveAll(b.WALDir()))
		c.Must(c.Exec("", "log", "reset-wal", b.DataDir(), "--yes").Err())
		b.Restart()
	}
}
