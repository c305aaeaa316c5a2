package security

import (
	"crypto/x509"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// TestCertificateExpiresUnderOpenConnections gives one broker a certificate that expires while the cluster runs.
func TestCertificateExpiresUnderOpenConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		settings := func(id *testcert.Identity) string {
			return "listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:SSL\nssl.client.auth=required\n" +
				"ssl.keystore.location=" + id.File + "\nssl.truststore.location=" + ca.File + "\n"
		}
		lasting, own := ca.Issue(t, "broker"), ca.Issue(t, "broker")
		nodes := tlsNodes(t, 3, settings(lasting), settings(lasting), settings(own))
		tlsStart(t, nodes)
		s := site.Of(t, nodes[0].Broker, nodes[1].Broker, nodes[2].Broker)
		s.Healthy()
		install := func(id *testcert.Identity) {
			s.Must(os.WriteFile(own.File, slices.Concat(id.KeyPEM, id.CertPEM), 0o600))
			s.Must(os.Chtimes(own.File, time.Time{}, time.Now()))
		}
		expiring := func(in time.Duration) *testcert.Identity {
			return ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(in) })
		}
		restart := func(node string, status int, text string) {
			t.Helper()
			s.Responds(nodes[0].monitoring[len("http://"):], "/api/v1/safe-to-restart?node="+node, status, text)
		}

		s.Must(os.WriteFile(own.File, []byte("half a file"), 0o600))
		reloaded := s.Problem("certificate_reload_failed")
		restart("3", http.StatusConflict, "would not start again")
		restart("2", http.StatusOK, "")
		install(expiring(time.Hour))
		reloaded()
		warned := s.Problem("certificate_expiring")
		s.Expect(0, `warning: .* listener .*peer.* expires .*\(reported by broker 3\)`, "cluster health")
		restart("3", http.StatusOK, "")

		install(expiring(3 * time.Second))
		peers, clients := s.Problem("peer_certificate_expired"), s.Problem("certificate_expired")
		restart("2", http.StatusConflict, "listener peer on node 3 expired")
		s.Expect(6, "listener peer on node 3 expired", "cluster wait --healthy --timeout=5s")
		restart("2", http.StatusConflict, "node 2 cannot open a new connection to node 3")
		for _, n := range nodes { // Only node 3 reports the cause.
			site.Of(t, n.Broker).Expect(6, "listener peer on node 3 expired.*; node . cannot open a new", "cluster wait --healthy --timeout=5s")
		}
		s.Responds(nodes[2].monitoring[len("http://"):], "/readyz?verbose", http.StatusOK, "[!] peer_certificate_expired (error)")
		install(lasting)
		peers()
		clients()
		warned()
		restart("3", http.StatusOK, "")
		s.Start(3)
		s.Healthy()
	})
}
