package delegate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/transport"
)

// Method is the peer stream that carries one Kafka request, encoded by encodeRequest, and returns the response frame.
const Method uint16 = 0x550

// laneWidth bounds the concurrent streams of a lane. The two lanes leave half of a peer's streams for snapshots.
// Further requests queue, so distance delays them and fails none before its own timeout.
const laneWidth = 16

// lane separates Fetch requests, which may wait for records, from other requests to a broker.
type lane struct {
	node  kafkaproto.NodeID
	fetch bool
}

func (g *Gateway) dialPeer(caller Caller, node kafkaproto.NodeID) net.Conn {
	near, far := net.Pipe()
	c := newClientConn(near, caller.Memory)
	c.serving.Go(func() {
		var err error
		for err == nil {
			err = g.forward(c.ctx, caller, node, far)
		}
		c.cancel(err)
		_ = far.Close() // Closing a pipe cannot fail.
	})
	c.serving.Go(func() { g.watch(c, node) })
	return c
}

const watchInterval = 100 * time.Millisecond

// watch ends a connection when its broker stops sending heartbeats, so that a hanging broker leaves time for a retry.
func (g *Gateway) watch(c *clientConn, node kafkaproto.NodeID) {
	for g.Broker.Peers.Up(node) {
		if task.Sleep(c.ctx, clock.System, watchInterval) != nil {
			return
		}
	}
	c.cancel(fmt.Errorf("broker %d is down", node))
}

// forward passes one request of a client to a broker, and the response back.
func (g *Gateway) forward(ctx context.Context, caller Caller, node kafkaproto.NodeID, client io.ReadWriter) error {
	var size uint32
	if err := binary.Read(client, binary.BigEndian, &size); err != nil {
		return err
	}
	if size > maxRequestBytes {
		return errTooLarge
	}
	request := make([]byte, size)
	if _, err := io.ReadFull(client, request); err != nil {
		return err
	}
	body := encodeRequest(caller, request)
	if len(body) > transport.MaxCall {
		return errTooLarge
	}
	stored, _ := g.lanes.LoadOrStore(lane{node, bytes.HasPrefix(request, []byte{0, byte(kmsg.Fetch)})}, make(chan struct{}, laneWidth))
	slots := stored.(chan struct{})
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	response, err := g.Broker.Peers.OpenStream(ctx, node, Method, body)
	if err != nil {
		return err
	}
	_, err = io.Copy(client, response)
	return cmp.Or(err, response.Close())
}

// Serve handles Method.
func (g *Gateway) Serve(ctx context.Context, body []byte) (io.ReadCloser, error) {
	caller, request, err := decodeRequest(body)
	if err != nil {
		return nil, err
	}
	r := &response{conn: g.open(caller)}
	r.stop = context.AfterFunc(ctx, func() { _ = r.conn.Close() })
	size := binary.BigEndian.AppendUint32(nil, uint32(len(request)))
	if _, err = r.conn.Write(slices.Concat(size, request)); err == nil {
		_, err = io.ReadFull(r.conn, size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("the broker closed the connection: %w", err), r.Close())
	}
	r.frame = io.LimitedReader{R: io.MultiReader(bytes.NewReader(size), r.conn), N: int64(len(size)) + int64(binary.BigEndian.Uint32(size))}
	return r, nil
}

// response streams one frame from a connection.
type response struct {
	frame io.LimitedReader
	conn  net.Conn
	stop  func() bool
}

func (r *response) Read(b []byte) (int, error) {
	n, err := r.frame.Read(b)
	if errors.Is(err, io.EOF) && r.frame.N > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (r *response) Close() error {
	r.stop()
	return r.conn.Close()
}
