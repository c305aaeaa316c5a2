package authn

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/xdg-go/scram"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

const plainJAAS = "listener.name.sasl_plaintext.plain.sasl.jaas.config="

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t testing.TB, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func newStatic(t testing.TB, settings ...string) *config.Static {
	values := map[string]string{"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = value
	}
	static, _, err := config.NewStatic(config.Layer{Values: values})
	check(t, err)
	return static
}

func oauthSettings(url string, more ...string) []string {
	return append([]string{
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + url,
		"sasl.oauthbearer.expected.issuer=issuer", "sasl.oauthbearer.allow.unverified.audience=true",
	}, more...)
}

// newService returns a service whose metadata holds the users of sluice.bootstrap.scram.
func newService(t testing.TB, settings ...string) *Service {
	image, static := meta.Empty(), newStatic(t, settings...)
	s, err := Load(t.Context(), Options{
		Static: static, Clock: clock.System, Logger: slog.New(slog.DiscardHandler), Image: func() *meta.Image { return image },
	})
	check(t, err)
	for _, command := range []meta.Command{
		meta.InitCluster{ClusterID: "MkU3OEVBNTcwNTJENDM2Qg"}, meta.BootstrapScramCredentials{Credentials: s.bootstrap},
	} {
		records, _, err := image.Execute(command, meta.Env{Static: static, BootstrapLevel: feature.Level4})
		check(t, err)
		image, err = image.Apply(records...)
		check(t, err)
	}
	return s
}

func TestRejectedSettings(t *testing.T) {
	file := func(content string) string { return "sluice.sasl.jaas.file=" + writeFile(t, content) }
	for want, settings := range map[string][]string{
		"NTLM is not supported":       {"sasl.enabled.mechanisms=PLAIN,NTLM"},
		"add a Krb5LoginModule":       {"sasl.enabled.mechanisms=PLAIN,GSSAPI"},
		"must not be empty":           {"sasl.enabled.mechanisms="},
		"class x.Handler is not":      {"listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class=x.Handler"},
		"class x.Builder is not":      {"principal.builder.class=x.Builder"},
		"module x.Ldap is not":        {plainJAAS + `x.Ldap required password="canary";`},
		"invalid JAAS syntax":         {plainJAAS + PlainModule + ` required user_a="x"canary";`},
		"has no section":              {file("KafkaClient {};")},
		"${...} in a JAAS file":       {file("KafkaServer {" + PlainModule + ` required user_a="${canary}"; };`)},
		"read the JAAS file":          {file("") + ".missing"},
		"invalid rule":                {"ssl.principal.mapping.rules=RULE:"},
		"unsigned tokens are not":     oauthSettings(""),
		"expected.issuer, or":         oauthSettings("file:x", "sasl.oauthbearer.expected.issuer="),
		"expected.audience, or":       oauthSettings("file:x", "sasl.oauthbearer.allow.unverified.audience=false"),
		"class x.Validator is not":    oauthSettings("file:x", "sasl.oauthbearer.jwt.validator.class=x.Validator"),
		"Username must not be empty":  {"sluice.bootstrap.scram=SCRAM-SHA-256=[password=canary]"},
		"set either password":         {"sluice.bootstrap.scram=SCRAM-SHA-256=[name=a]"},
		"iterations must be 4096 to ": {"sluice.bootstrap.scram=SCRAM-SHA-256=[name=a,password=canary,iterations=1]"},
	} {
		if _, err := Check(newStatic(t, settings...)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%q: got %v, want %q", settings, err, want)
		}
	}
}

func TestSettingsWithoutEffectAreReported(t *testing.T) {
	for _, setting := range []string{
		"sasl.jaas.config=canary", "listener.name.sasl_plaintext.sasl.jaas.config=canary",
		"listener.name.sasl_plaintext.plian.connections.max.reauth.ms=1", "sasl.oauthbearer.expected.issuer=x",
	} {
		warnings, err := Check(newStatic(t, setting))
		key, _, _ := strings.Cut(setting, "=")
		if text := fmt.Sprint(warnings); err != nil || !strings.Contains(text, ": "+key) || strings.Contains(text, "canary") {
			t.Errorf("%s: got %s, %v", setting, text, err)
		}
	}
	// Without SASL and an authorizer a principal decides nothing, so such a configuration keeps working.
	warnings, err := Check(newStatic(t, "listeners=PLAINTEXT://127.0.0.1:0", "principal.builder.class=x.Builder"))
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "x.Builder") {
		t.Errorf("got %v, %v", warnings, err)
	}
}

