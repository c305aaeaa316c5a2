package api

import (
	"encoding/base64"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/acl"
)

func (c *client) authenticate(message []byte) *kmsg.SASLAuthenticateResponse {
	return ask[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}, 2)
}

func (r *rig) selectMechanism(name string) *client {
	c := r.dial()
	wantCode(r.t, "handshake", ask[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: name}, 1).ErrorCode, nil)
	return c
}

func (r *rig) logInWithToken(token *kmsg.CreateDelegationTokenResponse) *client {
	auth := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
	session, first, err := auth.AsSha256Mechanism().Authenticate(r.t.Context(), "")
	if err != nil {
		r.t.Fatal(err)
	}

	c := r.selectMechanism(scramkey.SHA256)
	_, last, err := session.Challenge(c.authenticate(first).SASLAuthBytes)
	if err != nil {
		r.t.Fatal(err)
	}
	wantCode(r.t, "the token's login", c.authenticate(last).ErrorCode, nil)
	return c
}

// TestRestrictionsReachOtherSpellings has an account that logs in as Chris, and is restricted as christine.
func TestRestrictionsReachOtherSpellings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := kerberostest.KeyOf("kafka/broker@A.TEST", 1)
		r := newSASLRig(t, map[string]string{
			"sasl.enabled.mechanisms":     "GSSAPI,SCRAM-SHA-256",
			"sluice.kerberos.config.file": kerberostest.File(t, "[libdefaults]\ndefault_realm = A.TEST"),
			"listener.name.plaintext.gssapi.sasl.jaas.config": fmt.Sprintf("%s required keyTab=%q principal=%q;",
				authn.KerberosModule, kerberostest.File(t, kerberostest.Keytab(key)), key.Principal),
		})
		logIn := func(account, loginName string, want *kerr.Error) *client {
			a := kerberostest.NewAttempt("Chris@A.TEST", key, time.Now())
			a.AddPAC(kerberostest.PAC(account, loginName, key.Value()))
			c := r.selectMechanism("GSSAPI")
			c.authenticate(a.Token())
			wantCode(t, "the login", c.authenticate(a.Choice(1)).ErrorCode, want)
			return c
		}
		describe := func(c *client, want *kerr.Error) {
			t.Helper()
			req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("payroll")}}}
			wantCode(t, "describe", ask[*kmsg.MetadataResponse](c, req, 1).Topics[0].ErrorCode, want)
		}
		r.create("payroll", 1)
		binding := anonymousACL(acl.All, acl.Topic("payroll"))
		binding.Principal = "User:Chris"
		binding.Host = acl.Wildcard
		r.addACLs(binding)

		session, withoutAccount := logIn("Christine", "", nil), logIn("", "", nil)
		holder := r.logInWithToken(session.createToken("", ""))
		describe(session, nil)
		describe(holder, nil)

		binding.Principal = "User:christine"
		binding.Permission = acl.Deny
		r.addACLs(binding)
		describe(session, kerr.TopicAuthorizationFailed)
		describe(holder, kerr.TopicAuthorizationFailed)

		r.addACLs(acl.BlockOf("User:christine"))
		for _, c := range []*client{session, holder} {
			c.send(kmsg.NewPtrMetadataRequest())
			c.wantClosed("a request of a blocked account")
		}
		logIn("Christine", "", kerr.SaslAuthenticationFailed)
		describe(withoutAccount, nil)

		binding.Principal = "User:CHRIS"
		r.addACLs(binding)
		describe(withoutAccount, kerr.TopicAuthorizationFailed)

		// A second name shows that the realm's tickets need a PAC.
		logIn("Christine", "chris@a.test", kerr.SaslAuthenticationFailed)
		withoutAccount.send(kmsg.NewPtrMetadataRequest())
		withoutAccount.wantClosed("a request of a session without a PAC")
		logIn("", "", kerr.SaslAuthenticationFailed)
	})
}
