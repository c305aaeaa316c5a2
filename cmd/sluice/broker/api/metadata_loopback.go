package api

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
)

// noteLoopback records that a client on another machine is given a loopback address. The client then connects to its own
// machine, where it finds no broker or another one, and no request of it would reveal that here.
func (r *Request) noteLoopback(nodes []brokerAddress) {
	client, _ := r.Conn.RemoteAddr().(*net.TCPAddr)
	local, _ := r.Conn.LocalAddr().(*net.TCPAddr)
	if client == nil || local == nil || client.IP.IsLoopback() || client.IP.Equal(local.IP) {
		return
	}
	if _, delegated := r.Conn.NetConn().(delegatedConn); delegated {
		return
	}

	i := slices.IndexFunc(nodes, func(n brokerAddress) bool { return config.Local(n.hostPort()) })
	if i < 0 {
		return
	}

	b, kind := r.broker, samples.SentToLocalhost
	reason := fmt.Sprintf("the client connects from another machine, but is sent to %s for broker %d, which is its own machine",
		nodes[i].hostPort(), nodes[i].id)
	remedy := "unless that port is forwarded there, set advertised.listeners to an address that the client can reach"
	if b.Node != nil && b.Node.IsContainerHost(client.IP) {
		kind = samples.HostSentToLocalhost
		reason = fmt.Sprintf("the client connects from the container's host, and is sent to %s for broker %d", nodes[i].hostPort(), nodes[i].id)
		remedy = "nothing if the broker is published under that port; otherwise set advertised.listeners to the address that the client uses"
	}
	b.decide(r.subject(kind, "advertised.listeners", acl.Resource{}), reason, remedy)
}

func (a brokerAddress) hostPort() string { return net.JoinHostPort(a.host, strconv.Itoa(int(a.port))) }
