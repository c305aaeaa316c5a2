package records

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Rejections keeps the broker's message for each partition that has named invalid records or a violated policy. franz-go passes that
// message to no error, hook or logger, so it is read from the connection. The zero value is ready for use.
type Rejections struct {
	mu    sync.Mutex
	first map[rejectedPartition]string
	// appendTimes has each partition's last log append time, which franz-go drops too.
	appendTimes map[rejectedPartition]int64
}

// rejectedPartition has the topic's name or its id, depending on the version of the response.
type rejectedPartition struct {
	topic   string
	topicID [16]byte
	number  int32
	code    int16
}

// Dial opens a connection to a broker, with TLS if that is used.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer returns kgo.Dialer for connections whose rejections are kept.
func (r *Rejections) Dialer(dial Dial) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: conn, rejections: r}, nil
	})
}

// Reason returns the broker's message if a record failed with one of these errors. It returns "" if there is none, or if
// several topics have rejected a batch for the record's partition number.
func (r *Rejections) Reason(record *kgo.Record, err error) (reason string) {
	rejected, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, message := range r.first {
		if p.number != record.Partition || p.code != rejected.Code {
			continue
		}
		if reason != "" {
			return ""
		}
		reason = message
	}
	return reason
}

// Forget drops the responses, so that Reason and Restamped tell of later requests.
func (r *Rejections) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.first)
	clear(r.appendTimes)
}

// Restamped reports whether a broker has replaced the timestamps of the records that were sent since Forget. The response
// to a repeated batch has a log append time in every topic, but with CreateTime that is the time of one of its records.
func (r *Rejections) Restamped(sent []*kgo.Record) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ms := range r.appendTimes {
		if !slices.ContainsFunc(sent, func(record *kgo.Record) bool { return record.Timestamp.UnixMilli() == ms }) {
			return true
		}
	}
	return false
}

// read takes a response without its length.
func (r *Rejections) read(frame []byte, version int16) {
	resp, header := kmsg.ProduceResponse{Version: version}, kbin.Reader{Src: frame}
	if header.Int32(); resp.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	if resp.ReadFrom(header.Src) != nil { // such as the response to a reauthentication
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.first == nil {
		r.first = make(map[rejectedPartition]string)
		r.appendTimes = make(map[rejectedPartition]int64)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			key := rejectedPartition{t.Topic, t.TopicID, p.Partition, p.ErrorCode}
			if p.ErrorCode == 0 && p.LogAppendTime > 0 {
				r.appendTimes[key] = p.LogAppendTime
			}

			kept := p.ErrorCode == kerr.InvalidRecord.Code && len(p.ErrorRecords) > 0 || p.ErrorCode == kerr.PolicyViolation.Code
			if kept && p.ErrorMessage != nil && r.first[key] == "" {
				r.first[key] = *p.ErrorMessage
			}
		}
	}
}

// watchedConn reads along once it carries Produce requests. franz-go writes a request in one call, keeps a connection
// for Produce alone, and has read the responses of the handshake before the first such request.
type watchedConn struct {
	net.Conn
	rejections *Rejections
	version    atomic.Int32 // 0 before the first Produce request
	unread     []byte
}

// Write implements net.Conn.
func (c *watchedConn) Write(request []byte) (int, error) {
	if len(request) >= 8 && binary.BigEndian.Uint16(request[4:]) == uint16(kmsg.Produce) {
		c.version.Store(int32(binary.BigEndian.Uint16(request[6:])))
	}
	return c.Conn.Write(request)
}

// Read implements net.Conn.
func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	version := c.version.Load()
	if version == 0 {
		return n, err
	}
	for c.unread = append(c.unread, p[:n]...); len(c.unread) >= 4; {
		end := 4 + int64(binary.BigEndian.Uint32(c.unread))
		if end > int64(len(c.unread)) {
			break
		}
		c.rejections.read(c.unread[4:end], int16(version))
		c.unread = append(c.unread[:0], c.unread[end:]...)
	}
	return n, err
}
