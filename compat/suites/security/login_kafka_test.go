package security

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

var recordLogins = flag.Bool("record-logins", false, "record the responses to logins from Apache Kafka")

const (
	loginsGolden      = "testdata/logins.golden"
	loginsDifferences = "testdata/logins.differences"
)

// loginComparison runs the cases of login_cases_test.go against Sluice or Kafka, with one configuration.
type loginComparison struct {
	t                               *testing.T
	plaintext, sasl, reauth, mutual string // listener addresses
	ca                              *testcert.CA
	issuer                          jwtIssuer
	results                         map[string]string
}

func (k *loginComparison) start() {
	t := k.t
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	failOn(t, os.WriteFile(jaas, []byte("// comment\nKafkaServer {\n"+loginUsers+"\n"+loginPackage+"scram.ScramLoginModule required; };\n"+
		"/* comment */ reauth.KafkaServer { "+strings.Replace(loginUsers, "carol", "dave", 1)+" };"), 0o600))
	controller := cluster.FreeAddress(t)
	listeners := fmt.Sprintf("PLAINTEXT://%s,SASL://%s,REAUTH://%s,MUTUAL://%s", k.plaintext, k.sasl, k.reauth, k.mutual)
	settings := []string{
		"listeners=" + listeners + ",CONTROLLER://" + controller, "advertised.listeners=" + listeners,
		"controller.listener.names=CONTROLLER", "controller.quorum.voters=1@" + controller,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT,REAUTH:SASL_PLAINTEXT,MUTUAL:SSL",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "connection.failed.authentication.delay.ms=0",
		"listener.name.reauth.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "listener.name.reauth.connections.max.reauth.ms=3600000",
		"listener.name.reauth.scram-sha-256.connections.max.reauth.ms=1", "delegation.token.secret.key=secret",
		"listener.name.sasl.oauthbearer.sasl.jaas.config=" + loginPackage + "oauthbearer.OAuthBearerLoginModule required;",
		"listener.name.sasl.oauthbearer.sasl.server.callback.handler.class=" + loginPackage + "oauthbearer.OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.jwks.endpoint.url=" + k.issuer.url, "sasl.oauthbearer.clock.skew.seconds=120",
		"sasl.oauthbearer.expected.issuer=issuer", "listener.name.sasl.sasl.oauthbearer.expected.audience=other, kafka",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + k.ca.Issue(t, "broker").File,
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + k.ca.File,
		"ssl.client.auth=requested", "listener.name.mutual.ssl.principal.mapping.rules=" + loginMappingRules,
	}
	options := "-Djava.security.auth.login.config=" + jaas + " -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + k.issuer.url
	if !*recordLogins {
		// The broker binds its listeners in order, so it is ready when the last one is.
		cluster.Start(t, cluster.Options{
			Address: k.mutual, Overrides: append(settings, "sluice.http.listeners="), Env: []string{"KAFKA_OPTS=" + options},
		})
		return
	}
	_, port, _ := net.SplitHostPort(k.plaintext)
	tool, dir := filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka"), t.TempDir()
	t.Cleanup(func() { failOn(t, exec.Command(tool, "stop", dir, "-9").Run()) })
	command := exec.Command(tool, "start", dir, port, strings.ReplaceAll(strings.Join(settings, "\n"), `\`, `\\`))
	command.Env = append(os.Environ(), "KAFKA_HEAP=-Xmx512M -XX:TieredStopAtLevel=1 "+options)
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

var (
	loginNoise   = regexp.MustCompile(`"Version":\d+,|,"UnknownTags":\{\}|"ThrottleMillis":0,|,"ThrottleMillis":0`)
	loginRandoms = regexp.MustCompile(`"(TokenID|HMAC)":"[^"]+"`)
	loginTimes   = regexp.MustCompile(`(Timestamp|LifetimeMillis)":[1-9]\d*`)
)

// note records a response. Times become durations from now, rounded to half an hour.
func (k *loginComparison) note(name string, resp kmsg.Response) {
	switch resp := resp.(type) {
	case nil:
		k.results[name] = "no response"
		return
	case *kmsg.SASLHandshakeResponse:
		slices.Sort(resp.SupportedMechanisms)
	case *kmsg.ApiVersionsResponse:
		k.results[name] = fmt.Sprint("ErrorCode:", resp.ErrorCode)
		return
	}
	encoded, err := json.Marshal(resp)
	failOn(k.t, err)
	text := loginRandoms.ReplaceAllString(loginNoise.ReplaceAllString(string(encoded), ""), `"$1":random`)
	k.results[name] = loginTimes.ReplaceAllStringFunc(text, func(member string) string {
		field, digits, _ := strings.Cut(member, ":")
		ms, _ := strconv.ParseInt(digits, 10, 64)
		if strings.HasPrefix(field, "Timestamp") {
			ms -= time.Now().UnixMilli()
		}
		return fmt.Sprint(field, ":", (time.Duration(ms) * time.Millisecond).Round(30*time.Minute))
	})
}

// try runs a case on a new connection, and records its last response and whether Metadata is served afterwards.
func (k *loginComparison) try(name, address string, run func(frameConn) kmsg.Response) {
	c := dialFrames(k.t, address)
	k.note(name, run(c))
	k.results[name] += fmt.Sprint(" served=", c.served())
}

func readLogins(t *testing.T, file string) map[string]string {
	text, err := os.ReadFile(file)
	failOn(t, err)
	results := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		if name, result, ok := strings.Cut(strings.TrimSpace(line), " => "); ok {
			results[name] = result
		}
	}
	return results
}

// runLogins returns the result of each case by its name.
func runLogins(t *testing.T) map[string]string {
	k := &loginComparison{
		t: t, ca: testcert.NewCA(t), issuer: newJWTIssuer(t), results: make(map[string]string),
		plaintext: cluster.FreeAddress(t), sasl: cluster.FreeAddress(t), reauth: cluster.FreeAddress(t), mutual: cluster.FreeAddress(t),
	}
	k.start()
	for _, cases := range []func(){
		k.credentials, k.order, k.passwords, k.oauth, k.reauthentication, k.createTokens, k.useToken, k.certificates,
	} {
		cases()
	}
	return k.results
}

// TestLoginsRow63 compares the responses of the SASL, SCRAM and token APIs with those of Kafka.
func TestLoginsRow63(t *testing.T) {
	if *recordLogins {
		results := runLogins(t)
		text := "# Responses of Apache Kafka 4.4.0, from go test ./compat/suites/security -run TestLogins -record-logins.\n"
		for _, name := range slices.Sorted(maps.Keys(results)) {
			text += name + " => " + results[name] + "\n"
		}
		failOn(t, os.WriteFile(loginsGolden, []byte(text), 0o644))
		return
	}
	bubble.Test(t, func(t *testing.T) {
		results, want := runLogins(t), readLogins(t, loginsGolden)
		for name, ours := range readLogins(t, loginsDifferences) {
			if want[name] == ours {
				t.Errorf("%s is listed as a difference but equals Kafka's response", name)
			}
			want[name] = ours
		}
		for _, name := range slices.Sorted(maps.Keys(results)) {
			if results[name] != want[name] {
				t.Errorf("%s => %s\nwant %s", name, results[name], want[name])
			}
		}
		if len(want) != len(results) {
			t.Errorf("ran %d cases, but %d are recorded", len(results), len(want))
		}
	})
}
