package node

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/volumes"
	"github.com/sluicelog/sluice/log/store"
)

// checkWALDir is the part of Check for sluice.wal.dir. The broker may be running, and can then stop cleanly before the
// log moves.
func checkWALDir(dataDir, dir string, log *slog.Logger) error {
	if problem := errors.Join(datadir.CheckMounts(dataDir, dir)); problem != nil { // The mount may come before the start.
		log.Warn(problem.Error())
	}
	untilStop, err := (&store.Options{Dir: dataDir, WALDir: dir}).CheckWALDir()
	if untilStop {
		log.Warn("sluice.wal.dir has changed, so the broker starts only after a clean stop with the previous value")
	} else if err != nil {
		return err
	}
	if dir == "" {
		return nil
	}
	if err := checkWritable(dir); err != nil {
		return fmt.Errorf("sluice.wal.dir=%s: %w", dir, err)
	}
	if shared := volumes.WALSharing(dataDir, dir); shared != "" {
		log.Warn(fmt.Sprintf("sluice.wal.dir is on %s, not on a volume of its own; see \"sluice docs operate/deploy\"", shared))
	}
	return nil
}
