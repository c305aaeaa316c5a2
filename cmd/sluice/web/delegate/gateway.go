package delegate

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// Caller is the identity that a client acts as.
type Caller struct {
	Principal acl.Principal
	Addr      netip.Addr
	Expires   time.Time // of the credentials; zero means never
	// UserAgent and Cleartext are as in audit.Actor. They are not forwarded to other brokers.
	UserAgent string
	Cleartext bool
	// Internal is true for the broker's own work, which the client history omits.
	Internal bool
	// Memory, if set, is charged for the responses that the client reads.
	Memory *memory.Hold
}

// Gateway connects callers to the brokers. Its fields must not change after the first use.
type Gateway struct {
	Broker *api.Broker
	Server *server.Server
	// Address is the host:port that a single-node broker reports.
	Address string

	lanes     sync.Map // of lane to chan struct{}
	producers idleProducers
}

// Connect returns a client that the caller must close. It is cheap enough to be called for each HTTP request.
func (g *Gateway) Connect(caller Caller) (*ops.Client, error) {
	image := g.Broker.Controller.Image()
	caller.Principal = image.Effective(caller.Principal)
	if len(image.Nodes()) > 1 {
		if err := image.FeatureLevel().Require(feature.Level5, "Administration over HTTP"); err != nil {
			return nil, ops.Codef(ops.Unavailable, kerr.UnsupportedVersion, "%s", *kafkaproto.Message(err))
		}
	}
	id := uses.HTTPClientID
	if caller.Internal {
		id = uses.InternalClientID
	}
	client, err := ops.Open(kgo.SeedBrokers(hostPort(g.endpoints()[g.Broker.NodeID])), kgo.ClientID(id),
		kgo.DisableClientMetrics(), kgo.DisableFetchSessions(), kgo.MetadataMinAge(250*time.Millisecond),
		kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) { return g.dial(caller, address) }))
	if err != nil {
		return nil, err
	}

	client.ReleaseProducer = func(id int64, epoch int16) {
		g.producers.put(caller.Principal.String(), coord.Producer{ID: kafkaproto.ProducerID(id), Epoch: kafkaproto.ProducerEpoch(epoch)})
	}
	return client, nil
}

func (g *Gateway) dial(caller Caller, address string) (net.Conn, error) {
	if !caller.Expires.IsZero() && !time.Now().Before(caller.Expires) {
		return nil, kafkaproto.Faultf(kerr.SaslAuthenticationFailed, "the credentials have expired")
	}
	for node, e := range g.endpoints() {
		switch {
		case hostPort(e) != address:
		case node == g.Broker.NodeID:
			return newClientConn(g.open(caller), caller.Memory), nil
		case g.Broker.Peers.Up(node):
			return g.dialPeer(caller, node), nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "peer", Err: fmt.Errorf("the broker at %s is down", address)}
}

func hostPort(e meta.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// endpoints names each broker. The names only select a broker and are never dialed. A broker keeps its first advertised
// address, which users recognize, unless another broker has the same.
func (g *Gateway) endpoints() map[kafkaproto.NodeID]meta.Endpoint {
	if g.Broker.Peers == nil {
		host, port, _ := net.SplitHostPort(g.Address)
		if net.ParseIP(host).IsUnspecified() { // no client can connect to [::]
			host = ""
		}
		number, _ := strconv.ParseInt(port, 10, 32)
		return map[kafkaproto.NodeID]meta.Endpoint{g.Broker.NodeID: {Host: cmp.Or(host, "localhost"), Port: int32(number)}}
	}
	all, taken := make(map[kafkaproto.NodeID]meta.Endpoint), make(map[string]bool)
	for _, n := range g.Broker.Controller.Image().Nodes() {
		e := meta.Endpoint{Host: fmt.Sprintf("broker-%d.invalid", n.ID)}
		if len(n.Endpoints) > 0 && n.Endpoints[0].Host != "" && !taken[hostPort(n.Endpoints[0])] {
			e = n.Endpoints[0]
		}
		all[n.ID], taken[hostPort(e)] = e, true
	}
	return all
}

// open returns the client's end of a new connection to this broker.
func (g *Gateway) open(caller Caller) net.Conn {
	near, far := net.Pipe()
	g.Server.Adopt(&serverConn{far, g, caller})
	return near
}

// serverConn is the broker's end of a connection. Package api recognizes it by its methods.
type serverConn struct {
	net.Conn
	gateway *Gateway
	caller  Caller
}

func (c *serverConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.caller.Addr, 0))
}

func (c *serverConn) Identity() authn.Identity {
	return authn.Identity{Principal: c.caller.Principal, Expires: c.caller.Expires}
}

func (c *serverConn) Client() uses.Client {
	return clienthistory.HTTPClient(audit.Actor{Addr: c.caller.Addr, UserAgent: c.caller.UserAgent, Cleartext: c.caller.Cleartext})
}

func (c *serverConn) IdleProducer() (coord.Producer, bool) {
	return c.gateway.producers.take(c.caller.Principal.String())
}

func (c *serverConn) Endpoint(node kafkaproto.NodeID) meta.Endpoint {
	return c.gateway.endpoints()[node]
}
