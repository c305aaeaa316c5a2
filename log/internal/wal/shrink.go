package wal

import (
	"errors"
	"os"
	"path"

	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/vfs"
)

// Shrink truncates each file in dir after its last live frame, so that a replay can use the space. It leaves a corrupt file
// as it is, because an operator may need the frames that a replay skips. The log must not be open.
func Shrink(fsys vfs.FS, dir string, g *gate.Gate) error {
	for _, name := range fileNames {
		if err := shrinkFile(fsys, path.Join(dir, name), g); err != nil {
			return err
		}
	}
	return nil
}

func shrinkFile(fsys vfs.FS, name string, g *gate.Gate) error {
	handle, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return unlessMissing(err)
	}
	defer func() { _ = handle.Close() }()

	f := &file{File: handle, end: firstFrame}
	var report Report
	used, err := f.readHeader()
	if err == nil && used {
		err = f.scanFrames(&report, func(Entry) error { return nil })
	}

	corrupt := errors.Is(err, errBadHeader) || vfs.IsUnreadable(err) || len(report.Corrupt) > 0
	if corrupt {
		return nil
	}
	if err != nil || f.size <= f.end {
		return err
	}

	return g.Pass(name, gate.Recorded("a checkpoint"), func() error {
		return errors.Join(f.Truncate(f.end), f.Sync())
	})
}
