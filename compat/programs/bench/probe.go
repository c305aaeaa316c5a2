package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// The probe of ruling 25: what a client may see of a failover depends on its timeouts, so that these are
// stated and the same for both systems.
const (
	probeTimeout = time.Second           // for a connection, and for an answer
	probeBackoff = 20 * time.Millisecond // after anything that failed
	probePause   = 5 * time.Millisecond  // between an acknowledgement and the next record
)

// probe writes one record after the other to one partition, acks=all, and notes when each was
// acknowledged. It goes to the leader that the brokers name, and asks them anew after each failure.
type probe struct {
	seeds     []string
	topic     string
	partition int32
	records   []byte

	asked int // how often the brokers were asked: each time another one comes first
	conn  *wire
	at    string // the leader's address
	acked []time.Time
	last  error // of the last attempt that failed

	newest atomic.Int64 // the last of acked, in nanoseconds since 1970
}

func newProbe(seeds []string, topic string, partition int32) (*probe, error) {
	b := batch.NewBuilder(batch.BuilderOptions{})
	b.Add(batch.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, 100)})
	records, err := b.Build()
	return &probe{seeds: seeds, topic: topic, partition: partition, records: records, asked: int(partition)}, err
}

// run writes until stop is closed.
func (p *probe) run(stop <-chan struct{}) {
	defer p.hangUp()
	for {
		pause := probePause
		if err := p.write(); err != nil {
			p.last = err
			p.hangUp()
			pause = probeBackoff
		} else {
			now := time.Now()
			p.acked = append(p.acked, now)
			p.newest.Store(now.UnixNano())
		}
		select {
		case <-stop:
			return
		case <-time.After(pause):
		}
	}
}

func (p *probe) hangUp() {
	if p.conn != nil {
		p.conn.close()
	}
	p.conn, p.at = nil, ""
}

// write sends one record to the leader and waits for the answer.
func (p *probe) write() (err error) {
	if p.conn == nil {
		if p.at, err = p.leader(); err != nil {
			return err
		}
		if p.conn, err = dialWire(p.at); err != nil {
			return err
		}
	}
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(9)
	req.Acks, req.TimeoutMillis = -1, int32(probeTimeout.Milliseconds())
	t, part := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	t.Topic, part.Partition, part.Records = p.topic, p.partition, p.records
	t.Partitions = append(t.Partitions, part)
	req.Topics = append(req.Topics, t)
	resp, err := p.conn.call(req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// leader asks one broker after the other who leads the partition.
func (p *probe) leader() (string, error) {
	p.asked++
	conn, err := dialWire(p.seeds[p.asked%len(p.seeds)])
	if err != nil {
		return "", err
	}
	defer conn.close()
	at, err := leaders(conn, p.topic)
	if err != nil {
		return "", err
	}
	if at[p.partition] == "" {
		return "", errors.New("the partition has no leader")
	}
	return at[p.partition], nil
}

// leaders are the addresses of those who lead a topic's partitions, "" where nobody does.
func leaders(conn *wire, topic string) (map[int32]string, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(8)
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	req.Topics = append(req.Topics, t)
	resp, err := conn.call(req)
	if err != nil {
		return nil, err
	}
	m := resp.(*kmsg.MetadataResponse)
	brokers := map[int32]string{}
	for _, b := range m.Brokers {
		brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	if err := kerr.ErrorForCode(m.Topics[0].ErrorCode); err != nil {
		return nil, err
	}
	at := map[int32]string{}
	for _, p := range m.Topics[0].Partitions {
		if p.ErrorCode == 0 && p.Leader >= 0 {
			at[p.Partition] = brokers[p.Leader]
		}
	}
	return at, nil
}

// wire is a connection with one request at a time.
type wire struct {
	conn     net.Conn
	timeout  time.Duration
	response []byte // the last one
}

func dialWire(address string) (*wire, error) { return dialWireWithin(address, probeTimeout) }

// dialWireWithin applies a timeout to the connection attempt and to each request.
func dialWireWithin(address string, timeout time.Duration) (*wire, error) {
	c, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return nil, err
	}
	return &wire{conn: c, timeout: timeout}, nil
}

func (w *wire) close() { _ = w.conn.Close() }

func frame(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 1)
}

// exchange sends a frame. The response is valid until the next request.
func (w *wire) exchange(encoded []byte) ([]byte, error) {
	if err := w.conn.SetDeadline(time.Now().Add(w.timeout)); err != nil {
		return nil, err
	}
	if _, err := w.conn.Write(encoded); err != nil {
		return nil, err
	}

	var size [4]byte
	if _, err := io.ReadFull(w.conn, size[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(size[:]))
	w.response = slices.Grow(w.response[:0], n)[:n]
	_, err := io.ReadFull(w.conn, w.response)
	return w.response, err
}

// call sends a request and waits for its response, whose byte slices are valid until the next request.
func (w *wire) call(req kmsg.Request) (kmsg.Response, error) { return w.callEncoded(req, frame(req)) }

func (w *wire) callEncoded(req kmsg.Request, encoded []byte) (kmsg.Response, error) {
	answer, err := w.exchange(encoded)
	if err != nil {
		return nil, err
	}
	head := 4 // correlation id
	if req.IsFlexible() {
		head++
	}
	if len(answer) < head {
		return nil, fmt.Errorf("an answer of %d bytes", len(answer))
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	return resp, resp.ReadFrom(answer[head:])
}

// written tells whether each probe had an acknowledgement since then.
func written(all []*probe, since time.Time) bool {
	for _, p := range all {
		if time.Unix(0, p.newest.Load()).Before(since) {
			return false
		}
	}
	return true
}

// gap is the longest time between two acknowledgements that ended after struck. The probe has ended.
func (p *probe) gap(struck time.Time) (time.Duration, error) {
	longest := time.Duration(0)
	for i := 1; i < len(p.acked); i++ {
		if p.acked[i].After(struck) {
			longest = max(longest, p.acked[i].Sub(p.acked[i-1]))
		}
	}
	if longest == 0 {
		return 0, fmt.Errorf("partition %d was not written to: %w", p.partition, p.last)
	}
	return longest, nil
}
