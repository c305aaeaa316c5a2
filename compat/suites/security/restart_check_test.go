package security

import (
	"crypto/x509"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// TestHealthRehearsesARestart changes each file that a start of broker 3 reads, while its connections stay open.
func TestHealthRehearsesARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		shared, own := ca.Issue(t, "broker"), ca.Issue(t, "broker")
		const secret = "the secret of the peers"
		secretFile, ownSecret, more := tlsFile(t, secret), tlsFile(t, secret), tlsFile(t, "partitions=1")
		settings := func(id *testcert.Identity, secretFile string) string {
			return "listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:SSL\nssl.client.auth=required\nssl.keystore.location=" + id.File +
				"\nssl.truststore.location=" + ca.File + "\nsluice.peer.secret.file=" + secretFile + "\n"
		}
		nodes := tlsNodes(t, 3, settings(shared, secretFile), settings(shared, secretFile), settings(own, ownSecret)+
			"config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n"+
			"num.partitions=${file:"+more+":partitions}\n")
		tlsStart(t, nodes)
		s := site.Of(t, nodes[0].Broker, nodes[1].Broker, nodes[2].Broker)
		s.Healthy()
		pem := func(id *testcert.Identity) string { return string(slices.Concat(id.KeyPEM, id.CertPEM)) }
		write := func(name string, content []byte) {
			s.Must(os.WriteFile(name, content, 0o600))
			s.Must(os.Chtimes(name, time.Time{}, time.Now()))
		}
		invalid := func() func() { return s.Problem("restart_would_fail") }
		rejected := func() func() { return s.Problem("peer_handshake_failed") }
		for _, c := range []struct {
			file, content string
			problem       func() (cleared func())
		}{
			{more, "partitions=many", invalid},
			{ownSecret, "short", invalid},
			{ownSecret, "another secret of the peers", rejected},
			{own.File, pem(testcert.NewCA(t).Issue(t, "broker")), rejected},
			{own.File, pem(ca.Issue(t, "broker", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })), rejected},
			{own.File, pem(ca.Issue(t, "broker", func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = []string{"elsewhere"}, nil })), rejected},
		} {
			before, err := os.ReadFile(c.file)
			s.Must(err)
			write(c.file, []byte(c.content))
			s.Responds(strings.TrimPrefix(nodes[0].monitoring, "http://"), "/api/v1/safe-to-restart?node=3", http.StatusConflict, "node 3")
			cleared := c.problem()
			write(c.file, before)
			cleared()
			s.NoProblems()
		}
		s.Start(3)
		s.Healthy()
	})
}

func TestHealthNamesAFailingIdentityProvider(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		_, keys, _ := strings.Cut(issuer.Settings()[2], "file://")
		s := site.New(t, 3, cluster.Options{Overrides: slices.Concat(aclSettings(), memberSettings(issuer), []string{
			"sasl.oauthbearer.jwks.endpoint.refresh.ms=1000", "sluice.peer.secret.file=" + tlsFile(t, "the secret of the peers"),
		})})
		s.Start()
		admin := s.As(issuer, "admin")
		s.Must(os.Rename(keys, keys+".away"))
		time.Sleep(2 * time.Second)
		cleared := admin.Problem("signing_keys_stale")
		s.Start(1)
		s.Responds(s.Brokers[0].HTTP(), "/readyz", http.StatusServiceUnavailable, "no OAuth signing keys")
		failing := s.With("--command-config", tlsFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+
			plainJAAS+"username=admin password="+strconv.Quote(loginPassword)+";\n")).Problem("logins_failing")
		s.Must(os.Rename(keys+".away", keys))
		s.Responds(s.Brokers[0].HTTP(), "/readyz", http.StatusOK, "")
		failing()
		cleared()
	})
}
