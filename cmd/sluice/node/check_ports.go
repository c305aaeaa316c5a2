package node

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/config"
)

// boundAddress is an address that a start binds.
type boundAddress struct {
	setting, addr string
	// movable means that the listener takes another port if an earlier one has this.
	movable bool
	// advice says how to move a listener whose setting does not.
	advice string
}

// boundAddresses returns the addresses in the order in which a start binds them.
func boundAddresses(static *config.Static, cfg *config.Broker, clients []config.Listener, seeds []string) (all []boundAddress) {
	add := func(setting string, movable bool, addrs ...string) {
		for _, addr := range addrs {
			all = append(all, boundAddress{setting: setting, addr: strings.TrimPrefix(addr, "https://"), movable: movable})
		}
	}

	add("sluice.http.listeners", false, cfg.HTTPListeners...)
	add("sluice.http.monitoring.listeners", false, static.HTTP().MonitoringListeners...)
	if !static.IsDedicatedController() {
		add(config.RegistryListenersKey, static.Get(config.RegistryFallbackKey) == "true", static.HTTP().RegistryListeners...)
	}

	// With an inter-broker listener, the data directory decides whether peers have a port of their own.
	if _, mayShare := static.InterBrokerListener(); len(seeds) > 0 && !mayShare {
		var first config.Listener
		if len(cfg.Listeners) > 0 {
			first = cfg.Listeners[0]
		}
		add("the peer listener", false, peerListener(cfg.Peer, first, seeds, authenticatesPeers(cfg.Peer)).Addr())
		if cfg.Peer.From != "listeners" {
			all[len(all)-1].advice = "; sluice.peer.listener=HOST:PORT moves the peer listener, and sluice.seeds must name that port"
		}
	}

	for _, l := range clients {
		add("listener "+l.Name, false, l.Addr())
	}
	return all
}

// checkPorts rejects addresses that cannot be bound together.
func checkPorts(all []boundAddress) error {
	var errs []error
	for i, later := range all {
		for _, earlier := range all[:i] {
			if !later.movable && overlap(earlier.addr, later.addr) {
				errs = append(errs, fmt.Errorf("%s (%s) and %s (%s) use the same port: give one of them another%s%s",
					earlier.setting, earlier.addr, later.setting, later.addr, wildcardAdvice(earlier.addr, later.addr), earlier.advice+later.advice))
			}
		}
	}
	return errors.Join(errs...)
}

// wildcardAdvice explains why two addresses overlap although they differ.
func wildcardAdvice(a, b string) string {
	hostA, _ := splitBound(a)
	hostB, _ := splitBound(b)
	if a == b || (hostA != "" && hostB != "") {
		return ""
	}
	return ", or keep only one wildcard address, because 0.0.0.0, [::] and an empty host each accept both IPv4 and IPv6"
}

// explainBindError adds the cause to an error about an address in use, if the node itself may be using it.
func explainBindError(err error, settings *config.Resolver, clients []config.Listener) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}

	static, cfg := settings.Static(), settings.Broker()
	conflict := checkPorts(boundAddresses(static, cfg, clients, seedsOf(static, cfg)))
	if conflict == nil {
		return err
	}
	return fmt.Errorf("%w: %w", host.ErrPortConflict, portConflictError{conflict})
}

// portConflictError replaces a bind error, whose advice would blame another process.
type portConflictError struct{ error }

func (portConflictError) Unwrap() error { return syscall.EADDRINUSE }

// overlap compares two valid addresses. It resolves no name but localhost.
func overlap(a, b string) bool {
	hostA, portA := splitBound(a)
	hostB, portB := splitBound(b)
	sameInterface := hostA == hostB || hostA == "" || hostB == ""
	return portA != 0 && portA == portB && sameInterface
}

// splitBound returns an empty host for all interfaces. Go binds both 0.0.0.0 and :: for IPv4 and IPv6.
func splitBound(addr string) (host string, port int) {
	host, number, _ := net.SplitHostPort(addr)
	port, _ = strconv.Atoi(number)
	switch {
	case net.ParseIP(host).IsUnspecified():
		return "", port
	case strings.EqualFold(host, "localhost"):
		return "127.0.0.1", port
	}
	return strings.ToLower(host), port
}
