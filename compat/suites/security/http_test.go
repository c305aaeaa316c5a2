package security

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
	"github.com/sluicelog/sluice/txn/twophase"
)

// httpCaller sends requests to one listener. A request is a path for GET, or a path, a space and a body for POST.
type httpCaller struct {
	t                   *testing.T
	base, authorization string
	tls                 *tls.Config
}

func (c httpCaller) basic(credentials string) httpCaller {
	c.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
	return c
}

func (c httpCaller) send(request string) (int, string) {
	c.t.Helper()
	path, body, post := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.base+path, strings.NewReader(body))
	noError(c.t, err)
	if post {
		req.Method = http.MethodPost
	}
	if c.authorization != "" {
		req.Header.Set("Authorization", c.authorization)
	}
	resp, err := process.HTTPClient(c.tls).Transport.RoundTrip(req)
	noError(c.t, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	noError(c.t, err)
	return resp.StatusCode, string(text)
}

func (c httpCaller) expect(request string, status int, text string) string {
	c.t.Helper()
	got, body := c.send(request)
	if got != status || !strings.Contains(body, text) {
		c.t.Fatalf("%s: got %d %s, want %d with %q", request, got, body, status, text)
	}
	return body
}

func (c httpCaller) await(request string, status int, text string) (body string) {
	c.t.Helper()
	site.Poll(c.t, request+" "+http.StatusText(status)+" "+text, func() bool {
		var got int
		got, body = c.send(request)
		return got == status && strings.Contains(body, text)
	})
	return body
}

func jsonString(body, field string) string {
	return regexp.MustCompile(`"` + field + `": "([^"]*)"`).FindStringSubmatch(body)[1]
}

func TestHTTPUsesKafkaUsersAndACLs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		file := saslEverywhere + peerSecretSetting(t) + "transaction.two.phase.commit.enable=true\ntransaction.state.log.num.partitions=2\n" +
			"sluice.http.records=all\nssl.keystore.location=" + ca.Issue(t, "broker").File + "\nssl.truststore.location=" + ca.File
		nodes := tlsNodes(t, 3, file, file, file+"\nsluice.http.allow.anonymous=true")
		tlsStart(t, nodes)
		kafka := nodes[0].client(t, ca.Client(), plainAdmin)
		createOrders(t, kafka)
		// No Kafka listener accepts a certificate as a login, so this one counts for nothing.
		anonymous := httpCaller{t: t, base: nodes[1].https, tls: ca.Client(ca.Issue(t, "admin"))}
		admin, alice := anonymous.basic("admin:admin-pass"), anonymous.basic("alice:alice-pass")
		monitor := httpCaller{t: t, base: nodes[1].monitoring}

		const byKey, txn = "/api/v1/topics/orders/keys/k", "/api/v1/transactions/tx"
		records := []string{byKey, byKey + "?format=ndjson", "/api/v1/topics/orders/partitions/0/records/0",
			"/api/v1/messages/" + jsonString(admin.await(byKey, 200, "an order"), "id")}
		for _, request := range append(records, "/api/v1/topics/missing/keys/k", txn, txn+"/prepare {}", txn+"/complete {}", "/debug/pprof/") {
			anonymous.expect(request, 401, "send Basic credentials, or set sluice.http.allow.anonymous")
			alice.expect(request, 403, "AUTHORIZATION_FAILED")
			monitor.basic("admin:admin-pass").expect(request, 404, "page not found")
		}
		for _, path := range []string{"/livez", "/readyz", "/metrics", "/api/v1/safe-to-restart"} {
			anonymous.await(path, 200, "")
			monitor.await(path, 200, "")
		}
		for _, header := range []string{anonymous.basic("admin:wrong").authorization, "Basic !", "Bearer a.b.c"} {
			httpCaller{t, anonymous.base, header, anonymous.tls}.expect(byKey, 401, "invalid credentials")
		}
		nodes[1].awaitLog(t, `"Basic"`)
		admin.expect("/debug/pprof/", 200, "goroutine")
		httpCaller{t: t, base: nodes[2].https, tls: ca.Client()}.await(byKey, 403, "TOPIC_AUTHORIZATION_FAILED")

		revoke := grantLiteral(t, kafka, kadm.NewACLs().Allow("User:alice").Topics("orders").Operations(kadm.OpRead))
		for _, request := range records {
			alice.await(request, 200, "an order")
		}
		revoke()
		alice.await(byKey, 403, "")

		producer := nodes[0].client(t, ca.Client(), plainAdmin, kgo.TransactionalID("tx"))
		noError(t, producer.BeginTransaction())
		produceOrder(t, producer)
		admin.await("/api/v1/transactions", 200, "orders-0")
		if body := alice.expect("/api/v1/transactions", 200, ""); strings.TrimSpace(body) != "[]" {
			t.Errorf("alice sees transactions: %s", body)
		}
		grantLiteral(t, kafka, kadm.NewACLs().Allow("User:alice").TransactionalIDs("tx").Operations(kadm.OpWrite))
		alice.await(txn, 200, `"partitions": []`)
		alice.expect(txn+"/prepare {}", 403, "TwoPhaseCommit")
		twoPhase := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{ // kadm does not know the operation.
			ResourceType: kmsg.ACLResourceTypeTransactionalId, ResourceName: "tx", ResourcePatternType: kadm.ACLPatternLiteral,
			Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperation(acl.TwoPhaseCommit), PermissionType: kmsg.ACLPermissionTypeAllow,
		}}}
		_, err := twoPhase.RequestWith(t.Context(), kafka)
		noError(t, err)
		token := jsonString(alice.await(txn+"/prepare {}", 200, ""), "token")
		alice.expect(txn+`/complete {"outcome": "commit", "token": "`+token+`"}`, 200, "committed")

		// The Go client for two-phase commit takes the same options as any Kafka client.
		phases, err := twophase.New(kgo.SeedBrokers(nodes[0].Address()), process.KafkaTLS(ca.Client()), plainAdmin)
		noError(t, err)
		defer phases.Close()
		producer = nodes[0].client(t, ca.Client(), plainAdmin, kgo.TransactionalID("tx2"))
		noError(t, producer.BeginTransaction())
		produceOrder(t, producer)
		_, err = phases.Prepare(t.Context(), producer)
		noError(t, err)
		admin.await("/api/v1/transactions?state=prepared", 200, "tx2")
	})
}

