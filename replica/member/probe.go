package member

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/liveness"
)

const (
	// ProbeFile is the file whose sync tells that the disk answers (ruling 11).
	ProbeFile  = "disk.probe"
	probeEvery = time.Second
)

// probe writes and syncs a small file, and returns the delay until the next time.
func (m *Member) probe(context.Context) time.Duration {
	began := m.o.Clock.Now()
	m.probing.Store(true)
	defer m.probing.Store(false)

	// A full disk is no disk that hangs: the sync of what is there is what counts.
	if err := touch(m.o.FS, path.Join(m.o.Dir, ProbeFile)); err == nil || vfs.IsNoSpace(err) {
		m.engine.DiskSynced(m.o.Clock.Now().Sub(began))
		m.with(func(l *liveness.Machine) { l.DiskCycle(m.o.Clock.Now()) })
	} else if !errors.Is(err, fs.ErrNotExist) {
		m.log.Error("disk probe failed; the disk counts as stalled if this persists; check the device", "error", err)
	}
	if now := m.o.Clock.Now(); now.Sub(began) < probeEvery {
		return clock.UntilTick(now, probeEvery)
	}
	return 0 // a pause would add to the age of a slow disk's last sync, and make it count as stalled
}

// creditRounds lets the commit rounds stand in for a probe that waits behind them, because a busy disk is not a stalled one.
func (m *Member) creditRounds(l *liveness.Machine) {
	if !m.probing.Load() {
		return
	}
	if ago, known := m.engine.DiskWorkedAgo(); known {
		l.DiskWorked(m.o.Clock.Now().Add(-ago))
	}
}

func touch(fsys vfs.FS, name string) error {
	f, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644) // Truncating would force a file system journal commit.
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{1}, 0)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// DiskAnswered tells that the disk has answered just now. It stands in for the probe where there is none,
// in a simulation.
func (m *Member) DiskAnswered() {
	m.with(func(l *liveness.Machine) { l.DiskCycle(m.o.Clock.Now()) })
}
