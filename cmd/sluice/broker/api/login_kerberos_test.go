package api

import (
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

func TestKerberosLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := kerberostest.KeyOf("kafka/broker@A.TEST", 1)
		r := newSASLRig(t, map[string]string{
			"sasl.enabled.mechanisms":     "GSSAPI",
			"sluice.kerberos.config.file": kerberostest.File(t, "[libdefaults]\ndefault_realm = A.TEST"),
			"listener.name.plaintext.gssapi.sasl.jaas.config": fmt.Sprintf("%s required keyTab=%q principal=%q;",
				authn.KerberosModule, kerberostest.File(t, kerberostest.Keytab(key)), key.Principal),
		})
		handshake := func(version int16) *client {
			c := r.dial()
			wantCode(t, "handshake", ask[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"}, version).ErrorCode, nil)
			return c
		}
		raw := func(message []byte) []byte {
			return append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)
		}

		// A large ticket with mutual authentication, which needs an empty frame. No frame follows the client's last message.
		a := kerberostest.NewAttempt("alice@A.TEST", key, time.Now())
		a.Ticket.AuthorizationData = types.AuthorizationData{{ADType: 1, ADData: make([]byte, 100<<10)}}
		a.Proof.Cksum.Checksum[20] = 2
		c := handshake(0)
		for _, message := range [][]byte{a.Token(), nil} {
			c.write(raw(message))
			if _, err := c.frame(); err != nil {
				t.Fatalf("after a message of %d bytes: %v", len(message), err)
			}
		}
		c.write(raw(a.Choice(1)))
		wantCode(t, "a delegation token", c.createToken("User", "alice").ErrorCode, nil)

		time.Sleep(6 * time.Minute)
		resp := ask[*kmsg.SASLAuthenticateResponse](handshake(1), &kmsg.SASLAuthenticateRequest{SASLAuthBytes: a.Token()}, 2)
		wantCode(t, "an old authenticator", resp.ErrorCode, kerr.SaslAuthenticationFailed)
		if *resp.ErrorMessage != "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI" {
			t.Errorf("the client learns %q", *resp.ErrorMessage)
		}
	})
}
