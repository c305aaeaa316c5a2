package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/log/vfs"
)

func (e *env) logCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Inspect and recover the data directory of a stopped broker",
		Example: `  sluice log dump ./sluicedata/orders-0 --records
  sluice log verify ./sluicedata
  sluice log import ./copy-of-kafka-data`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.logDumpCommand(), e.logVerifyCommand(), e.logImportCommand(), e.logSurviveCommand(), e.logResetWALCommand())
	return cmd
}

// lockName is the file that a broker holds in its data directory.
const lockName = "LOCK"

// claim keeps brokers out of the data directory that path is, or lies in, until the closer is
// closed. A directory without a lock is not in use by a broker of ours.
func claim(fsys vfs.FS, path string) (io.Closer, error) {
	for _, dir := range []string{path, filepath.Dir(path), filepath.Dir(filepath.Dir(path))} {
		name := filepath.Join(dir, lockName)
		if st, err := fsys.Stat(name); err != nil || !st.Mode().IsRegular() {
			continue
		}
		lock, err := fsys.Lock(name)
		if errors.Is(err, vfs.ErrLocked) {
			return nil, failf(exitConflict, "%s is in use by a broker; stop the broker first", dir)
		}
		if err != nil {
			break // it cannot be written, so no broker can use it either
		}
		return lock, nil
	}
	return io.NopCloser(nil), nil
}

// dataFS returns the file system through which an offline command changes an open data directory.
func (e *env) dataFS(d *datadir.Dir) vfs.FS {
	if wrap := e.surroundings.WrapFS; wrap != nil {
		return wrap(d.FS)
	}
	return d.FS
}

// present wants a path that is there.
func present(path string) error {
	_, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return failf(exitNotFound, "%s does not exist", path)
	}
	return err
}

// checkStopped precedes a change of a data directory. It finds a broker whose lock file was removed.
func checkStopped(dir string) error {
	if _, missing := os.Stat(filepath.Join(dir, lockName)); missing != nil && datadir.IsServed(dir) {
		return failf(exitConflict, `%s is in use by a broker, or by a program such as "flock -s" that holds a shared lock on it; stop that first`, dir)
	}
	return nil
}
