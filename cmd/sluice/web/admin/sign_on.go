package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/web/console"
	"github.com/sluicelog/sluice/cmd/sluice/web/sso"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const openID = "OIDC"

// StartSignOn implements console.Host.
func (h consoleHost) StartSignOn(r *http.Request, login sso.Login) (string, error) {
	src := h.s.source.Load()
	if src == nil {
		return "", errNotServing
	}
	target, err := h.s.o.Access.SingleSignOn.Start(ownedByAddress(r), login)
	if err != nil {
		return "", failSignOn(r, src.Broker, err)
	}
	return target, nil
}

// FinishSignOn implements console.Host.
func (h consoleHost) FinishSignOn(r *http.Request, login sso.Login) (console.User, error) {
	src := h.s.source.Load()
	if src == nil {
		return console.User{}, errNotServing
	}
	b, addr := src.Broker, anonymous(r.RemoteAddr, "").Addr
	if h.s.lacksCertificate(r, b) {
		return console.User{}, failSignOn(r, b, authn.ClientError(certificateRequired))
	}
	id, err := h.s.o.Access.SingleSignOn.Finish(ownedByAddress(r), login, r.URL.Query(), b.Authn)
	if err != nil && !errors.Is(err, authn.ErrProviderUnavailable) { // A code cannot be guessed, so the limit applies only to failures.
		if wait, _ := h.s.logins.Try(addr, "", "", func() error { return err }); wait > 0 {
			return console.User{}, failLogin(r, b, openID, fmt.Errorf("too many failed logins from this address: %w", err), tooManyFailures(addr, wait)).forConsole()
		}
	}
	if err != nil {
		return console.User{}, failSignOn(r, b, err)
	}
	b.Logins.Add("HTTP", openID, authn.Succeeded)
	return forSession(r, b, console.User{
		Principal: id.Principal, Expires: id.Expires, DisplayName: id.DisplayName, Revoked: func() bool { return b.Authn.IsLocal(id.Principal) },
	})
}

// ownedByAddress lets the addresses take turns at the calls to the provider.
func ownedByAddress(r *http.Request) context.Context {
	return memory.WithOwner(r.Context(), memory.OwnerOf(authn.Anonymous.String(), anonymous(r.RemoteAddr, "").Addr))
}

// failSignOn audits the cause, and returns what the user may know of it.
func failSignOn(r *http.Request, b *api.Broker, cause error) error {
	failLogin(r, b, openID, cause, nil)
	var public authn.ClientError
	switch {
	case errors.Is(cause, authn.ErrProviderUnavailable):
		return ops.Errorf(ops.Unavailable, "%v; try again later. The broker's audit log has the reason", authn.ErrProviderUnavailable)
	case errors.As(cause, &public):
		return ops.Errorf(ops.Denied, "%v", public)
	}
	return ops.Errorf(ops.Denied, "the provider's response was not accepted. The broker's audit log has the reason")
}
