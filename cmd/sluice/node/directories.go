package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/volumes"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// pathCheckInterval is that of the store's tick, so that an idle broker wakes no more often.
const pathCheckInterval = time.Second

const seeDisplaced = `see "sluice docs operate/troubleshoot"`

// directories keeps the data directory open from before the first write until after the last, and ends the broker when its
// path or that of sluice.wal.dir leads elsewhere.
type directories struct {
	o        Options
	walDir   string
	abort    context.CancelFunc // of a start that is still waiting
	tasks    *task.Group
	pin      io.Closer // nil until open, and on a simulated file system
	served   io.Closer // nil if the directory could not be locked
	openedAt time.Time
	failure  atomic.Pointer[error]
	// foreignWAL is true if wal/ in the data directory was on another volume at the start.
	foreignWAL bool
	// walDevice is the result of otherWALDevice at the start.
	walDevice uint64
}

func newDirectories(o Options, walDir string, abort context.CancelFunc) *directories {
	return &directories{o: o, walDir: walDir, abort: abort, tasks: task.NewGroup(o.Machine.clock(), nil)}
}

// admit applies the rules that must precede any write.
func (d *directories) admit() error {
	ownerWarning, wrongUser := datadir.CheckRoot(d.o.Dir)
	mountWarning, unmounted := datadir.CheckMounts(d.o.Dir, d.walDir)
	for _, warning := range []error{ownerWarning, mountWarning} {
		if warning != nil {
			d.o.Logger.Warn(warning.Error())
		}
	}
	return errors.Join(wrongUser, unmounted)
}

// open creates the data directory if it is missing. The store's lock opens sluice.wal.dir.
func (d *directories) open() error {
	if err := d.o.fs.MkdirAll(d.o.Dir, 0o755); err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}
	if d.o.machineFS == nil {
		return nil
	}

	pin, err := d.o.machineFS.Pin(d.o.Dir)
	if errors.Is(err, fs.ErrNotExist) && d.o.WrapFS != nil { // The wrapper keeps the files elsewhere.
		return nil
	} else if err != nil {
		return fmt.Errorf("open the data directory: %w", err)
	}
	d.pin = pin
	if err := d.markServed(); err != nil {
		return err
	}
	d.openedAt = d.o.Machine.clock().Now()
	d.walDevice = d.otherWALDevice()
	d.foreignWAL = d.isWALForeign()

	d.tasks.Loop(func(context.Context) time.Duration {
		if d.checkData() != nil || d.checkWAL() != nil {
			return task.Idle
		}
		return clock.UntilTick(d.o.Machine.clock().Now(), pathCheckInterval)
	})(0)
	return nil
}

// markServed keeps other processes out even after LOCK is removed. While that file exists, the store's lock decides.
func (d *directories) markServed() error {
	_, err := d.o.machineFS.Stat(path.Join(d.o.Dir, "LOCK"))
	if errors.Is(err, fs.ErrNotExist) && datadir.IsServed(d.o.Dir) {
		return fmt.Errorf("lock %s: %w", d.o.Dir, vfs.ErrLocked)
	}

	if d.served, err = datadir.MarkServed(d.o.Dir); err != nil {
		d.o.Logger.Debug("failed to lock the data directory itself, so only its lock file protects it", "error", err)
	}
	return nil
}

// checkContent anticipates the checks of the controller and the store, because joining a cluster would already have written
// to a wrong data directory.
func (d *directories) checkContent() error {
	if err := quorum.Check(d.o.fs, d.o.Dir, d.o.Static); err != nil {
		if volumes.IsAnonymous(d.o.Dir) {
			return fmt.Errorf(`%w; this data is on an anonymous volume, so it can be from the previous container, `+
				`and "docker compose up --renew-anon-volumes" discards it with all its records`, err)
		}
		return err
	}

	o := store.Options{FS: d.o.fs, Dir: d.o.Dir, WALDir: d.walDir}
	if _, err := o.CheckWALDir(); err != nil {
		return err
	}
	if err := o.CheckDir(); err != nil {
		return fmt.Errorf("open data directory %s: %w", d.o.Dir, err)
	}
	return nil
}

// checkData leaves the file system refusing all writes if it fails.
func (d *directories) checkData() error {
	err := d.o.machineFS.CheckPin(d.o.Dir)
	if err == nil {
		return nil
	}
	return d.fail(fmt.Errorf("data directory %w; the broker stops without writing to that path, which may lack the records "+
		"acknowledged since %s; %s", err, d.openedAt.UTC().Format(time.RFC3339), seeDisplaced))
}

