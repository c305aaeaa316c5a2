package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"
)

func (e *env) localDownCommand() *cobra.Command {
	var dir string
	var purge bool
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the local cluster; --purge also deletes its data",
		Long: `Sends SIGTERM to each broker, then SIGKILL after 35 s. --purge kills the brokers immediately and deletes only the
files that "sluice local up" created. The command succeeds if there is no cluster.`,
		Example: `  sluice local down
  sluice local down --purge                       # also delete the data, without a prompt
  sluice local down --data ./demo`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) (err error) {
			l, err := e.openLocal(dir)
			if err != nil && codeOf(err) == exitNotFound {
				e.say("nothing to stop: %v", err)
				return nil
			}
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, l.close()) }()
			var up []*localBroker
			for i := range l.state.Brokers {
				if b := &l.state.Brokers[i]; b.Process.alive() {
					up = append(up, b)
				}
			}
			how := syscall.SIGTERM
			if purge {
				how = syscall.SIGKILL // nobody will want the data
			}
			if err := l.end(up, how, stopBound+killBound); err != nil {
				return err
			}
			e.say("stopped %s", count(int64(len(up)), "broker"))
			if !purge {
				return nil
			}
			removed, err := l.purge()
			if err != nil {
				return fmt.Errorf("remove the cluster: %w", err)
			}
			e.say("removed %s of %s from %s", bytesText(removed), count(int64(len(l.state.Brokers)), "broker"), l.dir)
			return nil
		},
	}
	localFlag(cmd, &dir)
	cmd.Flags().BoolVar(&purge, "purge", false, "delete the data and the broker logs")
	return cmd
}

// purge removes what belongs to the cluster, and the directory when that was all in it. It gives the bytes
// that were removed. local.json goes last, so that what is interrupted can be done again.
func (l *local) purge() (int64, error) {
	var size int64
	for i := range l.state.Brokers {
		b := &l.state.Brokers[i]
		for _, name := range []string{l.data(b), l.log(b)} {
			_ = filepath.WalkDir(name, func(_ string, d fs.DirEntry, err error) error { // only to be told
				if err != nil {
					return nil
				}
				if info, err := d.Info(); err == nil && info.Mode().IsRegular() {
					size += info.Size()
				}
				return nil
			})
			if err := os.RemoveAll(name); err != nil {
				return size, err
			}
		}
	}
	for _, name := range []string{localFile, localLock} {
		if err := os.Remove(filepath.Join(l.dir, name)); err != nil {
			return size, err
		}
	}
	_ = os.Remove(l.dir) // it may hold files of others
	return size, nil
}
