package admin

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	invalidCredentials  = "authentication failed: invalid credentials"
	certificateAdvice   = "present a client certificate over HTTPS, or set sluice.http.allow.missing.certificate=true on the broker"
	certificateRequired = "a login also needs a certificate, as on the Kafka listeners: " + certificateAdvice
)

// rejection is the reason why a request is not admitted.
type rejection struct {
	status     int
	code       *kerr.Error
	message    string
	retryAfter time.Duration
}

func rejectf(status int, code *kerr.Error, format string, args ...any) *rejection {
	return &rejection{status: status, code: code, message: fmt.Sprintf(format, args...)}
}

func unauthorized(format string, args ...any) *rejection {
	return rejectf(http.StatusUnauthorized, kerr.SaslAuthenticationFailed, format, args...)
}

// setHeaders tells the client how to proceed after a rejection.
func (s *Server) setHeaders(w http.ResponseWriter, rejected *rejection) {
	if rejected.retryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(rejected.retryAfter/time.Second)+1))
	}
	if rejected.status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="sluice", charset="UTF-8"`)
		if s.acceptsBearer() {
			w.Header().Add("WWW-Authenticate", `Bearer realm="sluice"`)
		}
	}
}

// credentials are a password or a token, from a header or from the console's form.
type credentials struct {
	mechanism, user, secret string
}

const (
	bearer        = "Bearer"
	unknownScheme = "unknown"
)

func credentialsOf(r *http.Request) credentials {
	if user, password, ok := r.BasicAuth(); ok {
		return credentials{"Basic", user, password}
	}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, bearer) {
		return credentials{mechanism: bearer, secret: strings.TrimSpace(token)}
	}
	return credentials{mechanism: unknownScheme}
}

// authenticate returns an empty principal for an anonymous caller. The Authorization header takes precedence over a
// client certificate, as SASL does on a SASL_SSL listener.
func (s *Server) authenticate(r *http.Request, b *api.Broker) (authn.Identity, *rejection) {
	a := &s.o.Access
	if r.Header.Get("Authorization") != "" && a.SASL {
		return s.logIn(r, b, credentialsOf(r))
	}
	if !hasCertificate(r) || a.Principal == nil {
		return authn.Identity{}, nil
	}
	principal, err := a.Principal(r.TLS.VerifiedChains[0][0])
	if err != nil {
		return authn.Identity{}, failLogin(r, b, "SSL", err, unauthorized(invalidCredentials))
	}
	if principal != "" {
		b.Logins.Add("HTTP", "SSL", authn.Succeeded)
	}
	return authn.Identity{Principal: acl.NewPrincipal(principal)}, nil
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// usersFor returns the users that may log in on a request's connection.
func (s *Server) usersFor(r *http.Request, b *api.Broker) (users *authn.Service, restricted bool) {
	if hasCertificate(r) || s.o.Access.AllowMissingCertificate {
		return b.Authn, false
	}
	return b.Authn.WithoutCertificate()
}

// lacksCertificate reports whether no password or token is valid on a request's connection, because every SASL listener
// requires a certificate.
func (s *Server) lacksCertificate(r *http.Request, b *api.Broker) bool {
	users, restricted := s.usersFor(r, b)
	return restricted && users == nil
}

// logIn verifies every password and token that arrives over HTTP.
func (s *Server) logIn(r *http.Request, b *api.Broker, c credentials) (id authn.Identity, _ *rejection) {
	if s.exposesLogin(r) {
		rejected := rejectf(http.StatusForbidden, kerr.SaslAuthenticationFailed, clearTextDenied)
		return id, failLogin(r, b, c.mechanism, fmt.Errorf("user %.80q: the credentials were sent without TLS", c.user), rejected)
	}
	if s.lacksCertificate(r, b) {
		return id, failLogin(r, b, c.mechanism, errors.New("no client certificate"), unauthorized(certificateRequired))
	}
	users, restricted := s.usersFor(r, b)
	addr := anonymous(r.RemoteAddr, "").Addr
	var failure error
	verify := func() error { return failure }
	switch c.mechanism {
	case unknownScheme:
		failure = errors.New("the Authorization header is neither valid Basic nor Bearer")
	case bearer: // A signature cannot be guessed, so the failures of other clients need not lock out a valid token.
		if id, failure = users.VerifyBearer(r.Context(), c.secret); failure == nil {
			b.Logins.Add("HTTP", c.mechanism, authn.Succeeded)
			return id, nil
		}
		c.secret = "" // An invalid token is no guess.
	default:
		verify = func() (err error) {
			ctx := memory.WithOwner(r.Context(), memory.OwnerOf(authn.Anonymous.String(), addr))
			if id, err = users.VerifyPassword(ctx, c.user, c.secret); err != nil {
				err = fmt.Errorf("user %.80q: %w", c.user, err)
			}
			return err
		}
	}
	var rejected *rejection
	switch wait, err := s.logins.Try(addr, c.user, c.secret, verify); {
	case wait > 0:
		failure = fmt.Errorf("user %.80q: too many failed logins from this address", c.user)
		rejected = tooManyFailures(addr, wait)
	case err == nil:
		b.Logins.Add("HTTP", c.mechanism, authn.Succeeded)
		return id, nil
	case errors.Is(err, memory.ErrFull): // It counts as a failure, because the PLAIN passwords have been compared.
		failure, rejected = err, rejectf(http.StatusServiceUnavailable, kerr.BrokerNotAvailable, "too many other logins are in progress; try again")
	case restricted:
		failure, rejected = err, unauthorized(invalidCredentials+"; if your Kafka listener requires a certificate, "+certificateAdvice)
	default:
		failure, rejected = err, unauthorized(invalidCredentials)
	}
	return authn.Identity{}, failLogin(r, b, c.mechanism, failure, rejected)
}

func tooManyFailures(addr netip.Addr, wait time.Duration) *rejection {
	rejected := rejectf(http.StatusTooManyRequests, kerr.ThrottlingQuotaExceeded, "too many failed logins from %s: try again "+
		"later, or raise sluice.http.max.failed.logins on the broker", addr)
	rejected.retryAfter = wait
	return rejected
}

// failLogin counts, audits and delays a failed login.
func failLogin(r *http.Request, b *api.Broker, mechanism string, cause error, rejected *rejection) *rejection {
	b.Logins.Add("HTTP", mechanism, authn.Failed)
	b.Audit.AuthenticationFailed(anonymous(r.RemoteAddr, r.Pattern), mechanism, cause.Error())
	task.Pause(b.Clock, b.Authn.FailureDelay(), r.Context().Done())
	return rejected
}
