package security

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// awaitHandshake waits until new connections to the Kafka and the HTTPS listener succeed with an acceptable state.
func (n tlsNode) awaitHandshake(t *testing.T, client *tls.Config, accept func(tls.ConnectionState) bool) {
	t.Helper()
	for _, address := range []string{n.Address(), strings.TrimPrefix(n.https, "https://")} {
		site.Poll(t, "the expected handshake on "+address, func() bool {
			conn, err := process.DialTLS(t.Context(), address, client)
			if err != nil {
				return false
			}
			defer func() { _ = conn.Close() }()
			return accept(conn.ConnectionState())
		})
	}
}

func presents(id *testcert.Identity) func(tls.ConnectionState) bool {
	return func(s tls.ConnectionState) bool { return s.PeerCertificates[0].Equal(id.TLS.Leaf) }
}

func TestKeystoreReloadOnBinary(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	first := ca.Issue(t, "broker")
	nodes := tlsNodes(t, 1, mutualTLS(ca, first))
	tlsStart(t, nodes)
	n, client, scraper := nodes[0], ca.Client(ca.Issue(t, "admin")), httpCaller{t: t, base: nodes[0].monitoring}

	noError(t, os.WriteFile(first.File, first.KeyPEM, 0o600))
	scraper.await("/metrics", 200, `sluice_tls_reload_failed{listener="CLIENT"} 1`)
	n.awaitHandshake(t, client, presents(first))

	padded := func(id *testcert.Identity) []byte { return fmt.Appendf(nil, "%s%-2000s", id.KeyPEM, id.CertPEM) }
	second := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Unix(4e9, 0) })
	noError(t, os.WriteFile(first.File, padded(second), 0o600))
	n.awaitHandshake(t, client, presents(second))
	scraper.await("/metrics", 200, `sluice_tls_certificate_expiry_timestamp_seconds{listener="CLIENT",store="keystore"} 4e+09`)
	scraper.await("/metrics", 200, `sluice_tls_reload_failed{listener="CLIENT"} 0`)

	// With the same size and modification time, only SIGHUP reveals the change.
	info, err := os.Stat(first.File)
	noError(t, err)
	noError(t, os.WriteFile(first.File, padded(first), 0o600))
	noError(t, os.Chtimes(first.File, time.Time{}, info.ModTime()))
	n.Signal(syscall.SIGHUP)
	n.awaitHandshake(t, client, presents(first))
	scraper.await("/readyz", 200, "")
	noError(t, n.Stop())
}

