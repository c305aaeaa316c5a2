package security

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// TestClientsCAExpires gives clients a CA of their own, which expires before their certificates.
func TestClientsCAExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers := testcert.NewCA(t)
		own := brokers.Issue(t, "broker")
		app := brokers.Issue(t, "app")
		clients := brokers.Issue(t, "clients-ca", func(c *x509.Certificate) {
			c.IsCA, c.BasicConstraintsValid = true, true
			c.KeyUsage = x509.KeyUsageCertSign
		})
		signByClientsCA := func(id *testcert.Identity, lasts time.Duration) []byte {
			c := *id.TLS.Leaf
			c.NotAfter = time.Now().Add(lasts)
			der, err := x509.CreateCertificate(rand.Reader, &c, clients.TLS.Leaf, c.PublicKey, clients.TLS.PrivateKey)
			site.Must(t, err)
			return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		}
		trusted := slices.Concat(brokers.PEM, signByClientsCA(clients, 20*time.Second))
		truststore := tlsFile(t, string(trusted))

		nodes := tlsNodes(t, 1, "listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL\nssl.client.auth=required\n"+
			"ssl.keystore.location="+own.File+"\nssl.truststore.location="+truststore+"\n")
		tlsStart(t, nodes)
		as := func(keystore string) *site.Site {
			settings := "security.protocol=SSL\nssl.truststore.location=" + brokers.File + "\nssl.keystore.location=" + keystore
			return site.Of(t, nodes[0].Broker).With("--command-config", tlsFile(t, settings))
		}
		operator := as(own.File)
		client := as(tlsFile(t, string(app.KeyPEM)+string(signByClientsCA(app, time.Hour))))

		operator.NoProblems() // No client has used the CA.
		client.Sluice("topic list")
		operator.Await(`warning: CA "CN=clients-ca" in the truststore of listener CLIENT expires .*reported by broker 1`, "cluster health")

		time.Sleep(20 * time.Second)
		if client.Try("topic list --timeout 3s").Err() == nil {
			t.Fatal("the client of an expired CA was admitted")
		}
		operator.Await(`warning: CA "CN=clients-ca" .* expired`, "cluster health")
		operator.Await(`(?s)"CN=app" depends on the authority certificate "CN=clients-ca".*renew that CA`, "cluster clients")

		renewed := signByClientsCA(clients, 365*24*time.Hour)
		site.Must(t, os.WriteFile(truststore, slices.Concat(trusted, renewed), 0o600))
		operator.NoProblems()
		client.Sluice("topic list")
	})
}
