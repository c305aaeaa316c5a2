package api

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// loginState determines which frames a connection may send.
//
//	awaitHandshake ─ SaslHandshake v1 ─► awaitAuthenticate ─► loggedIn ─ SaslHandshake (KIP-368) ─► await…
//	               └ SaslHandshake v0 ─► awaitRawToken ──────┘
//
// Any other frame, and any failure, leads to loginFailed and closes the connection.
type loginState int8

const (
	loggedIn loginState = iota // also on a listener without SASL
	awaitHandshake
	awaitAuthenticate
	awaitRawToken
	loginFailed
)

// maxVersionRequests bounds the ApiVersions requests before a handshake. Clients retry with lower versions.
const maxVersionRequests = 6

// errBlocked marks a login that the authorizer has rejected and audited.
var errBlocked = errors.New("blocked")

// login is the authentication state of a connection. Only its reader uses the fields that are not atomic.
type login struct {
	identity atomic.Pointer[authn.Identity] // nil for an anonymous client
	revoked  atomic.Bool                    // see Broker.EndRevokedSessions
	revoking atomic.Bool                    // the request that started last can delete a login

	state           loginState
	mechanism       authn.Mechanism
	exchange        authn.Exchange
	user            string // the name that the client claims
	rejection       error  // set while an error challenge awaits its acknowledgement
	versionRequests int
	deadline        clock.Timer // closes the connection unless the login completes
	expires         time.Time   // of the session; zero means never
	reauthenticated time.Time
}

// Principal returns the authenticated principal as User:name. Re-authentication cannot change it.
func (i *ClientInfo) Principal() string { return i.principal().String() }

func (i *ClientInfo) principal() acl.Principal {
	if identity := i.login.identity.Load(); identity != nil {
		return identity.Principal
	}
	return authn.Anonymous
}

// Principal returns the principal of the request's connection.
func (r *Request) Principal() string { return r.Info().Principal() }

// openLogin sets the initial state of a connection. On a SASL listener a certificate does not determine the principal.
func (b *Broker) openLogin(c *server.Conn, l *login) {
	defer chargeConnection(c)
	delegated, isDelegated := c.NetConn().(delegatedConn)
	switch listener := c.Listener(); {
	case isDelegated:
		identity := delegated.Identity()
		l.expires = identity.Expires
		l.identity.Store(&identity)
	case b.controllerEndpoint.serves(c) && !b.controllerAdmits(c):
		l.state = loginFailed
		b.connectionRefused(c.RemoteIP(), "controller_listener", "client on the controller listener",
			"use --bootstrap-server, or set sluice.controller.listener.clients=true")
		c.Close()
	case listener.UsesSASL():
		l.state = awaitHandshake
		c.SetMaxRequestBytes(b.Authn.Listener(listener.Name).MaxBytes)
		b.startLoginDeadline(c, l)
	case c.TLS() != nil && len(c.TLS().VerifiedChains) > 0:
		principal, err := b.Authn.Listener(listener.Name).Rules.Principal(c.TLS().PeerCertificates[0])
		if err != nil {
			l.state = loginFailed
			b.auditLogin(c, "", server.SSL, err)
			c.Close()
			return
		}
		l.identity.Store(&authn.Identity{Principal: acl.NewPrincipal(principal)})
		b.Logins.Add(listener.Name, server.SSL, authn.Succeeded)
	case b.controllerEndpoint.serves(c):
		c.SetMaxRequestBytes(min(int(b.Config.Layers().BrokerNumber("sasl.server.max.receive.size")), b.Config.Broker().MaxRequestBytes))
	}
}

func (b *Broker) controllerAdmits(c *server.Conn) bool {
	static := b.Config.Static()
	return static.Get("sluice.controller.listener.clients") == "true" || static.IsDedicatedController() && c.RemoteIP().IsLoopback()
}

// startLoginDeadline bounds the first login. A re-authentication has no deadline, because its responses can be queued
// after a parked Fetch or JoinGroup.
func (b *Broker) startLoginDeadline(c *server.Conn, l *login) {
	l.deadline = b.Clock.AfterFunc(b.Authn.Listener(c.Listener().Name).Timeout, func() {
		b.auditLogin(c, "", "", errors.New("the login did not complete within sluice.sasl.timeout.ms"))
		c.Close()
	})
}

func (l *login) stopDeadline() {
	if l.deadline != nil {
		l.deadline.Stop()
	}
}

// admit reports whether a frame may be dispatched. Otherwise it has completed the request.
func (b *Broker) admit(r *Request) bool {
	l := &r.Info().login
	if l.state == loggedIn && (l.expires.IsZero() || r.Received.Before(l.expires)) {
		return true
	}
	if l.state == awaitRawToken {
		b.rawToken(r)
		return false
	}
	h, err := parseHeader(r.Frame)
	switch key := kmsg.Key(h.key); {
	case err != nil || l.state == loginFailed:
		err = errors.New("malformed request before authentication")
	case key == kmsg.SASLHandshake, key == kmsg.SASLAuthenticate && l.state == awaitAuthenticate:
		return true
	case key == kmsg.ApiVersions && l.state == awaitHandshake && l.versionRequests < maxVersionRequests:
		l.versionRequests++
		return true
	case l.state == loggedIn && (key == kmsg.Produce || key == kmsg.Metadata) && r.EarliestSent().Before(l.expires):
		return true // A producer's next login may be further back in its socket. No other request outlasts the session.
	case key == kmsg.ApiVersions && l.state == awaitAuthenticate:
		b.rejectApiVersions(r, h)
		return false
	case l.state == loggedIn:
		err = errors.New("the session expired and the client did not re-authenticate")
	default:
		err = fmt.Errorf("%s request before authentication; check the client's security.protocol", key.Name())
	}
	b.failLogin(r, err)
	r.NoReply()
	return false
}

