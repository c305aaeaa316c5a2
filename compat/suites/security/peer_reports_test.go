package security

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func TestHealthNamesARejectedBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		right := secretFile(t, "right")
		s := site.Start(t, 3, right)
		s.Sluice("topic create orders -p 3 -r 3")
		s.Healthy()
		others := site.Of(t, s.Brokers[:2]...)
		const restart = "restart broker 3 with its data directory"
		awaitHealth := func(wanted, unwanted string) {
			t.Helper()
			others.Eventually(func() error {
				report, err := others.Match(1, wanted, "cluster health")
				if err == nil && strings.Contains(report, unwanted) {
					return fmt.Errorf("health says %q:\n%s", unwanted, report)
				}
				return err
			})
		}

		s.Stop(3)
		awaitHealth(restart, "reject")

		s.Brokers[2].Override(secretFile(t, "wrong"))
		s.Must(s.Brokers[2].Launch())
		cleared := others.Problem("peer_rejected")
		awaitHealth("(?s)broker 3 is running but fenced.*give node 3 the peer credentials", restart)

		s.Brokers[2].Override(right)
		s.Start(3)
		cleared()
		s.Healthy()
	})
}

// Three brokers use one certificate on two listeners each. Their peers encrypt, so those are not listed as open.
func TestOneCertificateHasOneWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		id := ca.Issue(t, "broker", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(24 * time.Hour) })
		s := site.New(t, 3, cluster.Options{Overrides: []string{
			secretFile(t, "only"), "ssl.keystore.location=" + id.File, "ssl.truststore.location=" + ca.File,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,ONE:SSL,TWO:SSL,CONTROLLER:PLAINTEXT",
		}})
		for _, b := range s.Brokers {
			b.Override(fmt.Sprintf("listeners=PLAINTEXT://%s,ONE://%s,TWO://%s", b.Address(), cluster.FreeAddress(t), cluster.FreeAddress(t)))
		}
		s.Start()
		s.Healthy()

		report := s.Expect(0, `warning: a certificate in the keystore of listener ONE, TWO expires .*broker 1,2,3\)`, "cluster health")
		if strings.Count(report, "expires") != 1 || strings.Contains(report, "listener peer") {
			t.Error(report)
		}
	})
}

func TestTakeOverOfNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, withAuthorizer, "super.users=User:ANONYMOUS")
		s.Expect(0, "nothing to take over", "acl take-over --no-author")
		s.Expect(0, "nothing to take over", "acl take-over --principal ANONYMOUS")
		s.Expect(3, "nothing matches", "acl take-over --principal misspelled")
		s.Expect(3, "nothing named", "acl take-over --no-author --topic misspelled")
	})
}
