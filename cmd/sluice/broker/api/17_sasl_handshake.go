package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
)

// minReauthInterval is how often Kafka lets a connection re-authenticate.
const minReauthInterval = time.Second

// saslHandshake handles key 17, versions 0 and 1: it selects the mechanism of a login. After version 0 the SASL
// messages have no Kafka header. A session that expires can start a new login with the same mechanism (KIP-368).
func (b *Broker) saslHandshake(r *Request) {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	switch l := &r.Info().login; {
	case l.state == awaitHandshake:
		b.selectMechanism(r, resp)
	case l.state != loggedIn:
		resp.ErrorCode = kerr.IllegalSaslState.Code
		b.failLogin(r, errors.New("second SaslHandshake request during authentication"))
	case l.expires.IsZero() || r.Received.Before(l.expires) && r.Received.Sub(l.reauthenticated) < minReauthInterval:
		resp.ErrorCode = kerr.IllegalSaslState.Code
	default:
		l.reauthenticated = r.Received
		b.selectMechanism(r, resp)
	}
	r.Respond(resp)
}

func (b *Broker) selectMechanism(r *Request, resp *kmsg.SASLHandshakeResponse) {
	l, name := &r.Info().login, r.Body.(*kmsg.SASLHandshakeRequest).Mechanism
	enabled := b.Authn.Listener(r.Conn.Listener().Name).Mechanisms
	for _, m := range enabled {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, m.Name)
	}
	switch i := slices.Index(resp.SupportedMechanisms, name); {
	case i < 0 && triesAnotherMechanism(r):
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		l.state = loginFailed
		r.Conn.StopReading()
	case i < 0:
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		b.failLogin(r, fmt.Errorf("mechanism %.40q is not enabled", name))
	case l.state == loggedIn && name != l.mechanism.Name: // Kafka responds without an error and disconnects
		b.failLogin(r, fmt.Errorf("re-authentication cannot change the mechanism to %s", name))
	default:
		l.state, l.mechanism, l.exchange = awaitAuthenticate, enabled[i], enabled[i].Start()
		if r.Version == 0 {
			l.state = awaitRawToken
		}
		r.Conn.SetMaxRequestBytes(l.mechanism.MaxBytes)
	}
}

// triesAnotherMechanism reports whether the sluice command says that it is searching for the mechanism of a password. The
// rejected handshake has no credentials, so it is no failed login. The last attempt of a search does not say so.
func triesAnotherMechanism(r *Request) bool {
	info := r.Info()
	isSearching := info.SoftwareName == uses.OwnSoftware && strings.HasSuffix(info.SoftwareVersion, uses.SearchSuffix)
	return isSearching && info.login.state == awaitHandshake
}
