package config

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
)

// IsDedicatedController reports whether process.roles is controller alone.
func (s *Static) IsDedicatedController() bool { return s.hasOnlyRole("controller") }

// IsBrokerOnly reports whether process.roles is broker alone.
func (s *Static) IsBrokerOnly() bool { return s.hasOnlyRole("broker") }

func (s *Static) hasOnlyRole(role string) bool {
	return slices.Equal(slices.Compact(splitList(s.Get("process.roles"))), []string{role})
}

// checkDedicatedController applies Kafka's rules for process.roles=controller.
func (s *Static) checkDedicatedController(client []Listener) (errs []error) {
	for _, l := range client {
		errs = append(errs, fmt.Errorf("process.roles=controller: listener %s is not in controller.listener.names; "+
			"a dedicated controller has no client listeners", l.Name))
	}
	if _, ok := s.ControllerListener(); !ok && len(client) == 0 {
		errs = append(errs, errors.New("process.roles=controller: listeners must include the first of controller.listener.names, "+
			"and sluice.peer.listener must not be set"))
	}
	if len(s.seeds()) == 0 {
		errs = append(errs, errors.New("process.roles=controller: set controller.quorum.voters or controller.quorum.bootstrap.servers"))
	}
	return errs
}

// ControllerListener returns the listener on which this node serves --bootstrap-controller: the first of
// controller.listener.names, if it is in listeners and peers use it too.
func (s *Static) ControllerListener() (Listener, bool) {
	var p Peer
	if err := s.peerListener(&p); err != nil || p.From != "listeners" || s.IsBrokerOnly() {
		return Listener{}, false
	}
	var err error
	p.Listener.Protocol, err = s.controllerProtocol(p.Listener.Name)
	return p.Listener, err == nil
}

// InterBrokerListener returns the client listener on which a node with process.roles=broker can accept peers, as a Kafka
// broker does. It returns false if the configuration gives peers a port of their own.
func (s *Static) InterBrokerListener() (Listener, bool) {
	var p Peer
	set, _ := s.listeners()
	if err := s.peerListener(&p); err != nil || p.From != "" || !s.IsBrokerOnly() || s.Get("sluice.seeds") != "" || len(set.client) == 0 {
		return Listener{}, false
	}
	_, name := s.interBroker()
	if name == "" {
		name = "PLAINTEXT"
	}
	return set.client[max(slices.IndexFunc(set.client, func(l Listener) bool { return l.Name == name }), 0)], true
}

// SoleSeed returns the only entry of controller.quorum.bootstrap.servers, unless the configuration shows that the entry
// is this node or that it is a seed. ownPort reports whether this node has a listener with the entry's port.
func (s *Static) SoleSeed() (addr string, ownPort bool) {
	addr = s.Get("controller.quorum.bootstrap.servers")
	host, port, err := net.SplitHostPort(addr)
	var p Peer
	if err != nil || len(s.seeds()) > 0 || s.Get("controller.quorum.voters") != "" || s.peerListener(&p) != nil {
		return "", false
	}
	ownHost := Local(addr)
	own := []Listener{p.Listener}
	for _, item := range slices.Concat(splitList(s.Get("listeners")), splitList(s.Get("advertised.listeners"))) {
		if l, err := parseListener("listeners", item); err == nil {
			own = append(own, l)
		}
	}
	for _, l := range own {
		ownHost, ownPort = ownHost || l.Host == host, ownPort || strconv.Itoa(int(l.Port)) == port
	}
	// Nodes on one machine may share a port on different loopback addresses.
	bound, named := net.ParseIP(p.Listener.Host), net.ParseIP(host)
	if bound.IsLoopback() && named.IsLoopback() && !bound.Equal(named) && p.From != "" {
		return addr, false
	}
	if ownHost && ownPort || addr == s.Get("sluice.peer.advertised") {
		return "", false
	}
	return addr, ownPort
}
