package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/node/internal/portshare"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// sharedPortFile is an empty file in the data directory of a broker that accepts peers on its inter-broker listener. A
// member without it keeps its own peer port: if several voters moved at once, they could not find each other.
const sharedPortFile = "peers-on-client-port"

// sharedPort is the port of the peer listener if a Kafka listener uses it too.
type sharedPort struct {
	listener config.Listener // zero if the port is not shared
	isClient bool
	port     *portshare.Port // set when the transport binds
}

// chooseSharedPort selects the Kafka listener that shares its port with the peers.
func (n *Node) chooseSharedPort(fsys vfs.FS, member bool) (sharedPort, error) {
	if l, ok := n.o.Static.ControllerListener(); ok {
		return sharedPort{listener: l}, nil
	}
	l, ok := n.o.Static.InterBrokerListener()
	if !ok {
		return sharedPort{}, nil
	}
	file := path.Join(n.o.Dir, sharedPortFile)
	_, err := vfs.ReadFile(fsys, file, 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		if p, invalid := n.o.Static.Peer(); member || invalid != nil || !mayShare(n.o.Static, p, l) { // listenForPeers reports the error
			return sharedPort{}, nil
		}
		err = vfs.WriteFileAtomic(fsys, file, nil)
	}
	return sharedPort{listener: l, isClient: true}, err
}

// mayShare reports whether a new broker can accept peers on a client listener. It cannot if a setting names its peer port.
// Peers that do not authenticate use loopback, and must not open a way around the listener's own security.
func mayShare(s *config.Static, p config.Peer, l config.Listener) bool {
	id, ok := s.NodeOf()
	if p.Advertised != "" || ok && slices.ContainsFunc(p.Seeds, func(seed string) bool { return strings.HasPrefix(seed, fmt.Sprint(id, "@")) }) {
		return false
	}
	return authenticatesPeers(p) ||
		l.Protocol == server.Plaintext && (l.Host == "" || net.ParseIP(l.Host).IsUnspecified() || config.Local(l.Addr()))
}

func authenticatesPeers(p config.Peer) bool {
	return p.SecretFile != "" || p.TLS != nil || p.SASL != nil
}

// sharePort configures the transport for the shared port, if there is one.
func (c *cluster) sharePort(o *transport.Options) {
	s := &c.shared
	if s.listener.Name == "" {
		return
	}
	if s.isClient {
		o.Listen = s.listener.Addr()
	}
	o.Sharing = transport.Sharing{ClientPort: s.isClient, Split: func(socket net.Listener) net.Listener {
		s.port = portshare.New(socket, portshare.Options{ClientPort: s.isClient, Backlog: fileLimit(vfs.FileLimit()).backlog()})
		return s.port.Peers()
	}}
}

// sharedAddress returns the address at which peers reach the inter-broker listener: the one that clients are given, or
// loopback if peers do not authenticate.
func (n *Node) sharedAddress(c *cluster, p config.Peer) string {
	host, port, _ := net.SplitHostPort(c.tcp.Addr().String()) // A bound address is valid.
	if !authenticatesPeers(p) {
		if net.ParseIP(host).IsUnspecified() {
			host = "127.0.0.1"
		}
		return net.JoinHostPort(host, port)
	}
	for _, e := range n.endpoints() {
		if e.Listener == c.shared.listener.Name {
			if e.Port != 0 {
				port = strconv.Itoa(int(e.Port))
			}
			return net.JoinHostPort(e.Host, port)
		}
	}
	return c.peer
}

// addListener opens a Kafka listener, on the shared port if it is the one that has it.
func (c *clientListeners) addListener(l server.Listener, maxOpen, perSecond int) error {
	if c.shared.port != nil && c.shared.listener.Name == l.Name && c.shared.listener.Addr() == l.Addr {
		return c.server.AddBoundListener(l, c.shared.port.Clients(), maxOpen, perSecond)
	}
	return c.server.AddListener(l, maxOpen, perSecond)
}

// openControllers serves admin clients on the controller listeners. A failure does not stop the node, whose peers do not need them.
func (c *clientListeners) openControllers() {
	static := c.config.Static()
	if l, ok := static.ControllerListener(); ok {
		c.openController(l)
	}

	further, err := static.FurtherControllerListeners()
	if err != nil {
		c.log.Warn("a controller listener stays closed", "error", err)
	}
	for _, l := range further {
		c.openController(l)
	}
}

func (c *clientListeners) openController(l config.Listener) {
	static := c.config.Static()
	listener := server.Listener{Name: l.Name, Protocol: l.Protocol, Addr: l.Addr()}
	err := c.authn.ControllerErr(l.Name)
	if err == nil && l.UsesTLS() {
		listener.TLS, err = c.keys.openClient(l.Name)
	}
	if err == nil {
		layers := c.config.Layers()
		err = c.addListener(listener, layers.ListenerLimit(l.Name, "max.connections"), layers.ListenerLimit(l.Name, acceptRateKey))
	}
	if c.authn.ControllerErr(l.Name) == nil { // That error lasts as long as the settings.
		c.retry.reportController(l, err)
	}
	if err != nil {
		c.keys.remove(l.Name)
		level := slog.LevelInfo
		if first, _ := static.ControllerListener(); l != first || static.IsDedicatedController() {
			level = slog.LevelWarn
		}
		c.log.Log(context.Background(), level, fmt.Sprintf("listener %s does not serve --bootstrap-controller; use --bootstrap-server", l.Name),
			"error", err)
	}
}
