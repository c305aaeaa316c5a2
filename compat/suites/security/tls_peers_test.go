package security

import (
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// saslEverywhere is the security part of a Kafka node whose listeners are all SASL_SSL, without its key material.
const saslEverywhere = tlsAuthorizer + `process.roles=broker,controller
listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SASL_SSL
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.client.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="admin" password="admin-pass" user_admin="admin-pass" user_alice="alice-pass";
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="admin" password="admin-pass" user_admin="admin-pass";
super.users=User:admin
`

var plainAdmin = kgo.SASL(plain.Auth{User: "admin", Pass: "admin-pass"}.AsMechanism())

func peerSecretSetting(t *testing.T) string {
	return "sluice.peer.secret.file=" + tlsFile(t, "the secret of this test's brokers\n") + "\n"
}

// TestKafkaConfigurationStartsUnchangedOnBinary uses a Latin-1 file, config providers, and stores that keytool wrote. Their
// certificate has no alternative names.
func TestKafkaConfigurationStartsUnchangedOnBinary(t *testing.T) {
	t.Parallel()
	stores := strings.NewReplacer(
		"STORES", filepath.Join(cluster.Root(), "cmd/sluice/broker/access/keystore/testdata"),
		"SECRETS", tlsFile(t, "store=store-pass\nkey=key-pass\n"),
	).Replace("# Schl\xfcssel" + `
config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1
ssl.keystore.location=STORES/keytool.jks
ssl.keystore.password=${file:SECRETS:store}
ssl.key.password=${file:SECRETS:key}
ssl.truststore.type=PKCS12
ssl.truststore.location=STORES/trust.p12
ssl.truststore.password=${file:SECRETS:store}
`)
	file := saslEverywhere + stores
	oauth := file + "sasl.mechanism.controller.protocol=OAUTHBEARER\n"
	if n := tlsNodes(t, 3, oauth, oauth, oauth)[0]; n.TryRestart() == nil || !strings.Contains(n.Output(), "set sluice.peer.secret.file") {
		t.Fatal("a broker without a password or the secret must exit and name the setting")
	}
	tlsStart(t, tlsNodes(t, 1, file))

	nodes := tlsNodes(t, 3, file, file, file)
	tlsStart(t, nodes)
	client := nodes[0].client(t, &tls.Config{InsecureSkipVerify: true}, plainAdmin) // Go requires alternative names.
	createOrders(t, client)
	for _, n := range nodes[1:] {
		n.Kill()
		produceOrder(t, client)
		n.Restart()
	}
	properties := tlsFile(t, stores+`security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin-pass";`)
	out, err := site.Command(t, "topic", "list", "-b", nodes[0].Address(), "--command-config", properties).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "orders") {
		t.Errorf("sluice topic list: %v\n%s", err, out)
	}
	if strings.Contains(nodes[0].Output(), "-pass") {
		t.Error("the broker logged a password")
	}
}

func TestPeersWithServerOnlyCertificates(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		id := ca.Issue(t, "broker", func(c *x509.Certificate) {
			c.ExtKeyUsage, c.DNSNames, c.IPAddresses = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, []string{"other"}, nil
		})
		file := saslEverywhere + peerSecretSetting(t) +
			"ssl.endpoint.identification.algorithm=\nssl.keystore.location=" + id.File + "\nssl.truststore.location=" + ca.File
		nodes := tlsNodes(t, 3, file, file, file, file+"\nsluice.peer.secret.file="+tlsFile(t, "the secret of another cluster"))
		tlsStart(t, nodes[:3])
		createOrders(t, nodes[0].client(t, &tls.Config{RootCAs: ca.Pool(), ServerName: "other"}, plainAdmin))
		noError(t, nodes[3].Launch())
		nodes[3].awaitLog(t, "the secrets differ")
	})
}

// mutualTLS configures a broker whose clients and peers log in with certificates.
func mutualTLS(ca *testcert.CA, id *testcert.Identity) string {
	return tlsAuthorizer + `listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL
ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/
super.users=User:broker;User:admin
ssl.keystore.location=` + id.File + "\nssl.truststore.location=" + ca.File + "\n"
}