// TestDynamicTLS changes the key material of one broker of three through IncrementalAlterConfigs.
//
// Dynamic settings: ssl.keystore.location, ssl.keystore.type, ssl.keystore.password, ssl.key.password, ssl.keystore.key,
// ssl.keystore.certificate.chain, ssl.truststore.location, ssl.truststore.type, ssl.truststore.password,
// ssl.truststore.certificates, ssl.enabled.protocols, ssl.cipher.suites, config.providers.
func TestDynamicTLS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca, otherCA := testcert.NewCA(t), testcert.NewCA(t)
		first, second := ca.Issue(t, "broker"), ca.Issue(t, "broker")
		const prefix = "listener.name.client.ssl."
		file := mutualTLS(ca, first) + prefix + "allow.dn.changes=true\n" + prefix + "allow.san.changes=true\n" +
			"config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider"
		nodes := tlsNodes(t, 3, file, file, file)
		tlsStart(t, nodes)
		n, client := nodes[1], ca.Client(ca.Issue(t, "admin"))
		admin := kadm.NewClient(n.client(t, client))
		alter := func(rejection string, settings ...string) {
			t.Helper()
			var changes []kadm.AlterConfig
			for _, setting := range settings {
				name, value, _ := strings.Cut(setting, "=")
				changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
			}
			results, err := admin.AlterBrokerConfigs(t.Context(), changes, 2)
			noError(t, err)
			if r := results[0]; rejection == "" && r.Err != nil ||
				rejection != "" && (!errors.Is(r.Err, kerr.InvalidRequest) || !strings.Contains(r.ErrMessage, rejection)) {
				t.Fatalf("%v: got %v %q, want %q", settings, r.Err, r.ErrMessage, cmp.Or(rejection, "success"))
			}
		}
		const peerKeystore = "listener.name.controller.ssl.keystore.location="
		alter("listener prefix", "ssl.keystore.location="+second.File)
		alter("does not name a TLS listener", "listener.name.typo.ssl.keystore.location="+second.File)
		alter("no private key", prefix+"keystore.location="+ca.File)
		alter("PKCS11", prefix+"keystore.type=PKCS11")
		alter("no such file", "config.providers=file", prefix+"keystore.location=${file:"+tlsFile(t, "k="+second.File)+":k}")
		alter("ssl.allow.dn.changes", peerKeystore+ca.Issue(t, "other").File)
		alter("ssl.allow.san.changes", peerKeystore+ca.Issue(t, "broker", func(c *x509.Certificate) { c.DNSNames = nil }).File)
		alter("no longer trust each other", peerKeystore+otherCA.Issue(t, "broker").File)
		n.awaitHandshake(t, client, presents(first))

		alter("", peerKeystore+second.File, prefix+"keystore.key="+string(second.KeyPEM),
			prefix+"keystore.certificate.chain="+string(second.CertPEM), prefix+"truststore.certificates="+string(ca.PEM)+string(otherCA.PEM),
			prefix+"enabled.protocols=TLSv1.2", prefix+"cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384")
		updated := func(s tls.ConnectionState) bool {
			return presents(second)(s) && s.CipherSuite == tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
		}
		n.awaitHandshake(t, ca.Client(otherCA.Issue(t, "bob")), updated)
		nodes[0].awaitHandshake(t, client, presents(first))
		n.Kill()
		n.Restart()
		n.awaitHandshake(t, client, updated)

		admin = kadm.NewClient(n.client(t, client))
		stores := filepath.Join(cluster.Root(), "cmd/sluice/broker/access/keystore/testdata")
		alter("", prefix+"keystore.key=", prefix+"keystore.certificate.chain=", prefix+"truststore.certificates=",
			prefix+"enabled.protocols=TLSv1.3", prefix+"keystore.type=JKS", prefix+"keystore.location="+stores+"/keytool.jks",
			prefix+"keystore.password=store-pass", prefix+"key.password=key-pass", prefix+"truststore.type=PKCS12",
			prefix+"truststore.location="+stores+"/trust.p12", prefix+"truststore.password=store-pass")
		client = &tls.Config{InsecureSkipVerify: true, Certificates: client.Certificates}
		n.awaitHandshake(t, client, func(s tls.ConnectionState) bool { return s.PeerCertificates[0].Subject.CommonName == "localhost" })
		httpCaller{t: t, base: n.https, tls: client}.expect("/api/v1/transactions", 401, "")
		if out := n.Output(); strings.Contains(out, "-pass") || strings.Contains(out, "PRIVATE KEY") {
			t.Error("the broker logged a secret")
		}
	})
}

func TestDataDirectoryModesOnBinary(t *testing.T) {
	t.Parallel()
	run := func(dir string, wantReadable bool, overrides ...string) {
		t.Helper()
		b := cluster.Start(t, cluster.Options{
			Dir: dir, Overrides: append(overrides, "sluice.http.listeners="), Within: []string{"sh", "-c", `umask 022; exec "$@"`, "sh"},
		})
		out, err := site.Command(t, "topic", "create", fmt.Sprint("t", b.PID()), "-b", b.Address()).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		noError(t, b.Stop())
		noError(t, filepath.Walk(b.DataDir(), func(name string, info fs.FileInfo, err error) error {
			if err == nil && (info.Mode()&0o007 != 0) != wantReadable {
				t.Errorf("%s has mode %v", name, info.Mode())
			}
			return err
		}))
	}
	private, readable := t.TempDir(), t.TempDir()
	run(private, false)
	run(private, false)
	run(readable, true, "sluice.data.world.readable=true")
	run(readable, true)
}
