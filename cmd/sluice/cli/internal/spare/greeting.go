package spare

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// identityVersion is the first version of ApiVersions that names the expected broker (KIP-1242).
	identityVersion = 5
	// softwareVersion is the first that names the client's software (KIP-511). An older broker gets no spares.
	softwareVersion = 3
	// maxResponse is far more than a list of all APIs and features needs.
	maxResponse = 64 << 10
)

// The layout of a request: size, key, version and correlation id. A response to ApiVersions has only the size and that id.
const (
	sizeBytes        = 4
	keyAt            = 4
	versionAt        = 6
	correlationAt    = 8
	correlationBytes = 4
)

var errNoGreeting = errors.New("the connection does not start with ApiVersions")

// Client is what ApiVersions says about its sender.
type Client struct{ ID, Software, Version string }

// identity is the broker that advertises an address. It is zero for an address that is only a seed.
type identity struct {
	cluster *string
	node    int32
}

// greet exchanges ApiVersions, and returns a connection that keeps the response for the client.
func greet(ctx context.Context, conn net.Conn, client Client, expected identity) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) }) // It fails only if the connection is closed.
	defer stop()

	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = identityVersion
	req.ClientSoftwareName = client.Software
	req.ClientSoftwareVersion = client.Version
	if expected.cluster != nil {
		req.ClusterID = expected.cluster
		req.NodeID = expected.node
	}

	resp, err := exchange(conn, client.ID, req)
	if errors.Is(err, kerr.UnsupportedVersion) {
		req.Version = softwareVersion
		resp, err = exchange(conn, client.ID, req)
	}
	if err != nil {
		return nil, err
	}
	if !stop() {
		return nil, ctx.Err()
	}
	return &greeted{Conn: conn, versions: resp}, nil
}

func exchange(conn net.Conn, clientID string, req *kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 0)); err != nil {
		return nil, err
	}

	var header struct {
		Size, CorrelationID uint32
	}
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return nil, err
	}
	const codeBytes = 2
	if header.Size < correlationBytes+codeBytes || header.Size > maxResponse {
		return nil, errNoGreeting
	}
	body := make([]byte, header.Size-correlationBytes)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, err
	}

	// The code comes first in every version, and a rejection may have another version than the request.
	if err := kerr.ErrorForCode(int16(binary.BigEndian.Uint16(body))); err != nil {
		return nil, err
	}
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	return resp, resp.ReadFrom(body)
}

// greeted responds to the client's first request itself. franz-go writes that request in one call, and reads its response before
// it uses the connection in any other way.
type greeted struct {
	net.Conn
	versions *kmsg.ApiVersionsResponse // nil after the first request
	unread   []byte
}

// Write implements net.Conn.
func (c *greeted) Write(request []byte) (int, error) {
	if c.versions == nil {
		return c.Conn.Write(request)
	}
	if len(request) < correlationAt+correlationBytes || kmsg.Key(binary.BigEndian.Uint16(request[keyAt:])) != kmsg.ApiVersions {
		return 0, errNoGreeting
	}

	c.versions.Version = int16(binary.BigEndian.Uint16(request[versionAt:]))
	c.unread = append(make([]byte, sizeBytes), request[correlationAt:correlationAt+correlationBytes]...)
	c.unread = c.versions.AppendTo(c.unread)
	binary.BigEndian.PutUint32(c.unread, uint32(len(c.unread)-sizeBytes))
	c.versions = nil
	return len(request), nil
}

// Read implements net.Conn.
func (c *greeted) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}

	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
