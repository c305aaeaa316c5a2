package cli

import (
	"encoding/binary"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// oldBrokerError ends a command that has reached a broker of release 0.10 or older.
type oldBrokerError struct{ addr string }

func (e *oldBrokerError) Error() string {
	return fmt.Sprintf("the broker at %s runs Sluice 0.10 or older, which this command does not support; use the sluice command of "+
		"that release. To upgrade such a cluster, first upgrade to 0.12, or stop all brokers and start them with this release", e.addr)
}

// releaseCheck reads the response to ApiVersions that begins a connection, so it costs no round trip. It fails the connection
// to an old broker before the client can send another request. franz-go writes each request in one call.
type releaseCheck struct {
	net.Conn
	addr string
	// abort ends the command, which could otherwise retry or skip this broker.
	abort func(cause error)

	version  int16 // of the request
	response []byte
	passed   atomic.Bool
}

// Write implements net.Conn.
func (c *releaseCheck) Write(request []byte) (int, error) {
	if !c.passed.Load() {
		c.passed.Store(kmsg.Key(binary.BigEndian.Uint16(request[4:])) != kmsg.ApiVersions)
		c.version = int16(binary.BigEndian.Uint16(request[6:]))
	}
	return c.Conn.Write(request)
}

// Read implements net.Conn.
func (c *releaseCheck) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.passed.Load() {
		return n, err
	}

	c.response = append(c.response, p[:n]...)
	if len(c.response) < responseHeaderBytes || int64(len(c.response)) < 4+int64(binary.BigEndian.Uint32(c.response)) {
		return n, err
	}

	resp := kmsg.ApiVersionsResponse{Version: c.version}
	accepted := resp.ReadFrom(c.response[responseHeaderBytes:]) == nil && resp.ErrorCode == 0
	c.response = nil
	for _, f := range resp.SupportedFeatures { // Apache Kafka lacks the feature.
		if accepted && f.Name == feature.Name && feature.Level(f.MaxVersion) < feature.Level12 {
			refusal := &oldBrokerError{addr: c.addr}
			c.abort(refusal)
			return 0, refusal
		}
	}

	c.passed.Store(accepted) // After a rejection, the client repeats the request with a lower version.
	return n, err
}
