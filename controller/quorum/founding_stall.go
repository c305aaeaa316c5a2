package quorum

import (
	"context"
	"errors"
	"strings"
	"time"
)

const (
	// firstStallWarning leaves time for brokers that start one after the other.
	firstStallWarning = 20 * time.Second
	stallWarningEvery = time.Minute
)

// foundingStall holds what Founding.Run needs to warn that it makes no progress.
type foundingStall struct {
	warnAt time.Duration // monotonic
	// failures are those of the last round. A seed that has responded has a zero entry.
	failures []seedFailure
}

type seedFailure struct {
	addr string
	err  error
}

func (s seedFailure) String() string {
	if errors.Is(s.err, context.Canceled) { // This is how the timeout of Founding.call ends a request.
		return s.addr + ": no response in time"
	}
	return s.addr + ": " + strings.TrimPrefix(s.err.Error(), s.addr+": ")
}

// warnIfStalled logs why this broker still has no cluster, with the error of each seed, if a warning is due.
func (f *Founding) warnIfStalled() {
	now := f.o.Clock.Steady()
	if now < f.stall.warnAt {
		return
	}
	f.stall.warnAt = now + stallWarningEvery

	var failures []string
	remedy := "start every seed, and check that its address resolves and leads to its peer listener, not to a client listener"
	for _, failure := range f.stall.failures {
		if failure.err == nil {
			continue
		}
		failures = append(failures, failure.String())
		if strings.EqualFold(failure.addr, f.o.Peer) {
			remedy = "this broker does not reach its own peer listener at " + f.o.Peer +
				": check that address against listeners, controller.listener.names and sluice.peer.listener"
		}
	}

	attrs := []any{"reason", f.said}
	if len(failures) > 0 {
		attrs = append(attrs, "error", strings.Join(failures, "; "))
	}
	if len(failures) > 0 && f.said != waitForQuorum { // That reason has its own remedy.
		attrs = append(attrs, "remedy", remedy)
	}
	f.o.Logger.Warn("failed to form or join a cluster, so this broker serves no clients; retrying", attrs...)
}
