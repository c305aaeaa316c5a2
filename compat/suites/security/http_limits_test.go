package security

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func TestHTTPRequiresCertificateOfSASLListener(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := saslEverywhere + peerSecretSetting(t) + "ssl.keystore.location=" + ca.Issue(t, "broker").File + "\nssl.truststore.location=" + ca.File +
			"\nlistener.name.client.ssl.client.auth=required\nsluice.http.metrics=authorized"
		strict, lax := tlsNodes(t, 1, file)[0], tlsNodes(t, 1, file+"\nsluice.http.allow.missing.certificate=true")[0]
		tlsStart(t, []tlsNode{strict, lax})
		const admin, topics = "admin:admin-pass", "/api/v1/topics"
		without, with := httpCaller{t: t, base: strict.https, tls: ca.Client()}, httpCaller{t: t, base: strict.https, tls: ca.Client(ca.Issue(t, "admin"))}
		without.await("/readyz", 200, "")
		without.basic(admin).expect(topics, 401, "sluice.http.allow.missing.certificate=true")
		without.basic(admin).expect("/topics", 403, "sluice.http.allow.missing.certificate=true")
		with.expect(topics, 401, "authentication is required")
		with.basic(admin).expect(topics, 200, "")
		httpCaller{t: t, base: lax.https, tls: ca.Client()}.basic(admin).await(topics, 200, "")

		for _, path := range []string{"/metrics", "/api/v1/safe-to-restart"} {
			without.expect(path, 401, "")
			with.basic("alice:alice-pass").expect(path, 403, "Describe")
		}
		with.basic(admin).expect("/metrics", 200, "sluice_build_info")
		httpCaller{t: t, base: strict.monitoring}.expect("/metrics", 200, "sluice_build_info")
	})
}

// TestHTTPQuotasAndFailedLogins uses rates at which no debt is repaid during the test.
func TestHTTPQuotasAndFailedLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		audit := filepath.Join(t.TempDir(), "audit.log")
		c, _, web := startACLBroker(t, "sluice.http.max.failed.logins=1", "sluice.audit.log.file="+audit)
		admin := web.basic("admin:" + loginPassword)
		admin.await(`/api/v1/topics {"name":"t","partitions":1}`, 201, "")
		c.sluice("admin", 0, "updated", "quota set user=admin producer_byte_rate=1 consumer_byte_rate=1")
		produce := func() int {
			form := url.Values{"value": {strings.Repeat("v", 1000)}, "key": {"k"}, "key-encoding": {"text"}, "value-encoding": {"text"}, "header-encoding": {"text"}}
			client := process.HTTPClient(nil)
			client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
			resp, err := client.PostForm(strings.Replace(web.base, "//", "//admin:"+url.QueryEscape(loginPassword)+"@", 1)+"/topics/t/produce", form)
			noError(t, err)
			defer resp.Body.Close()
			return resp.StatusCode
		}
		if first, second := produce(), produce(); first >= 400 || second != 429 {
			t.Errorf("two records above the quota got the statuses %d and %d", first, second)
		}
		admin.expect("/api/v1/topics/t/keys/k", 200, `"offset": 0`)
		admin.expect("/topics/t/lookup?key=k&encoding=text&download=on", 429, "exceeds its consumer_byte_rate quota")

		web.basic("x\u009b2J\u202e:wrong").expect("/api/v1/topics", 401, "")
		web.basic("y:wrong").await("/api/v1/topics", 429, "sluice.http.max.failed.logins")
		admin.expect("/api/v1/topics", 200, "")
		dialFrames(t, c.brokers[0].Address()).login(plainLogin("z\u009b2J\u202e"), 2)
		site.Poll(t, "the escaped name in the audit log", func() bool {
			text, _ := os.ReadFile(audit)
			return strings.Contains(string(text), `User:z\u009b2J\u202e`)
		})
	})
}

func TestBrokerWithoutControllerServesOnlySuperUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := saslEverywhere + peerSecretSetting(t) + "ssl.keystore.location=" + ca.Issue(t, "broker").File + "\nssl.truststore.location=" + ca.File
		nodes := tlsNodes(t, 3, file+"\nsluice.security.max.staleness.ms=3000", file, file)
		tlsStart(t, nodes)
		kafka := nodes[0].client(t, ca.Client(), plainAdmin)
		createOrders(t, kafka)
		grantLiteral(t, kafka, kadm.NewACLs().Allow("User:alice").Topics("orders").Operations(kadm.OpRead))
		const record = "/api/v1/topics/orders/partitions/0/records/0"
		alice := httpCaller{t: t, base: nodes[0].https, tls: ca.Client()}.basic("alice:alice-pass")
		served := func(user string) bool {
			c := dialFrames(t, nodes[0].Address()).withTLS(ca.Client())
			defer c.Close()
			c.handshake("PLAIN")
			c.authenticate("\x00" + user + "\x00" + user + "-pass")
			return c.call(&kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{}}) != nil
		}
		alice.await(record, 200, "an order")

		nodes[1].Kill()
		nodes[2].Kill()
		site.Poll(t, "the rejection of alice", func() bool { return !served("alice") })
		alice.await(record, 503, "sluice.security.max.staleness.ms")
		alice.await("/topics", 503, "sluice.security.max.staleness.ms")
		if !served("admin") {
			t.Error("a super user is rejected")
		}

		tlsStart(t, nodes[1:])
		site.Poll(t, "alice to be served again", func() bool { return served("alice") })
		alice.await(record, 200, "an order")
	})
}