func TestVerifyPassword(t *testing.T) {
	salted, err := scramkey.SaltPassword(meta.ScramCredential{Mechanism: meta.ScramSHA256, Iterations: 4096, Salt: []byte("abc")}, "s")
	check(t, err)
	s := newService(t, plainJAAS+PlainModule+` required username="broker" password="b" user_pat="p" user_empty="";`,
		`sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password="a,]"], SCRAM-SHA-512=[name=disabled,password=d],`+
			"SCRAM-SHA-256=[name=salted,salt=YWJj,saltedpassword="+base64.StdEncoding.EncodeToString(salted)+"]")
	for login, want := range map[string]bool{
		"pat:p": true, "admin:a,]": true, "salted:s": true,
		"pat:x": false, "admin:p": false, "broker:b": false, "empty:": false, "disabled:d": false, ":x": false,
	} {
		user, password, _ := strings.Cut(login, ":")
		if identity, err := s.VerifyPassword(t.Context(), user, password); (err == nil) != want || (identity.Principal.String() == "User:"+user) != want {
			t.Errorf("%s: got %+v, %v", login, identity, err)
		}
	}
}

func TestPasswordFailureHasReasonOnlyForTheAuditLog(t *testing.T) {
	s := newService(t, plainJAAS+PlainModule+` required user_pat="p";`, `sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a]`)
	expect := func(err error, reason string) {
		t.Helper()
		if public, _ := errors.AsType[ClientError](err); public != errPassword || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, want %q for the client and the reason %q", err, errPassword, reason)
		}
	}
	for user, reason := range map[string]string{"pat": "wrong password", "admin": "wrong password", "nobody": "unknown user"} {
		_, err := s.VerifyPassword(t.Context(), user, "x")
		expect(err, reason)
	}
	expect(s.plain[0].step(t.Context(), []byte("\x00pat\x00x")).Err, "wrong password")
	expect(s.plain[0].step(t.Context(), []byte("\x00nobody\x00x")).Err, "unknown user")
}

func TestScramHidesUnknownUsers(t *testing.T) {
	s := newService(t, "sasl.enabled.mechanisms=SCRAM-SHA-256", "sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a]")
	parameters := func(user, extension string) string {
		step := s.Listener("SASL_PLAINTEXT").Mechanisms[0].Start()(t.Context(), []byte("n,,n="+user+",r=abc"+extension))
		check(t, step.Err)
		_, saltAndIterations, _ := strings.Cut(string(step.Challenge), ",")
		return saltAndIterations
	}
	const saltBits = 130                    // as in Kafka
	form := func(challenge string) string { // A salt is a random number in base 36, so its length varies.
		encoded, iterations, _ := strings.Cut(strings.TrimPrefix(challenge, "s="), ",")
		salt, err := base64.StdEncoding.DecodeString(encoded)
		n, isNumber := new(big.Int).SetString(string(salt), 36)
		if err != nil || !isNumber || n.Text(36) != string(salt) || n.BitLen() > saltBits || n.BitLen() < saltBits-40 {
			t.Errorf("the salt %q is not a number of %d random bits", salt, saltBits)
		}
		return iterations
	}
	if known, unknown := parameters("admin", ""), parameters("a", ""); form(known) != form(unknown) ||
		unknown != parameters("a", "") || unknown == parameters("b", "") {
		t.Errorf("the challenge %q of an unknown user can be distinguished from %q", unknown, known)
	}
	if parameters("a", "") == parameters("a", ",tokenauth=true") {
		t.Error("only an unknown user has the same salt as a token of that name")
	}
}

func TestUserDeletedDuringScramLogin(t *testing.T) {
	s := newService(t, "sasl.enabled.mechanisms=SCRAM-SHA-256", "sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a]")
	client, err := scram.SHA256.NewClient("admin", "a", "")
	check(t, err)
	for _, deleted := range []bool{false, true} {
		conversation, exchange := client.NewConversation(), s.Listener("SASL_PLAINTEXT").Mechanisms[0].Start()
		var step Step
		for range 2 {
			message, err := conversation.Step(string(step.Challenge))
			check(t, err)
			if step = exchange(t.Context(), []byte(message)); deleted {
				s.image = meta.Empty
			}
		}
		if (step.Identity == nil) != deleted {
			t.Errorf("deleted=%t: got %+v", deleted, step)
		}
	}
}
