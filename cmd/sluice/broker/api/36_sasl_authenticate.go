package api

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// saslAuthenticate handles key 36, versions 0 to 2: one message of a login. From version 1 the last response gives
// the lifetime of the session.
func (b *Broker) saslAuthenticate(r *Request) {
	l := &r.Info().login
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	if l.state != awaitAuthenticate {
		r.Recycle()
		resp.ErrorCode = kerr.IllegalSaslState.Code
		resp.ErrorMessage = new("SaslAuthenticate request received after successful authentication")
		r.Respond(resp)
		return
	}
	challenge, err := b.stepLogin(r, r.Body.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
	resp.SASLAuthBytes, resp.ErrorMessage = challenge, new("")
	if errors.Is(err, memory.ErrFull) { // Clients retry after a disconnect, but not after a failed login.
		r.Nothing()
		return
	} else if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(l.clientMessage(err))
	} else if l.state == loggedIn && !l.expires.IsZero() {
		resp.SessionLifetimeMillis = max(l.expires.Sub(b.Clock.Now()).Round(time.Millisecond).Milliseconds(), 1)
	}
	r.Respond(resp)
}

// clientMessage hides the reason for a failure unless the mechanism has marked it as public.
func (l *login) clientMessage(err error) string {
	if public, ok := errors.AsType[authn.ClientError](err); ok {
		return public.Error()
	}
	phase := "authentication"
	if l.identity.Load() != nil {
		phase = "re-authentication"
	}
	return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", phase, l.mechanism.Name)
}
