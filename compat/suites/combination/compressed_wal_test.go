//go:build synctests

package combination

import (
	"regexp"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

var savedByCompression = regexp.MustCompile(`\nsluice_wal_compression_saved_bytes_total [1-9]`)

// requireCompressedWAL fails unless the victim's write-ahead log has compressed entries.
func (c *cell) requireCompressedWAL() {
	if metrics, err := site.Get(c.victim.HTTP(), "/metrics"); !savedByCompression.MatchString(metrics) {
		c.T.Fatalf("broker %d has compressed no entry of its write-ahead log: %v", c.victimID(), err)
	}
}
