//go:build synctests

package tiering

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A low disk gives up uploaded segments, so they must not count towards the warning.
func TestUploadedSegmentsAreHeadroom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := start(t, 1, "sluice.disk.reserve.bytes=1000000")
		r.Sluice("topic create t -p 1 -c remote.storage.enable=true -c remote.log.copy.disable=true")
		r.Sluice("produce t --compression=none", slices.Repeat([]string{strings.Repeat("x", 500_000)}, 20)...)

		// The records take 10 MB of 100, and other files leave about 5.
		bubble.SetDisk(r.Brokers[0], 100e6, 95e6-bytesIn(t, r.Brokers[0].DataDir()))
		cleared := r.Problem("disk_filling")

		r.Sluice("topic alter t -c remote.log.copy.disable=false")
		r.awaitUploadedTo("t", 20)
		cleared()
		r.awaitFirstSegment(1, "t", 0)
	})
}

func bytesIn(t *testing.T, dir string) (n int64) {
	t.Helper()
	site.Must(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if info, err := os.Stat(name); err == nil && !info.IsDir() {
			n += info.Size()
		}
		return err
	}))
	return n
}
