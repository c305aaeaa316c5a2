package host

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// Codec is the wire format of a request or a response.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// JSON encodes with encoding/json. A reader ignores unknown fields.
func JSON[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) { return json.Marshal(v) },
		Decode: func(body []byte) (v T, err error) {
			err = json.Unmarshal(body, &v)
			return v, err
		},
	}
}

// Binary encodes a type of fixed size in big-endian order. The body of struct{} is empty.
func Binary[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) { return binary.Append(nil, binary.BigEndian, v) },
		Decode: func(body []byte) (v T, err error) {
			if size, err := binary.Decode(body, binary.BigEndian, &v); err != nil || size != len(body) {
				return v, kafkaproto.Corruptf("malformed %T (%d bytes)", v, len(body))
			}
			return v, nil
		},
	}
}

// Method declares a peer method with requests Q and responses R. Its ID also needs a row in package feature.
type Method[Q, R any] struct {
	ID       uint16
	Request  Codec[Q]
	Response Codec[R]
	// Timeout bounds both the call and its handler. It is required. A call takes one round trip, or two through a relay,
	// and the first stream to a broker four. A second therefore covers the 150 ms that are tested.
	Timeout time.Duration
	// StreamLimit, if set, makes the response a stream of at most so many bytes. A call is limited to transport.MaxCall.
	StreamLimit int64
}

// Handle serves the method until the owner of p is closed. The context of handle ends then too.
func (m Method[Q, R]) Handle(p *Peers, handle func(ctx context.Context, from kafkaproto.NodeID, q Q) (R, error)) {
	p.HandleCall(m.ID, func(ctx context.Context, from kafkaproto.NodeID, body []byte) ([]byte, error) {
		q, err := m.Request.Decode(body)
		if err != nil {
			return nil, err
		}
		ctx, cancel := task.WithTimeout(ctx, p.net.Clock, m.Timeout)
		defer cancel()
		r, err := handle(ctx, from, q)
		if err != nil {
			return nil, err
		}
		return m.Response.Encode(r)
	})
	if m.StreamLimit > 0 {
		p.HandleStream(m.ID, func(ctx context.Context, from kafkaproto.NodeID, body []byte) (io.ReadCloser, error) {
			out, err := p.ServeCall(ctx, from, m.ID, body)
			if err != nil {
				return nil, err
			}
			return io.NopCloser(bytes.NewReader(out)), nil
		})
	}
}

// Call sends a request to a broker, which may be this one. It gives up once that broker is down.
func (m Method[Q, R]) Call(ctx context.Context, p *Peers, to kafkaproto.NodeID, q Q) (none R, _ error) {
	body, err := m.Request.Encode(q)
	if err != nil {
		return none, err
	}
	ctx, cancel := task.WithTimeout(ctx, p.net.Clock, m.Timeout)
	defer cancel()
	switch remote := to != p.Self(); {
	case remote && p.net.Ask != nil:
		body, err = task.Await(ctx, func(done func([]byte, error)) { p.net.Ask(to, m.ID, body, done) })
	case remote && m.StreamLimit > 0:
		body, err = m.stream(ctx, p, to, body)
	default:
		body, err = p.Call(ctx, to, m.ID, body)
	}
	if err != nil {
		return none, err
	}
	return m.Response.Decode(body)
}

func (m Method[Q, R]) stream(ctx context.Context, p *Peers, to kafkaproto.NodeID, body []byte) ([]byte, error) {
	ctx, stop := p.whileAlive(ctx, to)
	defer stop()
	stream, err := p.OpenStream(ctx, to, m.ID, body)
	if err != nil {
		return nil, err
	}
	body, err = io.ReadAll(io.LimitReader(stream, m.StreamLimit+1))
	if int64(len(body)) > m.StreamLimit {
		err = kafkaproto.Corruptf("the response of broker %d has more than %d bytes", to, m.StreamLimit)
	}
	return body, errors.Join(err, stream.Close())
}

// Result is the response of one broker.
type Result[R any] struct {
	Node  kafkaproto.NodeID
	Value R
	Err   error
}

// CallAll sends a request to several brokers in parallel. The results have the order of nodes.
func (m Method[Q, R]) CallAll(ctx context.Context, p *Peers, nodes []kafkaproto.NodeID, q Q) []Result[R] {
	results := make([]Result[R], len(nodes))
	task.Parallel(ctx, len(nodes), func(i int) {
		value, err := m.Call(ctx, p, nodes[i], q)
		results[i] = Result[R]{nodes[i], value, err}
	})
	return results
}
