package security

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

func startACLBroker(t *testing.T, overrides ...string) (aclCluster, *cluster.Broker, httpCaller) {
	address := cluster.FreeAddress(t)
	overrides = append(overrides, "sluice.http.listeners="+address)
	b := cluster.Start(t, cluster.Options{Overrides: append(aclSettings("old"), overrides...), ReadyWithin: time.Minute})
	return aclCluster{t, []*cluster.Broker{b}, topicIDs{}}, b, httpCaller{t: t, base: "http://" + address}
}

// TestSASLSettingsAtRunTime replaces a PLAIN user and enables SCRAM.
//
// Dynamic settings: sasl.jaas.config, sasl.enabled.mechanisms, principal.builder.class.
func TestSASLSettingsAtRunTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, b, web := startACLBroker(t)
		admin := c.as("admin", 1)
		alter := func(setting string, want *kerr.Error) {
			admin.expect(c.alteration(kmsg.ConfigResourceTypeBroker, "1", "listener.name.plaintext."+setting), want)
		}
		for _, invalid := range list("plain.sasl.jaas.config=nonsense sasl.enabled.mechanisms=GSSAPI principal.builder.class=com.example.Builder") {
			alter(invalid, kerr.InvalidRequest)
		}
		awaitLogin(t, b.Address(), plainLogin("old"), true)
		admin.succeed(upsertUsers(t, "hashed"))
		alter("sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", nil)
		alter(`plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_new="`+loginPassword+`";`, nil)
		for range 2 {
			awaitLogin(t, b.Address(), plainLogin("new"), true)
			awaitLogin(t, b.Address(), scramLogin("hashed"), true)
			awaitLogin(t, b.Address(), plainLogin("old"), false)
			web.basic("old:"+loginPassword).expect("/api/v1/transactions", http.StatusUnauthorized, "")
			for _, series := range []string{
				`"PLAINTEXT",mechanism="SCRAM-SHA-256",outcome="success"`, `"PLAINTEXT",mechanism="PLAIN",outcome="failure"`,
				`"HTTP",mechanism="Basic",outcome="failure"`,
			} {
				web.expect("/metrics", http.StatusOK, "sluice_logins_total{listener="+series+"} 1\n")
			}
			b.Kill()
			b.Restart()
		}
		if strings.Contains(b.Output(), "user_new") {
			t.Error("the broker logged the JAAS entry")
		}
	})
}

// TestConnectionLimits checks only lower bounds on time, which hold on a slow machine too.
//
// Dynamic settings: max.connection.creation.rate.
func TestConnectionLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, b, web := startACLBroker(t, "quota.window.num=1", "sluice.http.max.connections=2")
		admin := c.as("admin", 1)
		set := func(setting string) { admin.succeed(c.alteration(kmsg.ConfigResourceTypeBroker, "1", setting)) }
		served := func() bool { return dialFrames(t, b.Address()).call(&kmsg.ApiVersionsRequest{}) != nil }
		for _, key := range list("max.connection.creation.rate listener.name.plaintext.max.connection.creation.rate") {
			set(key + "=10")
			start := time.Now()
			for range 16 {
				if !served() {
					t.Fatalf("%s: a connection was closed instead of delayed", key)
				}
			}
			if took := time.Since(start); took < 500*time.Millisecond {
				t.Errorf("%s: 16 connections in %v", key, took)
			}
			set(key + "=2147483647")
		}
		if set("listener.name.plaintext.max.connections=1"); served() {
			t.Error("a connection above the listener's limit was served")
		}
		set("listener.name.plaintext.max.connections=1000")

		c.sluice("admin", 0, "updated", "quota set ip=127.0.0.1 connection_creation_rate=1")
		for range 30 {
			dialFrames(t, b.Address())
		}
		site.Poll(t, "the IP quota", func() bool { return strings.Contains(b.Output(), "connection_creation_rate quota") })

		address := strings.TrimPrefix(web.base, "http://")
		oldest := dialFrames(t, address)
		dialFrames(t, address)
		if metrics := web.expect("/metrics", http.StatusOK, "sluice_http_connections_dropped_total"); oldest.roundTrip(nil) != nil ||
			strings.Contains(metrics, "sluice_http_connections_dropped_total 0") {
			t.Error("the scrape did not replace an idle HTTP connection")
		}
	})
}

func TestWarningsAboutLocalUsersOnBinary(t *testing.T) {
	t.Parallel()
	ca, address := testcert.NewCA(t), cluster.FreeAddress(t)
	settings := []string{
		"listeners=SSL://" + address, "advertised.listeners=SSL://" + address,
		"ssl.client.auth=required", "ssl.keystore.location=" + ca.Issue(t, "broker").File, "ssl.truststore.location=" + ca.File,
	}
	secret := tlsFile(t, "the secret of this test's brokers")
	noError(t, os.Chmod(secret, 0o644))
	for warning, overrides := range map[string][]string{
		"any local process can join":                             settings,
		"sluice.peer.secret.file is readable by all local users": {"sluice.peer.secret.file=" + secret},
	} {
		n := tlsNode{Broker: cluster.NewSeveral(t, 3, cluster.Options{Overrides: overrides})[0]}
		noError(t, n.Launch())
		n.awaitLog(t, warning)
	}

	_, b, _ := startACLBroker(t)
	const exposed = "all local users can read the records"
	if b.Kill(); strings.Contains(b.Output(), exposed) {
		t.Error("a new data directory is reported as world-readable")
	}
	noError(t, os.Chmod(b.DataDir(), 0o755))
	noError(t, os.Chmod(b.DataDir()+"/LOCK", 0o644))
	b.Restart()
	site.Poll(t, "the warning", func() bool { return strings.Contains(b.Output(), exposed) })
}
