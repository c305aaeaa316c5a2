package security

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// rollingCluster is three brokers, perhaps with a dedicated controller, to which a producer writes all the time.
type rollingCluster struct {
	*site.Site
	nodes     []*cluster.Broker // the controller, if any, is the first
	listeners map[*cluster.Broker]string
	file      string // the configuration of all nodes
	written   atomic.Int64
}

func startRolling(t *testing.T, separate bool, settings ...string) *rollingCluster {
	t.Helper()
	c := &rollingCluster{listeners: map[*cluster.Broker]string{}, file: tlsFile(t, strings.Join(settings, "\n")+"\n")}
	o := cluster.Options{ReadyWithin: site.Patience, Args: []string{c.file}, Overrides: []string{"broker.session.timeout.ms=2000"}}
	if separate {
		controllers, brokers := cluster.NewSeparate(t, 1, 3, o)
		c.Site, c.nodes = site.Of(t, brokers...), append(controllers, brokers...)
	} else {
		c.nodes = cluster.NewSeveral(t, 3, o)
		c.Site = site.Of(t, c.nodes...)
	}
	for _, b := range c.Brokers {
		if c.listeners[b] = "listeners=PLAINTEXT://" + b.Address(); !separate {
			c.listeners[b] += ",CONTROLLER://" + b.Peer()
			b.Override(c.listeners[b])
			b.Override("controller.listener.names=CONTROLLER")
			b.Override("sluice.peer.listener=")
		}
	}
	cluster.StartAll(t, c.nodes)
	c.Bootstrap = c.Servers()
	c.Await("", "topic create orders -p 1 -r 3 --if-not-exists")
	return c
}

// underLoad runs steps while records are written. No write may fail, and each must be stored once.
func (c *rollingCluster) underLoad(steps func()) {
	c.T.Helper()
	client := c.Connect(kgo.RecordDeliveryTimeout(site.Patience))
	ctx, stop := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			written := c.written.Load()
			record := &kgo.Record{Topic: "orders", Value: []byte(strconv.FormatInt(written, 10))}
			if err := client.ProduceSync(context.Background(), record).FirstErr(); err != nil || record.Offset != written {
				c.T.Errorf("write %d: offset %d: %v", written, record.Offset, err)
				return
			}
			c.written.Add(1)
		}
	})
	c.awaitWrite()
	steps()
}

// awaitWrite waits until the producer of underLoad has written another record.
func (c *rollingCluster) awaitWrite() {
	c.T.Helper()
	before := c.written.Load()
	c.Poll("another write", func() bool { return c.written.Load() > before })
}

// configure adds settings to the file of all nodes.
func (c *rollingCluster) configure(settings ...string) (undo func()) {
	before, err := os.ReadFile(c.file)
	c.Must(err)
	c.Must(os.WriteFile(c.file, []byte(string(before)+strings.Join(settings, "\n")+"\n"), 0o600))
	return func() { c.Must(os.WriteFile(c.file, before, 0o600)) }
}

// roll changes the file of all nodes, and then restarts each when both gates allow it.
func (c *rollingCluster) roll(settings ...string) {
	c.T.Helper()
	c.configure(settings...)
	c.Healthy()
	for _, b := range c.nodes {
		c.Responds(b.HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "")
		c.Must(b.Stop())
		c.Must(b.Launch())
		c.Healthy()
		_, err := site.Get(b.HTTP(), "/readyz")
		c.Must(err)
		c.awaitWrite()
	}
}

// rejects checks that a broker with these settings stays out, and says why.
func (c *rollingCluster) rejects(settings ...string) {
	c.T.Helper()
	b := c.Brokers[2]
	c.Must(b.Stop())
	for _, setting := range settings {
		b.Override(setting)
	}
	before := len(b.Output())
	c.Must(b.Launch())
	c.Poll("the rejection", func() bool {
		return strings.Contains(b.Output()[before:], "cluster and security settings") ||
			strings.Contains(b.Output()[before:], "failed to authenticate with another broker")
	})
	if strings.Contains(b.Output()[before:], "peer is up") {
		c.T.Errorf("a broker with the old settings has connected:\n%s", b.Output()[before:])
	}
}

func peerStores(t *testing.T) []string {
	ca := testcert.NewCA(t)
	return []string{"ssl.keystore.location=" + ca.Issue(t, "broker").File, "ssl.truststore.location=" + ca.File}
}

func secretFile(t *testing.T, name string) string {
	return "sluice.peer.secret.file=" + tlsFile(t, "the "+name+" secret of the brokers")
}

// TestTLSBetweenBrokersAsInKafka adds a TLS listener, and then makes it the inter-broker listener.
func TestTLSBetweenBrokersAsInKafka(t *testing.T) {
	t.Parallel()
	for _, separate := range []bool{false, true} {
		t.Run(fmt.Sprint("separate=", separate), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startRolling(t, separate, secretFile(t, "only"))
				c.underLoad(func() {
					for b, listeners := range c.listeners {
						b.Override(listeners + ",SSL://" + cluster.FreeAddress(t))
					}
					c.roll(append(peerStores(t), "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL")...)
					c.roll("inter.broker.listener.name=SSL")
					c.rejects("inter.broker.listener.name=PLAINTEXT", c.listeners[c.Brokers[2]])
				})
			})
		})
	}
}

