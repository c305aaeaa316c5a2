package admin

import (
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/web/console"
)

// forSession rejects the login of a blocked user, and makes a later block revoke the session. Every login of the console
// passes it.
func forSession(r *http.Request, b *api.Broker, u console.User) (console.User, error) {
	actor := actorOf(r)
	actor.Principal = u.Principal
	if err := b.Authorizer.Admit(actor); err != nil {
		return console.User{}, ops.Errorf(ops.Denied, "%w", err)
	}

	principal, credentialsChanged := u.Principal, u.Revoked
	u.Revoked = func() bool {
		blocked := b.Authorizer != nil && b.Controller.Image().ACLs().BlockOn(principal) != nil
		return blocked || (credentialsChanged != nil && credentialsChanged())
	}
	return u, nil
}

// EndRevokedSessions is console.Console.EndRevokedSessions.
func (s *Server) EndRevokedSessions() { s.console.EndRevokedSessions() }
