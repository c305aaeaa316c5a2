package node

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/replica/transport"
)

// authority signs the certificates of brokers.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pem  []byte
}

func newAuthority(t *testing.T, name string) *authority {
	t.Helper()
	a := &authority{}
	tmpl := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign}
	a.cert, a.key = tmpl, nil
	der, key := a.sign(t, tmpl)
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	a.cert, a.key, a.pem = cert, key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return a
}

func (a *authority) sign(t *testing.T, c *x509.Certificate) ([]byte, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c.SerialNumber, _ = rand.Int(rand.Reader, big.NewInt(1<<60))
	c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	by := a.key
	if by == nil {
		by = key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	return der, key
}

// keystore is the PEM text of a key and a certificate for 127.0.0.1.
func (a *authority) keystore(t *testing.T, name string, usage ...x509.ExtKeyUsage) []byte {
	t.Helper()
	der, key := a.sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: usage,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
}

var nodeUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}

func write(t *testing.T, name string, data ...[]byte) {
	t.Helper()
	if err := os.WriteFile(name, bytes.Join(data, nil), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestPeersTLS has brokers speak TLS by Kafka's settings, and gives them certificates of another authority
// while they run.
func TestPeersTLS(t *testing.T) {
	isolated(t, func(t *testing.T) {
		old, next := newAuthority(t, "old"), newAuthority(t, "next")
		dir := t.TempDir()
		store, trust := filepath.Join(dir, "store.pem"), filepath.Join(dir, "trust.pem")
		write(t, store, old.keystore(t, "old", nodeUsage...))
		write(t, trust, old.pem)
		free := freePorts(t, 4)
		var files []string
		for i := range 2 {
			files = append(files, fmt.Sprintf(`node.id=%d
listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d
listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT
listener.name.controller.ssl.keystore.location=%s
ssl.truststore.location=%s
`, i+1, free[2+i], free[i], free[0], free[1], store, trust))
		}
		nodes, _ := fromFiles(t, files)
		replicate(t, nodes)

		// presented is the name in the certificate that the first broker shows.
		presented := func() string {
			name := ""
			c, err := dialTCP(nodes[0].cluster.tcp.Addr().String())
			if err != nil {
				return ""
			}
			defer c.Close()
			_ = tls.Client(c, &tls.Config{InsecureSkipVerify: true,
				VerifyConnection: func(s tls.ConnectionState) error {
					name = s.PeerCertificates[0].Subject.CommonName
					return nil
				}}).Handshake() // The broker rejects a client without a certificate.
			return name
		}
		call := func() error {
			_, err := nodes[0].cluster.tcp.CallAddr(t.Context(), nodes[1].cluster.tcp.Addr().String(), quorum.MethodFound, nil)
			return err
		}
		if name := presented(); name != "old" || call() != nil {
			t.Fatalf("certificate of %q, %v", name, call())
		}
		foreign := newAuthority(t, "foreign").keystore(t, "node", nodeUsage...)
		cert, err := tls.X509KeyPair(foreign, foreign)
		if err != nil {
			t.Fatal(err)
		}
		trusts := x509.NewCertPool()
		trusts.AppendCertsFromPEM(old.pem)
		stranger := intruder(t, transport.Options{Node: transport.NoNode,
			TLS: &tls.Config{Certificates: []tls.Certificate{cert}, ClientCAs: trusts}})
		if _, err := stranger.CallAddr(t.Context(), nodes[0].cluster.tcp.Addr().String(), quorum.MethodFound, nil); err == nil {
			t.Error("a certificate of another authority passes")
		}
		write(t, store, next.keystore(t, "next", nodeUsage...))
		write(t, trust, next.pem)
		deadline := time.Now().Add(10 * time.Second)
		for presented() != "next" || call() != nil {
			if time.Now().After(deadline) {
				t.Fatalf("certificate of %q, %v", presented(), call())
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
}

// TestPeerSettings: what a broker of several refuses to start with, and what it takes, by the sentences.
func TestPeerSettings(t *testing.T) {
	short := secretFile(t, "short")
	own := ownAddress(t)
	for _, c := range []struct{ file, want string }{
		{"sluice.seeds=" + own + ":1", "this broker is configured to connect to " + own + ":1, but peer authentication is not configured: set sluice.peer.secret.file"},
		{"sluice.seeds=localhost:1\nsluice.peer.listener=0.0.0.0:0", "this broker is configured to listen for peers on 0.0.0.0:0 (sluice.peer.listener)"},
		{"sluice.seeds=localhost:1\nsluice.peer.secret.file=" + short, "a secret needs at least 16"},
		{"sluice.seeds=localhost:1\nsluice.peer.secret.file=/nowhere/x", "sluice.peer.secret.file: open /nowhere/x"},
		{"sluice.seeds=localhost:1\nsluice.peer.listener=SSL://127.0.0.1:0", "listener SSL uses TLS but has no certificate"},
		{"sluice.seeds=localhost:1\nsluice.peer.listener=SSL://127.0.0.1:0\nssl.keystore.location=/k.pem", "needs ssl.truststore.location"},
	} {
		_, err := fromFile(t.Context(), t, t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0\n"+c.file, &output{})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\n%v\nwant ... %s ...", c.file, err, c.want)
		}
	}
}

// TestPeerAddress: where a broker listens for others, and what they are told.
func TestPeerAddress(t *testing.T) {
	far := "node.id=2\ncontroller.quorum.voters=1@a:9093,2@b:9093\ncontroller.listener.names=CONTROLLER\n"
	for _, c := range []struct{ file, listen, told string }{
		{"sluice.seeds=localhost:1", "127.0.0.1:9093", "127.0.0.1:9093"},
		{"sluice.seeds=a:1\nlisteners=PLAINTEXT://10.0.0.1:9092", "10.0.0.1:9093", "10.0.0.1:9093"},
		{"sluice.seeds=a:1\nsluice.peer.listener=10.0.0.1:7\nsluice.peer.advertised=x:8", "10.0.0.1:7", "x:8"},
		{far + "listeners=PLAINTEXT://:9092,CONTROLLER://:9093", ":9093", "b:9093"},
		{far + "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://x:9092,CONTROLLER://x:7", ":9093", "x:7"},
		{"listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n" +
			"controller.quorum.bootstrap.servers=localhost:9093,localhost:9193", "127.0.0.1:9093", "127.0.0.1:9093"},
	} {
		values, err := config.ParseProperties(strings.NewReader(c.file))
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := config.NewStatic(config.Layer{Name: "file", Values: values})
		if err != nil {
			t.Fatal(err)
		}
		p, err := s.Peer()
		if err != nil {
			t.Fatal(err)
		}
		l := peerListener(p, config.NewResolver(s).Broker().Listeners[0], quorum.SeedsOf(p.Seeds, s), false)
		bound := &net.TCPAddr{IP: net.ParseIP(l.Host), Port: int(l.Port)}
		if bound.IP == nil {
			bound.IP = net.IPv6zero
		}
		if told := peerAddress(p, bound, s); l.Addr() != c.listen || told != c.told {
			t.Errorf("%s\nlistens on %s and tells %s, want %s and %s", c.file, l.Addr(), told, c.listen, c.told)
		}
	}
}
