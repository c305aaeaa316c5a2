package transport

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Nodes that share a secret need no certificates to encrypt. If either asks for it, they start TLS 1.3 between the
// welcome and the proof. The certificate is not verified. Instead both proofs cover the TLS exporter, which differs
// on the two sides of a relay, and is absent on a side that was misled into clear text. They also cover both versions.
//
// The keys do not derive from the secret, which would let any caller guess it offline.

// encryptionLevel is the first version of the handshake that negotiates TLS.
const encryptionLevel = feature.Level13

// negotiates reports whether the handshake of a version decides on TLS. Without a secret nothing would authenticate it,
// and a connection with configured TLS needs no second layer.
func (p *party) negotiates(version uint8) bool {
	return len(p.secret) > 0 && p.channel == nil && feature.Level(version) >= encryptionLevel
}

// downgraded reports whether a version would leave a connection in clear text although the cluster has no such release.
func (p *party) downgraded(version uint8) bool {
	return len(p.secret) > 0 && p.channel == nil && !p.negotiates(version) && p.forbids(feature.Level(version))
}

// encryptDialled sends this node's wish, and returns the connection on which the handshake continues.
func (p *party) encryptDialled(c net.Conn, w *welcome) (net.Conn, error) {
	if !p.negotiates(w.Version) {
		return c, nil
	}

	var wish [1]byte
	if p.encrypt {
		wish[0] = 1
	}
	if _, err := c.Write(wish[:]); err != nil {
		return c, err
	}
	if !p.encrypt && !w.Encrypt {
		return c, nil
	}

	config := negotiatedConfig()
	config.InsecureSkipVerify = true // The proofs authenticate the connection.
	return p.startTLS(c, tls.Client, config)
}

// encryptAccepted reads the other node's wish, and returns the connection on which the handshake continues.
func (p *party) encryptAccepted(c net.Conn, w *welcome) (net.Conn, error) {
	if !p.negotiates(w.Version) {
		return c, nil
	}

	var wish [1]byte
	if _, err := io.ReadFull(c, wish[:]); err != nil {
		return c, err
	}
	if wish[0] > 1 {
		return c, errNoHandshake
	}
	if wish[0] == 0 && !w.Encrypt {
		return c, nil
	}

	certificate, err := throwawayCertificate()
	if err != nil {
		return c, fmt.Errorf("create a certificate: %w", err)
	}
	config := negotiatedConfig()
	config.Certificates = []tls.Certificate{certificate}
	return p.startTLS(c, tls.Server, config)
}

func negotiatedConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true}
}

// startTLS binds the proofs to a new TLS session. The caller bounds its time by closing the socket.
func (p *party) startTLS(socket net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) (net.Conn, error) {
	session := side(socket, config)
	if err := session.Handshake(); err != nil {
		return socket, fmt.Errorf("TLS: %w", err)
	}

	state := session.ConnectionState()
	channel, err := state.ExportKeyingMaterial(channelLabel, nil, 32)
	if err != nil {
		return socket, fmt.Errorf("TLS: %w", err)
	}

	p.channel = channel
	p.encrypted = encryptedConn{session}
	return p.encrypted, nil
}

// throwawayCertificate satisfies TLS, and identifies nothing. Its key exists only in this process.
var throwawayCertificate = sync.OnceValues(func() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}

	template := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
})

// encryptedConn is a connection with negotiated TLS.
type encryptedConn struct{ *tls.Conn }

// Close sends no alert, which would wait for a peer that has stopped reading. A truncated frame is detected without it.
func (c encryptedConn) Close() error { return c.NetConn().Close() }
