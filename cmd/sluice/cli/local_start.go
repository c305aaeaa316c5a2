package cli

import (
	"errors"

	"github.com/spf13/cobra"
)

func (e *env) localStartCommand() *cobra.Command {
	var dir, form string
	cmd := &cobra.Command{
		Use:   "start N...",
		Short: "Start stopped local brokers",
		Long: `Waits until the brokers are ready, for at most --timeout (30 s by default). To start all stopped brokers, use
"sluice local up".`,
		Example: `  sluice local start 2
  sluice local start 2 3
  sluice local start 1 --data ./demo`,
		Args:              e.minArgs(1, "a broker id"),
		ValidArgsFunction: e.completeLocal(&dir, false),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if !cmd.Flags().Changed("timeout") {
				e.timeout = localBound
			}
			l, err := e.openLocal(dir)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, l.close()) }()
			brokers, err := l.numbers(args)
			if err != nil {
				return err
			}
			var down []*localBroker
			for _, b := range brokers {
				if b.Process.alive() {
					e.say("broker %d is already running", b.Broker)
					continue
				}
				down = append(down, b)
			}
			if err := e.bringUp(l, down, brokers); err != nil {
				return err
			}
			for _, b := range down {
				e.say("started broker %d (process %d) at %s", b.Broker, b.Process.PID, b.address())
			}
			return show(e, form, e.localListing(), []localPage{l.page()})
		},
	}
	localFlag(cmd, &dir)
	outputFlag(cmd, &form, "")
	return cmd
}
