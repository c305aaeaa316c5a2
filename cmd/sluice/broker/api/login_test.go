package api

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// newSASLRig starts a broker without sockets whose listener has the PLAIN users admin, alice and bob.
func newSASLRig(t *testing.T, settings map[string]string) *rig {
	t.Helper()
	values := map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config": authn.PlainModule + " required user_admin=pw user_alice=pw user_bob=pw;",
		"delegation.token.secret.key":                    "key", "super.users": "User:admin",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}
	maps.Copy(values, settings)
	r := newRig(t, rigOptions{config: values, quiet: true, server: func(o *server.Options) {
		o.Listeners[0].Protocol = server.SASLPlaintext
	}})
	b := r.broker
	var err error
	b.Authn, err = authn.Load(t.Context(), authn.Options{Static: r.config.Static(), Clock: b.Clock, Logger: b.Log, Image: b.Controller.Image})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (c *client) selectPlain() int16 {
	return ask[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: authn.Plain}, 1).ErrorCode
}

func (c *client) logInAs(user string) *client {
	c.t.Helper()
	wantCode(c.t, "handshake", c.selectPlain(), nil)
	req := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00pw")}
	wantCode(c.t, "authenticate", ask[*kmsg.SASLAuthenticateResponse](c, req, 2).ErrorCode, nil)
	return c
}

func (c *client) createToken(ownerType, owner string) *kmsg.CreateDelegationTokenResponse {
	req := &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: &ownerType, OwnerPrincipalName: &owner}
	return ask[*kmsg.CreateDelegationTokenResponse](c, req, 3)
}

func (c *client) visibleTokens() int {
	return len(ask[*kmsg.DescribeDelegationTokenResponse](c, &kmsg.DescribeDelegationTokenRequest{}, 3).TokenDetails)
}

func TestSASLListenerWithoutServiceIsClosed(t *testing.T) {
	r := newSASLRig(t, nil)
	r.broker.Authn = nil
	r.dial().wantClosed("a listener without mechanisms")
}

func TestApiVersionsAfterHandshakeFailsTheLogin(t *testing.T) {
	r := newSASLRig(t, map[string]string{"connection.failed.authentication.delay.ms": "0"})
	eachVersion(t, kmsg.ApiVersions, func(t *testing.T, version int16) {
		c := r.dial()
		wantCode(t, "handshake", c.selectPlain(), nil)

		resp := ask[*kmsg.ApiVersionsResponse](c, kmsg.NewPtrApiVersionsRequest(), version)
		wantCode(t, "ApiVersions", resp.ErrorCode, kerr.IllegalSaslState)
		c.wantClosed("a failed login")
	})
}