func TestPeerCertificateNeedsClusterAction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		const open = "allow.everyone.if.no.acl.found=true\nbroker.session.timeout.ms=2000"
		file := mutualTLS(ca, ca.Issue(t, "broker")) + open
		// The fourth broker is not among the voters, so it must advertise the name in its certificate, not its IP address.
		fourth := ca.Issue(t, "fourth", func(c *x509.Certificate) { c.IPAddresses = nil })
		nodes := tlsNodes(t, 3, file, file, file, mutualTLS(ca, fourth)+open)
		tlsStart(t, nodes[:3])
		admin := nodes[0].client(t, ca.Client(ca.Issue(t, "admin")))
		brokers := func(n int) func() bool {
			return func() bool {
				resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), admin.SeedBrokers()[0])
				return err == nil && len(resp.Brokers) == n
			}
		}
		noError(t, nodes[3].Launch())
		nodes[0].awaitLog(t, "User:fourth")
		nodes[3].awaitLog(t, "failed to authenticate with another broker")
		site.Poll(t, "three brokers", brokers(3))

		revoke := grantLiteral(t, admin, kadm.NewACLs().Allow("User:fourth").Clusters().Operations(kadm.OpClusterAction))
		noError(t, nodes[3].AwaitReady())
		site.Poll(t, "the fourth broker joins", brokers(4))
		revoke()
		site.Poll(t, "the fourth broker is disconnected", brokers(3))
	})
}

// certifiedAs returns a site whose commands log in with a certificate.
func certifiedAs(t *testing.T, s *site.Site, ca *testcert.CA, name string) *site.Site {
	return s.With("--command-config", tlsFile(t, "security.protocol=SSL\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n"+
		"ssl.keystore.location="+ca.Issue(t, name).File+"\nssl.truststore.location="+ca.File))
}

// TestNamesOfRunningBrokersCannotBeBlocked has brokers with their own names, which only ACLs admit in the end.
func TestNamesOfRunningBrokersCannotBeBlocked(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		names := []string{"b1", "b2", "b3"}
		var files []string
		for _, name := range names {
			files = append(files, mutualTLS(ca, ca.Issue(t, name))+"super.users=User:admin;User:b1;User:b2;User:b3\n")
		}
		nodes := tlsNodes(t, 3, files...)
		tlsStart(t, nodes)
		all := site.Of(t, nodes[0].Broker, nodes[1].Broker, nodes[2].Broker)
		s := certifiedAs(t, all, ca, "admin")
		s.Sluice("acl create --principal b1 --principal b2 --principal b3 --principal carol --operation ClusterAction --cluster")
		for _, n := range nodes {
			s.Healthy()
			n.Override("super.users=User:admin")
			n.Restart()
		}
		s.Healthy()

		for _, name := range names {
			s.Expect(5, "name of a running broker", "user block "+name)
			s.Expect(5, "name of a running broker", "apply -f "+tlsFile(t, "acls: [{principal: "+name+", blocked: true}]"))
		}
		s.Sluice("user block carol")
		s.Healthy()
		carol := certifiedAs(t, all, ca, "carol")
		s.Eventually(func() error {
			_, err := carol.Match(5, `^sluice: "User:carol" is blocked; an administrator`, "topic list")
			return err
		})

		nodes[2].Kill()
		s.Await("blocked user b3", "user block b3")
	})
}

// TestBlockOfThePeersNameKeepsTheClusterWhole has a stored block of the name that the brokers share, as release 0.6 allowed.
// The brokers get that name after the block. First super.users admits it, and then only an ACL.
func TestBlockOfThePeersNameKeepsTheClusterWhole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := mutualTLS(ca, ca.Issue(t, "broker")) + "super.users=User:admin;User:broker;User:next\n"
		nodes := tlsNodes(t, 3, file, file, file)
		tlsStart(t, nodes)
		s := certifiedAs(t, site.Of(t, nodes[0].Broker, nodes[1].Broker, nodes[2].Broker), ca, "admin")
		s.Expect(5, "name of a running broker", "user block broker")
		s.Sluice("acl create --principal next --operation ClusterAction --cluster")
		s.Sluice("user block next")
		for _, setting := range []string{"ssl.keystore.location=" + ca.Issue(t, "next").File, "super.users=User:admin"} {
			for _, n := range nodes {
				s.Healthy()
				n.Override(setting)
				n.Restart()
			}
		}
		time.Sleep(15 * time.Second)
		s.Healthy()
		s.Sluice("user unblock next")
	})
}
