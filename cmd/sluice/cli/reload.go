package cli

import (
	"os"
	"os/signal"
	"syscall"
)

// reloads delivers SIGHUP as a request to reload. Until subscribe is called, that signal stops the broker.
type reloads struct {
	requests <-chan os.Signal
	signals  chan os.Signal // nil unless subscribed
}

// hangups subscribes for a service, which has no terminal that could hang up.
func (e *env) hangups(b broker) *reloads {
	r := &reloads{requests: e.surroundings.Hangups}
	if r.requests == nil && !b.temporary && (b.underSystemd || !hasControllingTerminal()) {
		r.subscribe()
	}
	return r
}

func (r *reloads) subscribe() {
	if r.signals != nil {
		return
	}

	signal.Ignore(syscall.SIGHUP) // This ends Main's subscription without restoring the default action, which is to exit.
	r.signals = make(chan os.Signal, 1)
	r.requests = r.signals
	signal.Notify(r.signals, syscall.SIGHUP)
}

func (r *reloads) close() {
	if r.signals != nil {
		signal.Stop(r.signals)
	}
}

func hasControllingTerminal() bool {
	tty, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}

	_ = tty.Close()
	return true
}
