package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/web/sso"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Access configures who may use records, transactions and profiles. The zero value admits only loopback callers.
type Access struct {
	// TLS is used by the addresses that start with https://.
	TLS *tls.Config
	// Principal maps a verified client certificate to a principal. An empty principal leaves the caller anonymous.
	Principal func(*x509.Certificate) (string, error)
	// SASL enables the Authorization header. Without SASL users the header is ignored, because a proxy may have set it.
	SASL bool
	// SingleSignOn, if set, lets the console's users log in through an OpenID Connect provider. Server.Stop closes it.
	SingleSignOn *sso.Provider
	// LoginRequired rejects anonymous callers.
	LoginRequired bool
	// ReadOnly is sluice.http.read.only.
	ReadOnly bool
	// ACLs is set if the broker has an authorizer.
	ACLs bool
	// Transactions is sluice.http.transactions. It has the same values as Options.Records.
	Transactions string
	// AllowedHosts is sluice.http.allowed.hosts. OwnHosts are the broker's names, which are always allowed.
	AllowedHosts, OwnHosts []string
	// MaxConns bounds the connections of each port; 0 means no limit.
	MaxConns int
	// WriteTimeout is sluice.http.write.timeout.ms, and MaxFailedLogins is sluice.http.max.failed.logins; 0 means no limit.
	WriteTimeout    time.Duration
	MaxFailedLogins int
	// AllowMissingCertificate is sluice.http.allow.missing.certificate.
	AllowMissingCertificate bool
	// Metrics is sluice.http.metrics; empty means unset.
	Metrics string
	// AllowRemote is sluice.console.allow.remote.
	AllowRemote bool
	// LoginsUseTLS is set if the Kafka listeners encrypt every login from another machine. An address without TLS then
	// takes none, unless ClearText lists it.
	LoginsUseTLS bool
	ClearText    []string
	// ContainerHost is the address from which the host reaches a published port. It is zero outside a container.
	ContainerHost netip.Addr
}

// scope is a group of routes with the setting that exposes it.
type scope struct {
	setting, value string
	denied         *kerr.Error
}

// caller is the sender of an admitted request.
type caller struct {
	actor   audit.Actor
	expires time.Time
	login   authn.Identity
	broker  *api.Broker
}

func anonymous(remoteAddr, route string) audit.Actor {
	remote, _ := netip.ParseAddrPort(remoteAddr) // An invalid address matches only ACLs for all hosts.
	return audit.Actor{Principal: authn.Anonymous, Addr: remote.Addr().Unmap().WithZone(""), Listener: uses.HTTPListener, Request: route}
}

// actorOf is the anonymous sender of a request, with what the client history needs.
func actorOf(r *http.Request) audit.Actor {
	a := anonymous(r.RemoteAddr, r.Pattern)
	a.UserAgent = r.UserAgent()
	a.Cleartext = r.TLS == nil
	return a
}

// note adds an access of an HTTP caller to the client history.
func note(b *api.Broker, actor audit.Actor, what uses.Access) {
	b.Uses.Note(nil, new(clienthistory.HTTPClient(actor)), what, 0)
}

// effective returns a principal as ACLs see it at the cluster's feature level.
func effective(b *api.Broker, p acl.Principal) acl.Principal {
	if p.Groups().IsZero() {
		return p
	}
	return b.Controller.Image().Effective(p)
}

// admit authenticates a request and checks that its caller may use the scope. Otherwise it responds and returns nil.
func (s *Server) admit(w http.ResponseWriter, r *http.Request, in scope) *caller {
	c, rejected := s.identify(r, in, s.o.Access.allowsHost(r))
	if rejected != nil {
		s.setHeaders(w, rejected)
		sayProblem(w, rejected.status, rejected.code, rejected.message)
		return nil
	}
	w.Header().Set("Cache-Control", "no-store")
	return c
}

