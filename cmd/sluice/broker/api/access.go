package api

import (
	"net"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/acl"
)

// actor identifies the request to the authorizer and the audit log.
func (r *Request) actor() audit.Actor {
	if r.owner != nil {
		return *r.owner
	}
	a := audit.Actor{Principal: r.Info().principal(), Listener: r.Conn.Listener().Name, ClientID: r.ClientID}
	if !a.Principal.Groups().IsZero() {
		a.Principal = r.broker.Controller.Image().Effective(a.Principal)
	}
	if tcp, ok := r.Conn.RemoteAddr().(*net.TCPAddr); ok {
		a.Addr = tcp.AddrPort().Addr()
	}
	if identity := r.Info().login.identity.Load(); identity != nil {
		a.Scram = identity.TokenID == "" && (identity.Mechanism == scramkey.SHA256 || identity.Mechanism == scramkey.SHA512)
		a.Requester, a.Renewers = identity.Requester, identity.Renewers
	}
	if r.row != nil {
		a.Request = r.row.Name
	}
	return a
}

// allow reports whether the client may perform an operation, audits a denial, and adds both to the client history.
func (r *Request) allow(op acl.Operation, resource acl.Resource) bool {
	if r.owner != nil {
		return r.permits(op, resource)
	}

	allowed := r.decide(op, resource)
	if !allowed || resource.Type != acl.TypeTopic || !r.carriesRecords() { // Otherwise authorizedTopic notes more.
		r.note(uses.Access{Operation: op, Resource: resource, Denied: !allowed}, 0)
	}
	return allowed
}

func (r *Request) decide(op acl.Operation, resource acl.Resource) bool {
	if r.broker.Authorizer != nil && !r.broker.Authorizer.Allow(r.actor(), op, resource) {
		return false
	}
	veto := r.veto(op, resource)
	if veto != nil {
		r.broker.Audit.Denied(r.actor(), op.String(), resource.String(), veto.Error())
	}
	return veto == nil
}

// permits is allow without the audit event and the history. It is for resources that the client did not name.
func (r *Request) permits(op acl.Operation, resource acl.Resource) bool {
	return (r.broker.Authorizer == nil || r.broker.Authorizer.Permits(r.actor(), op, resource)) && r.veto(op, resource) == nil
}

// veto returns an error if the authorizer of another node forbids an administrative operation.
func (r *Request) veto(op acl.Operation, resource acl.Resource) error {
	if !authz.Administrative(op, resource) {
		return nil
	}
	return r.broker.authorizers().Veto(r.broker.Authorizer, r.actor(), op, resource)
}

// Exclude returns an error if this broker cannot tell what a principal may do, because its ACLs are outdated or not enforced.
func (b *Broker) Exclude(principal acl.Principal) error {
	if b.unenforced() {
		return b.authorizers().Exclude(principal)
	}
	return b.Lease.Check(principal)
}

func (b *Broker) unenforced() bool {
	return b.Authorizer == nil && b.Peers != nil && b.authorizers().Unenforced()
}

func (b *Broker) authorizers() authz.Nodes {
	return authz.Nodes{Image: b.Controller.Image(), Self: b.NodeID, Static: b.Config.Static()}
}
