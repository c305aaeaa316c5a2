package api

import "github.com/twmb/franz-go/pkg/kmsg"

// expireDelegationToken handles key 40, versions 0 to 2. A negative period deletes the token. Only the owner and
// the renewers may expire a token.
func (b *Broker) expireDelegationToken(r *Request) {
	req := r.Body.(*kmsg.ExpireDelegationTokenRequest)
	b.setTokenExpiry(r, req.HMAC, req.ExpiryPeriodMillis, func(code int16, expiryMs int64) {
		r.Respond(&kmsg.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: expiryMs})
	})
}
