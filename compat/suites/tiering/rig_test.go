package tiering

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// fast shortens every interval of object storage. The lease is 1.5 s.
var fast = []string{
	"sluice.remote.owner.interval.ms=500", "sluice.remote.delete.delay.ms=2000", "sluice.remote.upload.interval.ms=500",
	"log.retention.check.interval.ms=200",
}

// rig is a site with object storage.
type rig struct {
	*site.Site
	// dir is the directory of a file:// store, or "".
	dir string
}

// start starts n brokers on a new directory store. Settings are key=value, and override those of fast.
func start(t *testing.T, n int, settings ...string) *rig {
	t.Helper()
	return startOn(t, n, t.TempDir(), settings...)
}

// startOn is start for an existing directory. With "" the settings name the store, as seaweed.Server.Settings does.
func startOn(t *testing.T, n int, dir string, settings ...string) *rig {
	t.Helper()
	if dir != "" {
		settings = append([]string{"sluice.remote.url=file://" + dir}, settings...)
	}
	return &rig{site.Start(t, n, slices.Concat(fast, settings)...), dir}
}

// objects returns the paths of the directory store's files that end in a suffix, sorted.
func (r *rig) objects(suffix string) (paths []string) {
	_ = filepath.WalkDir(r.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(path, suffix) && !strings.Contains(path, "/.uploads/") {
			paths = append(paths, path)
		}
		return nil // a file may be deleted meanwhile
	})
	return paths
}

// awaitEvicted waits until no running broker has the first segment of a topic's partition 0.
func (r *rig) awaitEvicted(topic string) {
	r.T.Helper()
	r.Eventually(func() error {
		for i, b := range r.Brokers {
			if files := r.Files(i+1, topic+"-0/00000000000000000000.log"); b.Running() && files != nil {
				return fmt.Errorf("%s is still local", files[0])
			}
		}
		return nil
	})
}
