package member

import (
	"context"
	"encoding/binary"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// methodRelay carries a call or a stream around a failed link. Both hops send the same request, and the response is
// that of the inner method.
//
//	request  i32 origin | i32 target | u16 inner method | inner request
const methodRelay uint16 = 0x610

const relayHeader = 4 + 4 + 2

// relayed is a decoded request of methodRelay.
type relayed struct {
	from, to kafkaproto.NodeID
	method   uint16
	body     []byte
}

func (r relayed) encode() []byte {
	b := make([]byte, 0, relayHeader+len(r.body))
	b = binary.BigEndian.AppendUint32(b, uint32(r.from))
	b = binary.BigEndian.AppendUint32(b, uint32(r.to))
	return append(binary.BigEndian.AppendUint16(b, r.method), r.body...)
}

// decodeRelayed accepts a request only from a member, and only on its first or second hop.
func decodeRelayed(self, sender kafkaproto.NodeID, b []byte) (relayed, error) {
	if len(b) < relayHeader {
		return relayed{}, kafkaproto.Faultf(kerr.InvalidRequest, "%d bytes are not a valid relay request", len(b))
	}
	r := relayed{
		from: kafkaproto.NodeID(binary.BigEndian.Uint32(b)), to: kafkaproto.NodeID(binary.BigEndian.Uint32(b[4:])),
		method: binary.BigEndian.Uint16(b[8:]), body: b[relayHeader:],
	}
	if sender < 0 || r.from < 0 || r.method == methodRelay || r.to != self && r.from != sender {
		return relayed{}, kafkaproto.Faultf(kerr.InvalidRequest, "node %d may not relay method %#x from %d to %d",
			sender, r.method, r.from, r.to)
	}
	return r, nil
}

// Relay returns the broker through which requests reach a live peer while the direct link is down.
func (m *Member) Relay(to kafkaproto.NodeID) (via kafkaproto.NodeID, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.machine.Relay(m.o.Clock.Now(), to)
}

// route rewrites a request so that it passes through a relay, if it needs one.
func (m *Member) route(to kafkaproto.NodeID, method uint16, body []byte) (kafkaproto.NodeID, uint16, []byte) {
	if via, ok := m.Relay(to); ok {
		return via, methodRelay, relayed{m.o.Self, to, method, body}.encode()
	}
	return to, method, body
}

// CallPeer is Transport.Call for any live peer, including one behind a failed link.
func (m *Member) CallPeer(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	to, method, body = m.route(to, method, body)
	return m.o.Transport.Call(ctx, to, method, body)
}

// OpenPeerStream is Transport.OpenStream for any live peer, including one behind a failed link.
func (m *Member) OpenPeerStream(ctx context.Context, to kafkaproto.NodeID, method uint16, body []byte) (io.ReadCloser, error) {
	to, method, body = m.route(to, method, body)
	return m.o.Transport.OpenStream(ctx, to, method, body)
}

// serveRelayed passes a request of methodRelay to serve if this broker is its target, and to forward otherwise.
func serveRelayed[T any](
	ctx context.Context, self, sender kafkaproto.NodeID, body []byte,
	serve, forward func(context.Context, kafkaproto.NodeID, uint16, []byte) (T, error),
) (T, error) {
	r, err := decodeRelayed(self, sender, body)
	switch {
	case err != nil:
		var none T
		return none, err
	case r.to == self:
		return serve(ctx, r.from, r.method, r.body)
	}
	return forward(ctx, r.to, methodRelay, body)
}
