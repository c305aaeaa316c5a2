package quorum

import (
	"path"

	"github.com/sluicelog/sluice/kafkaproto/capacity"
)

// Capacity reports the size of the newest metadata snapshot, if it can be read. It lists a directory.
func (c *Controller) Capacity(sink capacity.Sink) {
	all, err := listSnapshots(c.o.FS, c.cut.Dir())
	if err != nil || len(all) == 0 {
		return
	}

	if info, err := c.o.FS.Stat(path.Join(c.cut.Dir(), all[0].file())); err == nil {
		sink(capacity.Use{Limit: capacity.MetadataSnapshot, Used: info.Size(), Max: maxSnapshot})
	}
}
