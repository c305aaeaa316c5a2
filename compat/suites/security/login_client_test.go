package security

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	loginPackage  = "org.apache.kafka.common.security."
	loginPassword = "canary-password"
	loginUsers    = loginPackage + `plain.PlainLoginModule required user_alice="` + loginPassword +
		`" user_bob="` + loginPassword + `" user_carol="` + loginPassword + `";`
)

func failOn(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// frameConn sends frames in any order, which no client library does.
type frameConn struct {
	net.Conn
	t *testing.T
}

func dialFrames(t *testing.T, address string) frameConn {
	t.Helper()
	c, err := process.Dial(address)
	failOn(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return frameConn{c, t}
}

func (c frameConn) withTLS(config *tls.Config) frameConn {
	config.ServerName = "localhost"
	return frameConn{tls.Client(c.Conn, config), c.t}
}

// roundTrip writes bytes and returns the next frame, or nil if the broker closes the connection.
func (c frameConn) roundTrip(out []byte) []byte {
	c.t.Helper()
	failOn(c.t, c.SetDeadline(time.Now().Add(30*time.Second)))
	_, _ = c.Write(out) // the read reports a closed connection
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatal("the broker neither responded nor closed the connection")
	} else if err != nil {
		return nil
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(c, frame)
	failOn(c.t, err)
	return frame
}

func requestFrame(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
}

// call returns nil if the broker closes the connection.
func (c frameConn) call(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	frame := c.roundTrip(requestFrame(req))
	if frame == nil {
		return nil
	}
	resp, header := req.ResponseKind(), 4
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		header++
	}
	failOn(c.t, resp.ReadFrom(frame[header:]))
	return resp
}

func (c frameConn) served() bool { return c.call(&kmsg.MetadataRequest{Version: 1}) != nil }

func (c frameConn) handshake(mechanism string) kmsg.Response {
	return c.call(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
}

func (c frameConn) authenticate(message string) kmsg.Response {
	return c.call(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)})
}

// rawTokens is the version for login that sends SaslHandshake v0 and then tokens without a header.
const rawTokens = -1

// login runs a mechanism with a version of SaslAuthenticate and returns the last response.
func (c frameConn) login(mechanism sasl.Mechanism, version int16) kmsg.Response {
	c.t.Helper()
	last := c.call(&kmsg.SASLHandshakeRequest{Version: min(version+1, 1), Mechanism: mechanism.Name()})
	if last == nil || last.(*kmsg.SASLHandshakeResponse).ErrorCode != 0 {
		return last
	}
	session, message, err := mechanism.Authenticate(c.t.Context(), "")
	failOn(c.t, err)
	for done := false; !done; {
		if version != rawTokens {
			last = c.call(&kmsg.SASLAuthenticateRequest{Version: version, SASLAuthBytes: message})
		} else if token := c.roundTrip(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)); token != nil {
			last = &kmsg.SASLAuthenticateResponse{SASLAuthBytes: token}
		}
		resp, _ := last.(*kmsg.SASLAuthenticateResponse)
		if resp == nil {
			return nil
		}
		if done, message, err = session.Challenge(resp.SASLAuthBytes); done && err == nil || resp.ErrorCode != 0 {
			resp.SASLAuthBytes = nil // the client has verified them
			return resp
		} else if err != nil { // acknowledge an OAuth error
			message = []byte{1}
		}
		last = nil
	}
	c.t.Fatal(err)
	return nil
}

func plainLogin(user string) sasl.Mechanism {
	return plain.Auth{User: user, Pass: loginPassword}.AsMechanism()
}

func scramLogin(user string) sasl.Mechanism {
	return scram.Auth{User: user, Pass: loginPassword}.AsSha256Mechanism()
}

func tokenLogin(token *kmsg.CreateDelegationTokenResponse) scram.Auth {
	return scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
}

// awaitLogin retries a login until it has the expected outcome, because brokers apply metadata asynchronously.
func awaitLogin(t *testing.T, address string, mechanism sasl.Mechanism, accepted bool) (c frameConn) {
	t.Helper()
	site.Eventually(t, func() error {
		c = dialFrames(t, address)
		if resp := c.login(mechanism, 2); c.served() != accepted {
			return fmt.Errorf("login at %s: got %+v, want accepted=%t", address, resp, accepted)
		}
		return nil
	})
	return c
}

func upsertUsers(t *testing.T, users ...string) *kmsg.AlterUserSCRAMCredentialsRequest {
	salt := []byte("salt")
	salted, err := pbkdf2.Key(sha256.New, loginPassword, salt, 4096, sha256.Size)
	failOn(t, err)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, user := range users {
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: user, Mechanism: 1, Iterations: 4096, Salt: salt, SaltedPassword: salted,
		})
	}
	return req
}

// jwtIssuer signs tokens with a key that it publishes in a file.
type jwtIssuer struct {
	key jose.JSONWebKey
	url string
}

func newJWTIssuer(t *testing.T) jwtIssuer {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	failOn(t, err)
	key := jose.JSONWebKey{Key: private, KeyID: "key"}
	keySet, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
	failOn(t, err)
	file := filepath.Join(t.TempDir(), "jwks.json")
	failOn(t, os.WriteFile(file, keySet, 0o600))
	return jwtIssuer{key, "file:" + file}
}

// token returns a valid token with some claims replaced. A nil value removes a claim.
func (i jwtIssuer) token(t *testing.T, changes map[string]any) string {
	now := time.Now().Unix()
	claims := map[string]any{"iss": "issuer", "aud": "kafka", "sub": "olga", "iat": now - 7200, "exp": now + 7200}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.key}, nil)
	failOn(t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	failOn(t, err)
	return token
}
