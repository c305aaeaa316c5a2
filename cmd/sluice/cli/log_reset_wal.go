package cli

import (
	"cmp"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/log/store"
)

func (e *env) logResetWALCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "reset-wal DIR",
		Short: "Give up the write-ahead log in sluice.wal.dir (may lose data)",
		Long: `DIR is the data directory of a stopped broker whose sluice.wal.dir is lost or does not match it.
After a clean stop, nothing is lost. Otherwise the next start treats the log as corrupt: replicated partitions are
rebuilt from other brokers, and other partitions may lack their newest records.
The command changes nothing in sluice.wal.dir, which the next start may ask you to empty.`,
		Example: `  sluice log reset-wal /var/lib/sluice
  sluice log reset-wal /var/lib/sluice --yes
  sluice log reset-wal /var/lib/sluice --yes && sluice recover /var/lib/sluice --restored`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return e.logResetWAL(filepath.Clean(args[0]), yes) },
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	return cmd
}

func (e *env) logResetWAL(dir string, yes bool) error {
	if err := present(dir); err != nil {
		return err
	}
	if err := datadir.CheckOwner(dir); err != nil {
		return err
	}
	d, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := checkStopped(dir); err != nil {
		return err
	}
	lock, err := claim(d.FS, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	err = (&store.Options{FS: datadir.FS(e.dataFS(d), dir), Dir: dir}).ResetWAL(func(lossy bool) error {
		effect := ": the broker stopped cleanly, so no record is lost"
		if lossy {
			effect = ": the broker did not stop cleanly, so acknowledged records may be lost"
		}
		_, err := e.confirm("give up the write-ahead log of", []string{dir + effect}, yes, false)
		return cmp.Or(err, d.Check())
	})
	return cmp.Or(d.Check(), err)
}
