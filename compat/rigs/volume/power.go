package volume

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// WriteBack starts the writeback of about half of the files, as the kernel may at any time. Without it, a short run leaves
// nearly all unsynced data in the page cache, where no power loss can tear it.
func (v *Volume) WriteBack(seed uint64) error {
	rng := rand.New(rand.NewPCG(seed, 1))
	return filepath.WalkDir(v.Dir, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && rng.IntN(2) == 0 {
			err = writeBack(name)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

func writeBack(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(startWriteback(f), f.Close())
}

// CutPower is the moment at which a Volatile device loses power. From then on no sync returns and no write lasts.
// The caller sends SIGKILL to the users of the file system, and calls Reboot. A process that is in a sync ends only then.
func (v *Volume) CutPower(loss Loss) error {
	return v.ask(request{Action: cutPower, Loss: loss})
}

// Reboot mounts what has survived CutPower, so that the file system replays its journal. It first calls awaitUsers, which
// must wait until the killed processes have ended.
func (v *Volume) Reboot(awaitUsers func()) error {
	if err := v.ask(request{Action: releaseFlushes}); err != nil {
		return err
	}
	awaitUsers()

	if err := v.Unmount(); err != nil {
		return err
	}
	if err := v.awaitUnused(); err != nil {
		return err
	}
	if err := v.ask(request{Action: restorePower}); err != nil {
		return err
	}
	return v.Mount()
}
