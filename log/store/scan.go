package store

import (
	"path"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// ScanBatches calls fn for each batch of a file, or of all segments of a partition directory, after verifying its CRC.
// It opens nothing for writing. The batch is valid only during the call.
func ScanBatches(fsys vfs.FS, name string, fn func(batch.Batch) error) error {
	visit := func(b batch.Batch, _ int64) error {
		if err := b.VerifyCRC(); err != nil {
			return err
		}
		return fn(b)
	}
	info, err := fsys.Stat(name)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return scanFile(fsys, name, visit)
	}
	files, err := segment.List(fsys, name)
	if err != nil {
		return err
	}
	for _, base := range files.Segments {
		if err := scanFile(fsys, path.Join(name, segmentName(base)+".log"), visit); err != nil {
			return err
		}
	}
	return nil
}
