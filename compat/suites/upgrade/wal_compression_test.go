//go:build upgrade

package upgrade

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// The write-ahead log of a directory of release 0.5 has no compressed entry until the upgrade is finalized.
func TestWALIsCompressedOnlyAfterFinalization(t *testing.T) {
	t.Parallel()
	previous, current := release(t, 5), cluster.Binary(t)
	f := startFleet(t, previous)
	f.Must(f.createTopic("t", 1))
	b, value, written := f.Brokers[0], strings.Repeat("compressible ", 1000), 0
	start := func() {
		b.SetBinary(current)
		b.OverrideIf(true, "sluice.wal.compression=always")
		b.Restart()
		if got := strings.Count(f.Sluice("consume -e t"), value+"\n"); got != written {
			t.Fatalf("the topic has %d of %d records", got, written)
		}
	}
	writeAndKill := func(wantCompressed bool) {
		var log []byte
		for !bytes.Contains(log, []byte("compressible")) { // The first append only creates the files.
			f.Sluice("produce t", value)
			if written++; written == 100 {
				t.Fatal("no record reached the write-ahead log")
			}
			first, _ := os.ReadFile(f.Path(1, "wal", "0.redo"))
			second, _ := os.ReadFile(f.Path(1, "wal", "1.redo"))
			log = slices.Concat(first, second)
		}
		if b.Kill(); bytes.Contains(log, []byte(value)) == wantCompressed {
			t.Fatalf("the entries are compressed: %v", !wantCompressed)
		}
	}
	start()
	writeAndKill(false)
	start()
	f.finalizeFrom(levelOf(t, previous))
	start()
	writeAndKill(true)
	start()
}
