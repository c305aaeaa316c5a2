package audit

import (
	"strings"
	"testing"
)

func TestRemedyOfAFailedLogin(t *testing.T) {
	for _, c := range []struct{ mechanism, detail, want string }{
		{"SSL", "local error: tls: bad record MAC", "ssl.ca.location"},
		{"SSL", "remote error: tls: unknown certificate authority", "ssl.ca.location"},
		{"SSL", "read: connection reset by peer", "ssl.ca.location"},
		{"SSL", "remote error: tls: bad certificate", "ssl.ca.location"},
		{"SSL", "tls: failed to parse client certificate: x509: negative serial number", "positive serial"},
		{"SSL", "tls: failed to verify certificate: x509: certificate specifies an incompatible key usage", "clientAuth"},
		{"SSL", "tls: client didn't provide a certificate", "listener's truststore"},
		{"SSL", "tls: failed to verify certificate: x509: certificate signed by unknown authority", "listener's truststore"},
		{"SSL", "the client is not using TLS", "security protocol"},
		{"PLAIN", "unknown user bad record MAC", "credentials"},
	} {
		e := event{kind: AuthenticationFailure, mechanism: c.mechanism, detail: c.detail}
		if got := e.decision().Remedy; !strings.Contains(got, c.want) {
			t.Errorf("%s: the remedy is %q, want %q", c.detail, got, c.want)
		}
	}
}
