package transport

import (
	"context"
	"errors"
	"net"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Rehearse authenticates to a node as a process with the options o would, and closes the connection. It replaces none of
// this node's connections. It returns an error only if the handshake fails or the address's
// name is unknown; a node that is down or out of reach is no error.
func (t *TCP) Rehearse(ctx context.Context, o Options, node kafkaproto.NodeID, addr string) error {
	err := o.complete()
	if err != nil {
		return err
	}
	own, restarted := t.party(), &TCP{opt: o}
	restarted.mu.cluster, restarted.mu.node = own.cluster, own.node
	restarted.clearText.tighten(own.clearTextPolicy)
	for range 2 { // A node that stops also closes a connection without a response.
		var conn net.Conn
		if conn, _, err = restarted.connect(ctx, &target{addr: addr}, roleJoin, node); err == nil {
			_ = conn.Close()
			return nil
		}
		_, mismatch := errors.AsType[mismatchError](err)
		if name, ok := errors.AsType[*net.DNSError](err); !mismatch && !errors.Is(err, ErrUnguarded) && (!ok || !name.IsNotFound) {
			return nil
		}
	}
	return err
}
