package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// renewDelegationToken handles key 39, versions 0 to 2. Only the owner and the renewers may renew a token.
func (b *Broker) renewDelegationToken(r *Request) {
	req := r.Body.(*kmsg.RenewDelegationTokenRequest)
	var periodMs int64
	if tokens := b.Authn.Tokens(); tokens != nil {
		periodMs = tokens.RenewalPeriod(req.RenewTimeMillis)
	}
	b.setTokenExpiry(r, req.HMAC, periodMs, func(code int16, expiryMs int64) {
		r.Respond(&kmsg.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: expiryMs})
	})
}

// setTokenExpiry finds a token by its HMAC, which never leaves this broker, and has the controller change it.
func (b *Broker) setTokenExpiry(r *Request, mac []byte, periodMs int64, respond func(code int16, expiryMs int64)) {
	finish := func(id string, err error, expiryMs int64) {
		r.changed(acl.DelegationToken(id), kafkaproto.Code(err), "expiry timestamp %d", expiryMs)
		respond(kafkaproto.Code(err), expiryMs)
	}
	if err := b.checkTokenRequest(r); err != nil {
		finish("", err, -1)
		return
	}
	submit := func() {
		id := b.Authn.Tokens().Find(b.Controller.Image(), mac)
		if token, _ := b.Controller.Image().DelegationToken(id); periodMs >= 0 && r.isFormerRequester(token) {
			finish(id, kerr.DelegationTokenAuthorizationFailed, -1)
			return
		}
		if _, known := clock.Skew(b.Clock); !known && periodMs > 0 { // A revocation needs no time.
			finish(id, kerr.RequestTimedOut, -1)
			return
		}
		command := meta.SetDelegationTokenExpiry{ID: id, Principal: r.Principal(), NowMs: b.nowMs(), PeriodMs: periodMs}
		b.Controller.SubmitFor(r.memoryOwner(), command, func(result meta.Result, err error) {
			changed, _ := result.(meta.DelegationTokenChanged)
			finish(id, err, changed.ExpiryMs)
		})
	}
	// The token may have been created through another broker a moment ago. An empty command updates the local image.
	b.Controller.SubmitFor(r.memoryOwner(), meta.AlterScramCredentials{}, func(_ meta.Result, err error) {
		if err != nil {
			finish("", err, -1)
			return
		}
		b.spawn(submit) // the search is too slow for the controller's goroutine
	})
}
