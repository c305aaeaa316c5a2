package quorum

import (
	"context"
	"errors"
	"slices"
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
	// failures are those of the last round.
	failures []seedFailure
}

type seedFailure struct {
	addr string
	err  error
}

// record keeps the failures of a round. A name that has responded elsewhere is listed with the address that has not.
func (s *foundingStall) record(round [][]sighting) {
	s.failures = nil
	for _, all := range round {
		responded := slices.ContainsFunc(all, func(s sighting) bool { return s.card != nil })
		for _, one := range all {
			switch {
			case one.err == nil:
			case !responded:
				s.failures = append(s.failures, seedFailure{addr: one.seed, err: one.err})
			case slices.ContainsFunc(all, func(s sighting) bool { return s.card != nil && s.sameKind(one.seedAddress) }):
				s.failures = append(s.failures, seedFailure{addr: one.seedAddress.String(), err: one.err})
			}
		}
	}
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
	switch {
	case f.o.Remedy != "":
		attrs = append(attrs, "remedy", f.o.Remedy)
	case f.said == waitForQuorum:
		attrs = append(attrs, "remedy", quorumRemedy)
	case len(failures) > 0:
		attrs = append(attrs, "remedy", remedy)
	}
	f.o.Logger.Warn("failed to form or join a cluster, so this broker serves no clients; retrying", attrs...)
}