// identify is admit without the response.
func (s *Server) identify(r *http.Request, in scope, knownHost bool) (*caller, *rejection) {
	access, src := &s.o.Access, s.source.Load()
	switch {
	case !knownHost:
		return nil, rejectf(http.StatusForbidden, in.denied, hostDenied, hostOf(r))
	case in.value == RecordsNone:
		return nil, rejectf(http.StatusForbidden, in.denied, "this route is disabled by %s=none", in.setting)
	case src == nil:
		return nil, rejectf(http.StatusServiceUnavailable, kerr.BrokerNotAvailable, "this broker is not serving: try another broker")
	}
	c := &caller{broker: src.Broker, actor: actorOf(r)}
	switch id, rejected := s.authenticate(r, c.broker); {
	case rejected != nil:
		return nil, rejected
	case !id.Principal.IsZero():
		c.actor.Principal, c.expires = effective(c.broker, id.Principal), id.Expires
		c.login = id
	case access.LoginRequired && s.exposesLogin(r): // Status 401 would ask for the password.
		c.broker.Audit.AuthenticationFailed(c.actor, "none", "no credentials, and no TLS")
		return nil, rejectf(http.StatusForbidden, kerr.SaslAuthenticationFailed, "authentication is required, but "+clearTextDenied)
	case access.LoginRequired:
		c.broker.Audit.AuthenticationFailed(c.actor, "none", "no credentials")
		return nil, unauthorized("authentication is required: send %s, or set sluice.http.allow.anonymous=true on the broker", s.loginMethods())
	case in.value != RecordsAll && !access.trustsAnonymous(r):
		return nil, rejectf(http.StatusForbidden, in.denied, "%s, or set %s=all on the broker", localAdvice(r), in.setting)
	}
	if err := c.broker.Authorizer.Admit(c.actor); err != nil {
		return nil, rejectf(http.StatusForbidden, kerr.ClusterAuthorizationFailed, "%v", err)
	}
	if err := c.broker.Exclude(c.actor.Principal); err != nil {
		return nil, rejectf(http.StatusServiceUnavailable, kerr.BrokerNotAvailable, "%v", err)
	}
	note(c.broker, c.actor, uses.Access{})
	memory.HoldFrom(r.Context()).SetOwner(memory.OwnerOf(c.actor.Principal.String(), c.actor.Addr))
	return c, nil
}

// loginMethods names the credentials that a caller without any should send.
func (s *Server) loginMethods() string {
	switch {
	case !s.o.Access.SASL:
		return "a client certificate over HTTPS"
	case s.acceptsBearer():
		return "Basic or Bearer credentials"
	}
	return "Basic credentials"
}

func (s *Server) acceptsBearer() bool {
	src := s.source.Load()
	return src != nil && src.Broker.Authn.AcceptsBearer()
}

// require returns the error code denied unless the caller may perform all the operations.
func (c *caller) require(denied *kerr.Error, resource acl.Resource, ops ...acl.Operation) error {
	for _, op := range ops {
		allowed := c.broker.Authorizer.Allow(c.actor, op, resource)
		if !allowed || resource.Type != acl.TypeTopic { // Otherwise find notes more.
			note(c.broker, c.actor, uses.Access{Operation: op, Resource: resource, Denied: !allowed})
		}
		if !allowed {
			return kafkaproto.Faultf(denied, "%s lacks the %s permission on this %s", c.actor.Principal, op, resource.Type)
		}
	}
	return nil
}

func (c *caller) mayDescribe(resource acl.Resource) bool {
	return c.broker.Authorizer.Permits(c.actor, acl.Describe, resource)
}

// find runs one step of a lookup. Each step is authorized, so a revocation also ends a streaming response.
func (c *caller) find(ctx context.Context, q ask.Query) (*ask.Answer, error) {
	if !c.expires.IsZero() && time.Now().After(c.expires) {
		return nil, kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "the credentials have expired")
	}
	if c.broker.Authn.Revoked("", &c.login) {
		return nil, kafkaproto.Faultf(kerr.TopicAuthorizationFailed, "the user has been deleted")
	}
	name := q.Topic
	if name == "" {
		id, _ := kafkaproto.ParseTopicID(q.TopicID) // An invalid id belongs to no topic.
		topic := c.broker.Controller.Image().TopicByID(id)
		if topic == nil {
			return nil, kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "topic with id %s does not exist", q.TopicID)
		}
		name = topic.Name
	}
	if err := c.require(kerr.TopicAuthorizationFailed, acl.Topic(name), acl.Read); err != nil {
		return nil, err
	}
	answer, err := c.broker.FindWithinQuota(ctx, c.actor.Principal.String(), q)
	what := clienthistory.Read(name, kafkaproto.TopicID{})
	if t := c.broker.Controller.Image().Topic(name); t != nil {
		what.TopicID = t.ID
	}
	c.broker.Uses.Note(nil, new(clienthistory.HTTPClient(c.actor)), what, int64(answer.Bytes()))
	return answer, err
}

// forOperators requires Alter on the cluster, if the broker has authentication or ACLs.
func (s *Server) forOperators(next http.Handler) http.Handler {
	if !s.o.Access.LoginRequired && !s.o.Access.ACLs {
		return next
	}
	return s.requireOnCluster(scope{value: RecordsAll, denied: kerr.ClusterAuthorizationFailed}, acl.Alter, next)
}

func (s *Server) requireOnCluster(in scope, op acl.Operation, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := s.admit(w, r, in)
		if c == nil {
			return
		}
		if err := c.require(kerr.ClusterAuthorizationFailed, acl.Cluster(), op); err != nil {
			sayProblem(w, http.StatusForbidden, kerr.ClusterAuthorizationFailed, *kafkaproto.Message(err))
			return
		}
		next.ServeHTTP(w, r)
	})
}
