package portshare

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"

	"github.com/sluicelog/sluice/replica/transport"
)

// kind is what the first bytes of a connection show.
type kind int

const (
	undecided kind = iota // more bytes are needed
	client
	peer
)

const tlsHandshakeRecord = 0x16

func classify(first []byte) kind {
	switch {
	case len(first) < 4:
		return undecided
	case transport.IsHello([4]byte(first)):
		return peer
	case first[0] != tlsHandshakeRecord:
		return client
	}
	result := client
	err := tls.Server(recording{data: bytes.NewReader(first)}, &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			if slices.Contains(h.SupportedProtos, transport.ALPN) {
				result = peer
			}
			return nil, errors.ErrUnsupported // ends the handshake
		},
	}).Handshake()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return undecided
	}
	return result
}

// recording replays bytes to crypto/tls, which only reads and writes it.
type recording struct {
	net.Conn
	data *bytes.Reader
}

func (r recording) Read(p []byte) (int, error) { return r.data.Read(p) }
func (recording) Write(p []byte) (int, error)  { return len(p), nil }
