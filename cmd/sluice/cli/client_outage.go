package cli

import (
	"errors"
	"io"
	"syscall"
)

// reportOutages says at once which broker a long-running command waits for. The client retries in silence for up to a minute.
func (d *dialer) reportOutages(say func(format string, args ...any)) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.mu.addr = "" // An earlier step may have met the same outage.
	d.mu.hangsUp = make(map[string]bool)
	d.lost = func(addr string, err error) { say("%s is unreachable (%s); retrying", addr, why(err)) }
}

// errHangsUp is how a proxy or a load balancer shows that its brokers are down.
var errHangsUp = errors.New("it closes new connections, as a proxy does while its brokers are down")

// noteFirstRead reports an address that starts to close connections without a response.
func (d *dialer) noteFirstRead(addr string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	switch {
	case err == nil:
		delete(d.mu.hangsUp, addr)
	case hungUp && d.mu.hangsUp != nil && !d.mu.hangsUp[addr]:
		d.mu.hangsUp[addr] = true
		d.lost(addr, errHangsUp)
	}
}
