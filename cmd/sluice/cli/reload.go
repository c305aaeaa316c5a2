package cli

import (
	"os"
	"os/signal"
	"syscall"
)

// reloadSignals makes SIGHUP request a reload instead of stopping the process.
func reloadSignals() chan os.Signal {
	signal.Ignore(syscall.SIGHUP) // This ends Main's subscription without restoring the default action, which is to exit.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	return signals
}
