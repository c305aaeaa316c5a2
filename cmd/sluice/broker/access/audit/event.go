package audit

import (
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
)

// Actor identifies the client and the request that caused an event.
type Actor struct {
	Principal acl.Principal
	Addr      netip.Addr
	Listener  string
	ClientID  string
	Request   string        // the name of the Kafka API or HTTP route
	Scram     bool          // it logged in with the password of a SCRAM user, who may have been deleted since
	Requester acl.Principal // of its delegation token, if that is another user
	Renewers  string        // of its delegation token, as in authn.Identity
	UserAgent string        // of an HTTP request
	Cleartext bool          // an HTTP request came without TLS
}

// Login is the Request of an actor whose credentials are valid, and who is about to be logged in.
const Login = "login"

// DeletedLogin is the reason of the denial that ends the session of a deleted user or delegation token.
const DeletedLogin = "the user or delegation token of this session has been deleted"

// Kind is the type of an event.
type Kind string

// The kinds of events.
const (
	AuthenticationFailure Kind = "authentication_failure"
	Denial                Kind = "denial"
	Change                Kind = "change"
	Dropped               Kind = "dropped"
)

// maxFieldBytes limits each text of an event.
const maxFieldBytes = 1024

type event struct {
	Actor
	principal                                       string // the name of Actor.Principal, which detach drops
	kind                                            Kind
	mechanism, operation, resource, detail, failure string
	blocked                                         bool
}

// detach truncates and copies the texts, which may point into a request's buffer.
func (e *event) detach() {
	e.principal, e.Principal = e.Principal.String(), acl.Principal{}
	e.UserAgent = "" // Events do not have it, so it must not keep them from merging.
	for _, text := range []*string{&e.principal, &e.ClientID, &e.Request, &e.mechanism, &e.resource, &e.detail, &e.failure} {
		if len(*text) > maxFieldBytes {
			*text = (*text)[:maxFieldBytes] + "..."
		} else {
			*text = strings.Clone(*text)
		}
	}
}

// decision describes a failure or denial. It omits the rule of a denial, which can name other resources.
func (e *event) decision() activity.Decision {
	d := activity.Decision{Reason: e.detail, Subject: activity.Subject{
		Kind: activity.RequestDenied, Code: e.operation, Principal: e.principal, ClientID: e.ClientID, Request: e.Request, Resource: e.resource,
	}}
	if e.Addr.IsValid() {
		d.Address = e.Addr.Unmap().String()
	}
	switch {
	case e.blocked:
		if d.Remedy = "if the user should have access, run sluice user unblock"; e.Request == Login {
			d.Kind = activity.LoginFailed
		}
	case e.kind == AuthenticationFailure:
		d.Kind, d.Code, d.Remedy = activity.LoginFailed, e.mechanism, e.loginRemedy()
	case e.kind == Denial && e.operation == acl.IdempotentWrite.String():
		d.Reason = "the producer may write no topic"
		d.Remedy = "grant Write on its topics, which makes IdempotentWrite unnecessary"
	case e.kind == Denial && e.operation != "":
		d.Reason, d.Remedy = "the operation is not allowed", "run sluice acl explain, and grant the permission if the client needs it"
	case e.kind == Denial && e.detail == DeletedLogin:
		d.Remedy = "if the client should have access, give it other credentials"
	case e.kind == Denial:
		d.Remedy = "run sluice cluster health"
	}
	return d
}

// loginRemedy tells the two sides of a failed TLS handshake apart. If OpenSSL rejects a certificate under TLS 1.3, it sends
// its alert unencrypted, which Go reports as a bad record MAC, and may reset the connection before that is read.
func (e *event) loginRemedy() string {
	has := func(text string) bool { return e.mechanism == "SSL" && strings.Contains(e.detail, text) }
	switch {
	case has("bad record MAC"), has("reset by peer"), has("remote error") && has("certificate"):
		return "unless this is a port check, the client probably rejects the broker's certificate: give it the CA (ssl.ca.location or " +
			"ssl.truststore.location), and check that the certificate is current and names the advertised host"
	case has("authority certificate") && has("has expired"):
		return "renew that CA's certificate in the listener's truststore, or in the client's chain if it is an intermediate CA"
	case has("insecure algorithm"), has("negative serial number"), has("incompatible key usage"):
		return "reissue the client's certificate or its intermediate CA: each needs a SHA-2 signature, a positive serial " +
			"number, and clientAuth in any extendedKeyUsage; see `sluice docs security/tls`"
	case has("provide a certificate"), has("failed to verify certificate"):
		return "give the client a current certificate from a CA in the listener's truststore"
	case e.mechanism == "GSSAPI":
		return "check the keytab, the clocks and the rules; see `sluice docs security/kerberos`"
	}
	return "check the client's security protocol, mechanism and credentials"
}

// line is count occurrences of an event.
type line struct {
	event
	at    time.Time
	count int
}

func (l *line) record() slog.Record {
	level, d := slog.LevelWarn, l.decision()
	if l.kind == Change {
		level = slog.LevelInfo
	}
	r := slog.NewRecord(l.at, level, "audit", 0)
	for _, field := range [][2]string{
		{"event", string(l.kind)}, {"principal", l.principal}, {"address", d.Address}, {"listener", l.Listener},
		{"client_id", l.ClientID}, {"request", l.Request}, {"mechanism", l.mechanism}, {"operation", l.operation},
		{"resource", l.resource}, {"detail", l.detail}, {"error", l.failure}, {"remedy", d.Remedy},
	} {
		if field[1] != "" {
			r.AddAttrs(slog.String(field[0], field[1]))
		}
	}
	r.AddAttrs(slog.Int("count", l.count))
	return r
}