func TestHTTPClientCertificates(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		nodes := tlsNodes(t, 1, mutualTLS(ca, ca.Issue(t, "broker")))
		tlsStart(t, nodes)
		for client, status := range map[*tls.Config]int{
			ca.Client(ca.Issue(t, "admin")): 404, ca.Client(ca.Issue(t, "alice")): 403, ca.Client(): 401,
		} {
			caller := httpCaller{t: t, base: nodes[0].https, tls: client}
			caller.await("/readyz", 200, "")
			caller.expect("/api/v1/topics/missing/keys/k", status, "")
			caller.expect("/api/v1/topics/missing", status, "")
		}
	})
}

func TestHTTPBearerTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		key := jose.JSONWebKey{Key: ca.Issue(t, "issuer").TLS.PrivateKey, KeyID: "1"}
		jwks, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
		noError(t, err)
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
		noError(t, err)
		nodes := tlsNodes(t, 1, saslEverywhere+"ssl.keystore.location="+ca.Issue(t, "broker").File+`
sasl.enabled.mechanisms=OAUTHBEARER
sasl.oauthbearer.expected.issuer=issuer
sasl.oauthbearer.expected.audience=sluice
sasl.oauthbearer.jwks.endpoint.url=file://`+tlsFile(t, string(jwks)))
		tlsStart(t, nodes)
		for _, c := range []struct {
			user     string
			lifetime time.Duration
			status   int
		}{{"admin", time.Hour, 404}, {"alice", time.Hour, 403}, {"admin", -time.Hour, 401}} {
			token, err := jwt.Signed(signer).Claims(jwt.Claims{
				Subject: c.user, Issuer: "issuer", Audience: jwt.Audience{"sluice"},
				IssuedAt: jwt.NewNumericDate(time.Now().Add(-2 * time.Hour)), Expiry: jwt.NewNumericDate(time.Now().Add(c.lifetime)),
			}).Serialize()
			noError(t, err)
			caller := httpCaller{t, nodes[0].https, "Bearer " + token, ca.Client()}
			caller.await("/readyz", 200, "")
			caller.expect("/api/v1/topics/missing/keys/k", c.status, "")
			caller.expect("/api/v1/topics/missing", c.status, "")
		}
	})
}
