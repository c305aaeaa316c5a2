package startup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
)

// searchDepth reaches /bitnami/kafka/data from a volume at /bitnami.
const searchDepth = 2

// kafkaVolumes lists the data directories of Kafka's images, each with the highest mount point that is meant for it.
var kafkaVolumes = []struct{ dir, top string }{
	{"/var/lib/kafka/data", "/var/lib/kafka"},
	{"/bitnami/kafka/data", "/bitnami"},
	{"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"},
	{"/tmp/kafka-logs", "/tmp/kafka-logs"},
	{"/kafka/data", "/kafka"},
}

// scratchRoot matches the source of a volume that an engine has created for the image's VOLUME, and that of a pod's emptyDir.
var scratchRoot = regexp.MustCompile(`/[0-9a-f]{64}(/_data)?$|/kubernetes\.io~empty-dir/`)

// findDataDir chooses the data directory if no setting names one: the only directory that has Sluice's data, or else
// the user's volume at the default, or else a volume at the path of a Kafka image, or else the default.
func (in Input) findDataDir() (string, error) {
	read := in.readMounts
	if read == nil {
		read = mounts.Read
	}
	table := read()

	var ours []string // A default directory that is closed to this user counts, so that the start reports it.
	if _, err := os.Stat(filepath.Join(in.DefaultDir, "sluice.format")); hasData(in.DefaultDir) || errors.Is(err, fs.ErrPermission) {
		ours = append(ours, in.DefaultDir)
	}

	var chosen string
	var obstacle error
	for _, v := range kafkaVolumes {
		m := table.Holding(v.dir)
		if !mounts.Within(m.Mountpoint, v.top) {
			continue
		}

		var found contents
		found.search(in.Root+m.Mountpoint, searchDepth)
		ours = append(ours, found.ours...)
		if canKeepData(m) {
			chosen = cmp.Or(chosen, in.Root+v.dir)
			obstacle = errors.Join(obstacle, found.obstacle(in.DefaultDir))
		}
	}

	switch {
	case len(ours) > 1:
		return "", fmt.Errorf("several directories hold the data of a Sluice broker (%s): set KAFKA_LOG_DIRS to the one to use",
			strings.Join(ours, ", "))
	case len(ours) == 1:
		return ours[0], nil
	case in.hasOwnVolume(table):
		return in.DefaultDir, nil
	}
	return cmp.Or(chosen, in.DefaultDir), obstacle
}

func canKeepData(m *mounts.Mount) bool {
	return m.FSType != "tmpfs" && slices.Contains(strings.Split(m.Options, ","), "rw")
}

// hasOwnVolume reports whether the user, and not the engine, has mounted a volume at the default directory.
func (in Input) hasOwnVolume(table mounts.Table) bool {
	m := table.Holding(strings.TrimPrefix(in.DefaultDir, in.Root))
	if m.Mountpoint == "/" || !canKeepData(m) || scratchRoot.MatchString(m.Root) {
		return false
	}

	// A copy of the image's directory is sticky. Unless that copy is a named volume, an engine has created it unasked.
	info, err := os.Stat(in.DefaultDir)
	return err == nil && (info.Mode()&fs.ModeSticky == 0 || strings.HasSuffix(m.Root, "/_data"))
}

// contents is what a search has found in a volume.
type contents struct {
	ours, kafkas []string
	unreadable   error
}

func (c *contents) search(dir string, depth int) {
	entries, err := os.ReadDir(dir)
	switch {
	case hasData(dir):
		c.ours = append(c.ours, dir)
	case isKafkas(dir):
		c.kafkas = append(c.kafkas, dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		c.unreadable = cmp.Or(c.unreadable, datadir.ExplainOwner(err, dir))
	case depth > 0:
		for _, entry := range entries {
			if entry.IsDir() && entry.Name() != "lost+found" {
				c.search(filepath.Join(dir, entry.Name()), depth-1)
			}
		}
	}
}

// obstacle returns the reason why a broker must not start empty beside these contents, or nil.
func (c *contents) obstacle(defaultDir string) error {
	switch {
	case len(c.kafkas) > 0:
		return kafkaDataError(c.kafkas[0], defaultDir)
	case c.unreadable != nil:
		return fmt.Errorf("KAFKA_LOG_DIRS is not set, and a volume that may hold data cannot be read: %w", c.unreadable)
	}
	return nil
}

func isKafkas(dir string) bool {
	return exists(dir, "meta.properties") && !hasData(dir) && !exists(dir, MarkerFile)
}

func hasPartitions(dir string) bool {
	entries, _ := os.ReadDir(dir) // The store reports an unreadable directory.
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.IsDir() && partitionName.MatchString(e.Name()) })
}

func kafkaDataError(dir, defaultDir string) error {
	return fmt.Errorf(`%s holds the data of Apache Kafka, which is left as it is: to start empty, mount a new volume there or set `+
		`KAFKA_LOG_DIRS=%s; to keep the records, run "sluice log import" on a copy`, dir, defaultDir)
}