// checkWAL lets the broker stop cleanly, because the displaced log may have the only copy of some records. The store itself
// handles a log whose files were deleted.
func (d *directories) checkWAL() error {
	if d.walDir == "" {
		return d.checkOwnWAL()
	}
	displaced, ok := errors.AsType[*vfs.DisplacedError](d.o.machineFS.CheckPin(d.walDir))
	if !ok || displaced.Deleted {
		return nil
	}
	if err := d.checkData(); err != nil { // CheckPin returns this error for any name.
		return err
	}
	return d.fail(fmt.Errorf("sluice.wal.dir %w; the broker stops cleanly without writing to that path, after which "+
		"the data directory has all records; %s", displaced, seeDisplaced))
}

// otherWALDevice returns the device of wal/ if that is not the device of the data directory that contains it, or else 0.
func (d *directories) otherWALDevice() uint64 {
	device := func(name string) *syscall.Stat_t {
		info, err := d.o.machineFS.Stat(name)
		if err != nil {
			return nil
		}
		stat, _ := info.Sys().(*syscall.Stat_t)
		return stat
	}

	data, log := device(d.o.Dir), device(path.Join(d.o.Dir, "wal"))
	if d.walDir != "" || data == nil || log == nil || data.Dev == log.Dev {
		return 0
	}
	return uint64(log.Dev) //nolint:unconvert // The type depends on the platform.
}

// isWALForeign reports whether a mount or a link puts wal/ on another volume. It reads the mount table, so only the start calls it.
func (d *directories) isWALForeign() bool {
	data, _, errData := mounts.Resolve(d.o.Dir)
	log, missing, errLog := mounts.Resolve(filepath.Join(d.o.Dir, "wal"))
	if d.walDir != "" || errData != nil || errLog != nil || missing != "" {
		return d.walDevice != 0
	}
	return mounts.Read().Separates(data, log, d.walDevice != 0)
}

// recordUser follows the store's lock.
func (d *directories) recordUser() {
	if d.pin == nil {
		return
	}
	if err := datadir.RecordUser(d.o.machineFS, d.o.Dir); err != nil {
		d.o.Logger.Debug("failed to note the broker's user in the lock file", "error", err)
	}
}

// avoidForeignWAL disables a log that is on another volume without sluice.wal.dir. Nothing ties the two volumes together,
// so a start after a crash could not tell a late volume from an empty log. The store still replays what that log holds.
func (d *directories) avoidForeignWAL(o *store.Options) {
	if !d.foreignWAL || o.WALBytes < 0 {
		return
	}

	o.WALBytes = -1
	d.o.Logger.Warn("wal/ in the data directory is on another volume, whose absence a start could not notice, so the "+
		"write-ahead log is off and small appends are slower; mount that volume elsewhere, and set sluice.wal.dir", "directory", d.o.Dir)
}

// checkOwnWAL lets the broker stop cleanly if a volume has come to hide the log in the data directory.
func (d *directories) checkOwnWAL() error {
	if device := d.otherWALDevice(); d.foreignWAL || device == 0 || device == d.walDevice {
		return nil
	}
	return d.fail(fmt.Errorf("another volume now hides wal/ in the data directory %s; the broker stops cleanly, after which "+
		"the data directory has all records; mount that volume elsewhere, and set sluice.wal.dir", d.o.Dir))
}

// fail reports the first failure, and logs a later one.
func (d *directories) fail(err error) error {
	previous := d.failure.Swap(&err)
	if previous == nil || (*previous).Error() != err.Error() {
		d.o.Logger.Error(err.Error())
	}
	if previous == nil {
		d.abort()
		if d.o.OnFailed != nil {
			d.o.OnFailed(err)
		}
	}
	return err
}

// failed takes the place of Options.OnFailed, because a refused write can precede the next check.
func (d *directories) failed(err error) {
	if _, refused := errors.AsType[*vfs.DisplacedError](err); refused && d.checkData() != nil {
		return
	}
	if d.o.OnFailed != nil {
		d.o.OnFailed(err)
	}
}

// explain returns the cause of a failed start.
func (d *directories) explain(err error) error {
	if failure := d.failure.Load(); failure != nil {
		return *failure
	}
	return datadir.ExplainDenial(err, d.o.Dir, d.walDir)
}

// close follows the last write. If the data directory is displaced, its error replaces that of the parts, which repeats it.
func (d *directories) close(partsErr error) error {
	d.tasks.Close()
	defer d.abort()
	if d.pin == nil {
		return partsErr
	}

	defer d.pin.Close()
	if d.served != nil {
		defer d.served.Close()
	}
	if d.checkData() != nil {
		return errors.New("the stop was not clean, because the path of the data directory leads elsewhere")
	}
	return partsErr
}
