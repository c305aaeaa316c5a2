package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// checkOwnSeed warns if the seed that stands for this node does not lead to its peer listener. It is not an error,
// because a port may be forwarded, and a member of a cluster no longer depends on its seeds.
func (s *Static) checkOwnSeed(p Peer) []Warning {
	_, sharesPort := s.InterBrokerListener()
	if sharesPort || p.Listener.Port == 0 {
		return nil
	}

	set, _ := s.listeners() // crossCheck reports the error.
	clients := slices.Concat(set.client, set.advertised)
	id, hasID := s.NodeOf()
	for _, seed := range p.Seeds {
		addr, isOwn := strings.CutPrefix(seed, fmt.Sprint(id, "@"))
		isOwn = isOwn && hasID
		host, port, err := net.SplitHostPort(addr)
		if err != nil || port == strconv.Itoa(int(p.Listener.Port)) {
			continue
		}

		at := slices.IndexFunc(clients, func(l Listener) bool {
			return strconv.Itoa(int(l.Port)) == port && (isOwn || l.servesHost(host))
		})
		switch {
		case at >= 0:
			return []Warning{{Key: "controller.listener.names", Text: fmt.Sprintf("the voter or seed %s is this node's client listener %s, "+
				"but the node listens for peers on port %d, so no cluster can form: add %[2]s to controller.listener.names if it is "+
				"meant for peers, or list the peer ports", seed, clients[at].Name, p.Listener.Port)}}
		case isOwn && p.From == "" && addr != p.Advertised:
			return []Warning{{Key: "controller.listener.names", Text: fmt.Sprintf("the voter %s is this node, but the node listens for "+
				"peers on port %d, so no cluster can form: add a listener for port %s to listeners, and its name to "+
				"controller.listener.names", seed, p.Listener.Port, port)}}
		}
	}
	return nil
}

// servesHost reports whether a connection to host is known to reach the listener's interface.
func (l Listener) servesHost(host string) bool {
	everywhere := l.Host == "" || net.ParseIP(l.Host).IsUnspecified()
	return strings.EqualFold(l.Host, host) || (everywhere && Local(net.JoinHostPort(host, "0")))
}