func TestChangePeerSecurityByRollingRestart(t *testing.T) {
	t.Parallel()
	protocol := func(p string) string { return "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:" + p }
	password := func(p string) string {
		return "listener.name.controller.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule " +
			"required username=quorum password=" + p + ";"
	}
	scram := append(peerStores(t), "sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.mechanism.controller.protocol=SCRAM-SHA-256")
	for name, change := range map[string]struct {
		separate            bool
		both, before, after []string
	}{
		"secret":   {before: []string{secretFile(t, "old")}, after: []string{secretFile(t, "new")}},
		"password": {both: append(slices.Clone(scram), protocol("SASL_PLAINTEXT")), before: []string{password("old")}, after: []string{password("new")}},
		"nothing to SASL_SSL": {
			separate: true, both: append(slices.Clone(scram), password("any")),
			before: []string{protocol("PLAINTEXT")}, after: []string{protocol("SASL_SSL")},
		},
		"secret to certificates": {
			both: peerStores(t), before: []string{protocol("PLAINTEXT"), secretFile(t, "old")}, after: []string{protocol("SSL"), "sluice.peer.secret.file="},
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startRolling(t, change.separate, slices.Concat(change.both, change.before)...)
				c.underLoad(func() {
					c.roll(append(change.after, "sluice.peer.previous.file="+tlsFile(t, strings.Join(change.before, "\n")))...)
					finished := c.Problem("previous_peer_security")
					c.roll("sluice.peer.previous.file=")
					finished()
					c.rejects(change.before...)
				})
				if name == "password" {
					c.Poll("the audit event", func() bool {
						return strings.Contains(c.Brokers[0].Output()[strings.LastIndex(c.Brokers[0].Output(), "listening for other"):], "authentication_failure")
					})
				}
			})
		})
	}
}

func TestLintNamesPeerSettingsThatCannotWork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		certificate := func(edit func(*x509.Certificate)) string {
			return "ssl.keystore.location=" + ca.Issue(t, "broker", edit).File + "\n"
		}
		usage := func(u ...x509.ExtKeyUsage) string {
			return certificate(func(c *x509.Certificate) { c.ExtKeyUsage = u })
		}
		keystore := certificate(func(*x509.Certificate) {})
		base := "ssl.truststore.location=" + ca.File + `
node.id=1
listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL
controller.quorum.voters=1@localhost:9093,2@localhost:9193,3@localhost:9293
`
		secret := peerSecretSetting(t)
		for _, c := range []struct {
			settings string
			status   int
			want     string
		}{
			{"", 0, "0 warnings"},
			{secret + usage(x509.ExtKeyUsageServerAuth), 0, "0 warnings"},
			{secret + usage(), 0, "0 warnings"},
			{usage(), 1, "does not name both usages"},
			{usage(x509.ExtKeyUsageServerAuth), 1, "extendedKeyUsage = serverAuth, clientAuth, or set sluice.peer.secret.file"},
			{secret + usage(x509.ExtKeyUsageClientAuth), 1, "not valid for servers"},
			{secret + usage(x509.ExtKeyUsageServerAuth) + "ssl.client.auth=required", 1, "not valid for clients"},
			{certificate(func(c *x509.Certificate) { c.DNSNames = []string{"other"} }), 1, "not valid for localhost"},
			{certificate(func(c *x509.Certificate) { c.DNSNames = []string{"other"} }) + "ssl.endpoint.identification.algorithm=", 0, "0 warnings"},
			{certificate(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }), 1, "expired at"},
			{certificate(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }), 1, "not valid before"},
			{"ssl.truststore.location=" + testcert.NewCA(t).File, 0, "its root CA"},
			{"controller.quorum.voters=1@localhost:9999,2@localhost:9193", 0, "has a port on which it does not listen"},
			{"controller.quorum.voters=1@localhost:9093,2@b.invalid:9093", 0, "listens for peers on loopback"},
			{"sluice.peer.previous.file=" + tlsFile(t, "sluice.peer.secrets=x"), 1, `unknown key "sluice.peer.secrets"`},
			{"sluice.peer.previous.file=" + tlsFile(t, "sluice.peer.secret.file="+tlsFile(t, "short")), 1, "needs at least 16"},
			{"sluice.peer.previous.file=" + tlsFile(t, secret), 0, "remove sluice.peer.previous.file"},
		} {
			if !strings.Contains(c.settings, "ssl.keystore.location=") {
				c.settings = keystore + c.settings
			}
			r := site.Of(t).Exec("", "config", "lint", "--data", t.TempDir(), tlsFile(t, base+c.settings))
			if text := r.Stdout + r.Stderr; r.Status != c.status || !strings.Contains(text, c.want) {
				t.Errorf("%s\nexit status %d, want %d and %q:\n%s", c.settings, r.Status, c.status, c.want, text)
			}
		}
	})
}
