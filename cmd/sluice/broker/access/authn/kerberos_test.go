package authn

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

var serviceKey = kerberostest.KeyOf("kafka/broker@A.TEST", 1)

func kerberosSettings(t *testing.T, more ...string) []string {
	keytab := kerberostest.File(t, kerberostest.Keytab(serviceKey))
	return append([]string{
		"listeners=SASL_PLAINTEXT://:0", "sasl.enabled.mechanisms=GSSAPI,SCRAM-SHA-256", serviceNameKey + "=kafka",
		kerberosConfigKey + "=" + writeFile(t, "[libdefaults]\ndefault_realm = A.TEST"),
		"sluice.sasl.jaas.file=" + writeFile(t, fmt.Sprintf(
			`KafkaServer { %s required useKeyTab=true storeKey=true keyTab=%q principal="kafka/broker"; %s required; };`,
			KerberosModule, keytab, ScramModule)),
	}, more...)
}

func TestKerberosSettings(t *testing.T) {
	entry := func(keytab []byte, principal string) string {
		return fmt.Sprintf("listener.name.sasl_plaintext.gssapi.sasl.jaas.config=%s required keyTab=%q principal=%q;",
			KerberosModule, kerberostest.File(t, keytab), principal)
	}
	good := kerberostest.Keytab(serviceKey)
	weak := kerberostest.Keytab(kerberostest.Key{Principal: serviceKey.Principal, Type: kerberostest.RC4})
	noRealm := kerberosConfigKey + "=" + writeFile(t, "")

	for want, settings := range map[string][]string{
		`has keys of ["kafka/broker@A.TEST"]`: {entry(good, "kafka/other")},
		"other encryption types":              {entry(weak, "kafka/broker")},
		"is truncated":                        {entry(good[:40], "kafka/broker")},
		"keyTab and principal":                {entry(good, "")},
		"has no realm":                        {noRealm},
		"Kerberos configuration":              {noRealm + ".missing"},
		"invalid rule":                        {kerberosRulesKey + "=RULE:[1:$1] DEFAULT"},
	} {
		if _, err := Check(newStatic(t, kerberosSettings(t, settings...)...)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	for want, settings := range map[string][]string{
		"[]":                           nil,
		"DEFAULT matches no principal": {noRealm, entry(good, serviceKey.Principal)},
		`service name is "other"`:      {serviceNameKey + "=other"},
		`advertised host is "copied"`:  {"advertised.listeners=SASL_PLAINTEXT://copied:9092"},
		"$2 is not a component":        {kerberosRulesKey + "=RULE:[1:$2]"},
		"uses these settings":          {"sasl.enabled.mechanisms=SCRAM-SHA-256", kerberosRulesKey + "=nonsense", noRealm + ".missing"},
	} {
		if warnings, err := Check(newStatic(t, kerberosSettings(t, settings...)...)); err != nil || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("got %v and %v, want the warning %q", warnings, err, want)
		}
	}
}

func TestControllerListenerNeedsNoKeytab(t *testing.T) {
	s := newService(t, "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9093", "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=GSSAPI,PLAIN")
	if err := s.ControllerErr("CONTROLLER"); !strings.Contains(fmt.Sprint(err), "Krb5LoginModule") {
		t.Errorf("got %v", err)
	}
}

// Dynamic settings: sasl.kerberos.service.name.
func TestChangedServiceNameIsCompared(t *testing.T) {
	var log strings.Builder
	s := newService(t, kerberosSettings(t)...)
	s.reloading.options.Logger = slog.New(slog.NewTextHandler(&log, nil))

	check(t, s.Reload(map[string]string{serviceNameKey: "other"}))
	if !strings.Contains(log.String(), "but only tickets for") {
		t.Errorf("the log has no warning: %s", &log)
	}
}

// Dynamic settings: sasl.kerberos.principal.to.local.rules.
func TestKerberosLoginAcrossReload(t *testing.T) {
	s := newService(t, kerberosSettings(t)...)
	if reason := s.Lockout(); reason != "" {
		t.Error(reason)
	}
	a := kerberostest.NewAttempt("Admin@B.TEST", serviceKey, time.Now())
	logIn := func(token []byte) Step {
		exchange := s.Listener("SASL_PLAINTEXT").Mechanisms[0].Start()
		if step := exchange(t.Context(), token); step.Err != nil || step.Identity != nil {
			return Step{Err: step.Err}
		}
		return exchange(t.Context(), a.Choice(1))
	}

	first := a.Token()
	step := logIn(first)
	if _, public := errors.AsType[ClientError](step.Err); public || step.Identity != nil || !strings.Contains(fmt.Sprint(step.Err), "no rule") {
		t.Errorf("a user of another realm got %+v", step)
	}

	check(t, s.Reload(map[string]string{"listener.name.sasl_plaintext." + kerberosRulesKey: "DEFAULT, RULE:[1:$1-$0]/L"}))
	if step := logIn(first); !strings.Contains(fmt.Sprint(step.Err), "replay") {
		t.Errorf("a replay got %+v", step)
	}
	if id := logIn(a.Token()).Identity; id == nil || id.Principal.String() != "User:admin-b.test" || !id.Expires.IsZero() {
		t.Errorf("got the identity %+v", id)
	}
}