// rejectApiVersions fails a login that an ApiVersions request interrupts. Kafka returns this error to every API, but that
// would need the body of an unauthenticated request.
func (b *Broker) rejectApiVersions(r *Request, h header) {
	r.Key, r.Version, r.CorrelationID = h.key, h.version, h.correlation
	r.row = lookup(b.offeredOn(r.Conn), h.key)
	if h.version < r.row.Min || h.version > r.row.Max {
		r.Version = 0
	}

	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	b.failLogin(r, errors.New("ApiVersions request between SaslHandshake and SaslAuthenticate"))
	r.Respond(resp)
}

// rawToken handles a SASL message without a Kafka header, which follows SaslHandshake version 0.
func (b *Broker) rawToken(r *Request) {
	challenge, err := b.stepLogin(r, r.Frame)
	l := &r.Info().login
	if err != nil || (l.state == loggedIn && l.mechanism.Name == kerberos.Mechanism) { // GSSAPI ends with the client's message.
		r.NoReply()
		return
	}
	r.ReplyBuf(challenge, nil)
}

// stepLogin passes a SASL message to the mechanism and recycles the frame. An error has failed the login.
func (b *Broker) stepLogin(r *Request, message []byte) (challenge []byte, err error) {
	l := &r.Info().login
	if l.rejection != nil {
		b.failLogin(r, l.rejection)
		return nil, l.rejection
	}
	step := l.exchange(r.Conn.Context(), message)
	r.Recycle()
	l.user = step.User
	if step.Identity != nil {
		step.Err = b.completeLogin(r, step.Identity)
	} else if step.Err != nil && step.Challenge != nil {
		b.reportLogin(r, step.Err)
		l.rejection = authn.ClientError(step.Challenge)
		return step.Challenge, nil
	}
	if step.Err != nil {
		b.failLogin(r, step.Err)
		return nil, step.Err
	}
	return step.Challenge, nil
}

func (b *Broker) completeLogin(r *Request, identity *authn.Identity) error {
	l := &r.Info().login
	if previous := l.identity.Load(); previous != nil && previous.Principal.String() != identity.Principal.String() {
		return authn.ClientError(fmt.Sprintf("Cannot change principals during re-authentication from %.200s: %.200s",
			strings.Replace(previous.Principal.String(), ":", ".", 1), strings.Replace(identity.Principal.String(), ":", ".", 1)))
	}
	actor := r.actor()
	actor.Principal, actor.Requester, actor.Renewers = identity.Principal, identity.Requester, identity.Renewers
	actor.Request = audit.Login
	if err := b.Authorizer.Admit(actor); err != nil {
		return errors.Join(errBlocked, authn.ClientError(err.Error()))
	}
	l.stopDeadline()
	l.state, l.exchange, l.expires = loggedIn, nil, identity.Expires
	if limit := b.Clock.Now().Add(l.mechanism.MaxSession); l.mechanism.MaxSession > 0 && (l.expires.IsZero() || limit.Before(l.expires)) {
		l.expires = limit
	}
	outcome := authn.Succeeded
	if l.identity.Swap(identity) != nil {
		outcome = authn.Reauthenticated
	}
	if b.Authn.Revoked(r.Conn.Listener().Name, identity) { // EndRevokedSessions may have run before the identity was stored.
		l.revoked.Store(true)
		return errors.New(audit.DeletedLogin)
	}
	b.Logins.Add(r.Conn.Listener().Name, l.mechanism.Name, outcome)
	r.Conn.SetMaxRequestBytes(b.Config.Broker().MaxRequestBytes)
	chargeConnection(r.Conn)
	return nil
}

// failLogin closes the connection once the caller has completed the request.
func (b *Broker) failLogin(r *Request, reason error) {
	l := &r.Info().login
	r.Recycle()
	if l.rejection == nil {
		b.reportLogin(r, reason)
	}
	l.state = loginFailed
	r.Conn.StopReading()
}

// reportLogin audits a failure and then delays the response, which slows down password guessing.
func (b *Broker) reportLogin(r *Request, reason error) {
	l := &r.Info().login
	b.auditLogin(r.Conn, l.user, l.mechanism.Name, reason)
	task.Pause(b.Clock, b.Authn.FailureDelay(), r.Conn.Done())
}

// HandshakeFailed audits a failed TLS handshake.
func (b *Broker) HandshakeFailed(c *server.Conn, reason string) {
	b.auditLogin(c, "", server.SSL, errors.New(reason))
}

func (b *Broker) auditLogin(c *server.Conn, user, mechanism string, reason error) {
	actor := audit.Actor{Principal: authn.Anonymous, Addr: c.RemoteIP(), Listener: c.Listener().Name, ClientID: DescribeConn(c).ClientID}
	if user != "" {
		actor.Principal = acl.NewPrincipal("User:" + user)
	}
	b.Logins.Add(actor.Listener, mechanism, authn.Failed)
	if !errors.Is(reason, errBlocked) {
		b.Audit.AuthenticationFailed(actor, mechanism, reason.Error())
	}
}
