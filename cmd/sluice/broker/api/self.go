package api

import (
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
)

// serveSelf responds to a DescribeCluster request that has the tag calls.Self, and reports whether it had.
func (b *Broker) serveSelf(r *Request, request *kmsg.Tags) bool {
	if !calls.Self.Has(request) || b.Node == nil {
		return false
	}

	self := calls.SelfReport{Node: int32(b.NodeID), Client: r.Conn.RemoteAddr().String(), Unready: b.Node.Unready()}
	if !b.controllerEndpoint.serves(r.Conn) {
		host, port := b.ownAddress(r.Conn)
		self.Advertised = net.JoinHostPort(host, strconv.Itoa(int(port)))
	}

	resp := kmsg.NewPtrDescribeClusterResponse()
	calls.Self.Put(&resp.UnknownTags, self)
	r.Respond(resp)
	return true
}
