package kerberos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
)

// wrongKeyPause is longer than the usual time after which a KDC forgets a failure.
const wrongKeyPause = time.Hour

// keyGuard keeps a client from repeating a wrong key, for which a KDC would lock the principal.
type keyGuard struct {
	turn chan struct{} // holds a value during a login, and guards the other fields

	rejected  digest
	rejection error
	at        time.Time
}

// try runs one login at a time, and none with a key that the KDC has recently rejected.
func (g *keyGuard) try(ctx context.Context, k key, now time.Time, logIn func() (ticket, error)) (ticket, error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return ticket{}, ctx.Err()
	}
	if g.rejected == digestOf(k.KeyValue) && now.Sub(g.at) < wrongKeyPause {
		return ticket{}, g.rejection
	}

	t, err := logIn()
	if rejection, ok := errors.AsType[kdcError](err); ok && rejection.Code == errorcode.KDC_ERR_PREAUTH_FAILED {
		g.rejected = digestOf(k.KeyValue)
		g.rejection = fmt.Errorf("%w (this key is tried again after an hour, or after a restart)", err)
		g.at = now
	}
	return t, err
}
