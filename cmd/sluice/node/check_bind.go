package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// checkClientPorts fails if a client port is taken. A new broker calls it before it joins, because the cluster would
// otherwise keep a member that cannot start.
func (n *Node) checkClientPorts() error {
	for _, l := range n.config.Broker().Listeners {
		if l.Port == 0 || l.Name == n.cluster.shared.listener.Name {
			continue
		}

		// An address that is missing now may exist by the time that the listener opens.
		if err := tryBind(n.o.Machine.Network, l.Addr()); errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("%w: %w", host.ErrPortConflict, portConflictError{fmt.Errorf("the address %s of listener %s is already "+
				"in use; stop the process using it, or choose another port. Unless sluice.peer.listener is set, a broker without "+
				"a controller listener also takes its client port plus one, for its peers", l.Addr(), l.Name)})
		}
	}
	return nil
}

var errBound = errors.New("the address can be bound")

// tryBind binds an address and releases it. It does not listen, so no health check can take the port for an open one.
func tryBind(n network.Network, addr string) error {
	bindOnly := func(family, resolved string, socket syscall.RawConn) error {
		var result error
		err := socket.Control(func(fd uintptr) {
			result = cmp.Or(syscall.Bind(int(fd), socketAddress(family, resolved)), errBound)
		})
		return cmp.Or(err, result)
	}

	l, err := network.Listen(n, net.ListenConfig{Control: bindOnly}, addr)
	switch {
	case err == nil: // The network has no sockets.
		return l.Close()
	case errors.Is(err, errBound):
		return nil
	}
	return err
}

// socketAddress converts the arguments of a Control function, which are valid.
func socketAddress(family, addr string) syscall.Sockaddr {
	text, number, _ := net.SplitHostPort(addr)
	port, _ := strconv.Atoi(number)
	ip := net.ParseIP(text)
	if ip.IsUnspecified() {
		ip = nil
	}

	if family == "tcp4" {
		v4 := &syscall.SockaddrInet4{Port: port}
		copy(v4.Addr[:], ip.To4())
		return v4
	}
	v6 := &syscall.SockaddrInet6{Port: port}
	copy(v6.Addr[:], ip)
	return v6
}
