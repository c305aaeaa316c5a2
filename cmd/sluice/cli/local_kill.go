package cli

import (
	"errors"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

func (e *env) localKillCommand() *cobra.Command {
	return e.endCommand(&cobra.Command{
		Use:   "kill N...",
		Short: "Kill local brokers with SIGKILL to simulate a crash",
		Example: `  sluice local kill 2
  sluice local kill 2 3                           # two of three: quorum is lost and writes fail
  sluice local kill 1 --data ./demo`,
	}, "killed", syscall.SIGKILL, killBound)
}

func (e *env) localStopCommand() *cobra.Command {
	return e.endCommand(&cobra.Command{
		Use:   "stop N...",
		Short: "Stop local brokers gracefully",
		Example: `  sluice local stop 2
  sluice local stop 2 && sluice local start 2 && sluice cluster wait --healthy
  sluice local stop 1 --data ./demo`,
	}, "stopped", syscall.SIGTERM, stopBound+killBound)
}

// endCommand ends brokers by a signal.
func (e *env) endCommand(cmd *cobra.Command, done string, s syscall.Signal, bound time.Duration) *cobra.Command {
	var dir, form string
	cmd.Args = e.minArgs(1, "a broker id")
	cmd.ValidArgsFunction = e.completeLocal(&dir, true)
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		l, err := e.openLocal(dir)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, l.close()) }()
		brokers, err := l.numbers(args)
		if err != nil {
			return err
		}
		for _, b := range brokers {
			if !b.Process.alive() {
				e.say("broker %d is already down", b.Broker)
				continue
			}
			pid := b.Process.PID
			if err := l.end([]*localBroker{b}, s, bound); err != nil {
				return err
			}
			e.say("%s broker %d (process %d)", done, b.Broker, pid)
		}
		return show(e, form, e.localListing(), []localPage{l.page()})
	}
	localFlag(cmd, &dir)
	outputFlag(cmd, &form, "")
	return cmd
}
