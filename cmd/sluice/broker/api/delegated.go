package api

import (
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// delegatedConn is an in-process connection that acts for a caller whom an HTTP listener has authenticated.
type delegatedConn interface {
	Identity() authn.Identity
	// Client describes the caller for the client history.
	Client() uses.Client
	// Endpoint returns the address by which the connection's client reaches a broker.
	Endpoint(kafkaproto.NodeID) meta.Endpoint
	// IdleProducer returns a producer id that the caller has used before, with an unused epoch.
	IdleProducer() (p coord.Producer, found bool)
}

// ownAddress returns the address of this broker for the client of a connection.
func (b *Broker) ownAddress(c *server.Conn) (host string, port int32) {
	if d, ok := c.NetConn().(delegatedConn); ok {
		e := d.Endpoint(b.NodeID)
		return e.Host, e.Port
	}
	return b.Advertise(c)
}

// endpointFor selects the endpoint of another broker for the client of a connection.
func endpointFor(c *server.Conn, node kafkaproto.NodeID, registered []meta.Endpoint) (meta.Endpoint, bool) {
	if d, ok := c.NetConn().(delegatedConn); ok {
		return d.Endpoint(node), true
	}
	for _, e := range registered {
		if e.Listener == c.Listener().Name {
			return e, true
		}
	}
	return meta.Endpoint{}, false
}
