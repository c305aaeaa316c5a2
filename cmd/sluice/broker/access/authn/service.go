package authn

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Anonymous is the principal of a client that has not authenticated.
var Anonymous = userPrincipal("ANONYMOUS")

const userPrefix = "User:"

func userPrincipal(name string) acl.Principal { return acl.NewPrincipal(userPrefix + name) }

// The names of the SASL mechanisms. Package scramkey has those of SCRAM.
const (
	Plain       = "PLAIN"
	OAuthBearer = "OAUTHBEARER"
)

// Identity is the result of a successful login.
type Identity struct {
	Principal acl.Principal
	Mechanism string        // empty for a certificate
	TokenID   string        // set if the client used a delegation token
	Requester acl.Principal // of that token, if it is not the owner
	Renewers  string        // of that token, separated by NUL so that an Identity is comparable
	Expires   time.Time     // zero if the credential does not expire
	// DisplayName is for people to read, and selects no rights. It may be empty.
	DisplayName string

	pacRequired *atomic.Bool // see LacksRequiredPAC
}

// ClientError is a login error whose text may be sent to the client. Other errors are for the operator only.
type ClientError string

// Error returns the text.
func (e ClientError) Error() string { return string(e) }

// Kafka's texts.
const (
	errPassword        ClientError = "Authentication failed: Invalid username or password"
	errAuthorizationID ClientError = "Authentication failed: Client requested an authorization id that is different from username"
)

// Step is the server's reaction to one SASL message.
type Step struct {
	Challenge []byte
	Identity  *Identity // set by the last step of a successful login
	User      string    // the name that the client claims, if known
	// Err fails the login. If Challenge is set too, the client gets the challenge first (RFC 7628).
	Err error
}

// Exchange is the server side of one login. It must not be called again after it returned an identity or an error.
type Exchange func(ctx context.Context, message []byte) Step

// Mechanism is a SASL mechanism as configured for one listener.
type Mechanism struct {
	Name string
	// MaxSession is connections.max.reauth.ms; zero means no limit.
	MaxSession time.Duration
	// MaxBytes bounds the requests of an exchange.
	MaxBytes int
	// Start begins a login.
	Start func() Exchange

	host  string     // of the Kerberos principal
	users plainUsers // of PLAIN
}

// Listener holds the authentication settings of a listener.
type Listener struct {
	Mechanisms []Mechanism
	Rules      MappingRules
	// MaxBytes bounds the requests up to the SASL handshake.
	MaxBytes int
	// Timeout bounds a login.
	Timeout time.Duration
}

// Service verifies the credentials of one broker's clients. It is safe for concurrent use. A nil Service accepts no
// credentials.
type Service struct {
	clock        clock.Clock
	image        func() *meta.Image
	listeners    map[string]*Listener
	onlySASL     bool // there are client listeners, and all use SASL
	failureDelay time.Duration
	tokens       *Tokens
	bootstrap    []meta.ScramCredential
	hashing      *memory.Share // slots for password hashing and Kerberos
	reloading    reloading
	salts        atomic.Pointer[saltSurvey]
	observed     atomic.Pointer[meta.Image] // see Observe

	acceptsTickets bool              // a client listener has GSSAPI
	replays        *kerberos.Replays // of all listeners, and kept by Reload
	pacRealms      *pacRealms        // likewise

	// What any listener accepts, for HTTP.
	plain []plainUsers
	scram []meta.ScramMechanism
	oauth []*oauthVerifier
	// uncertified has only what the listeners accept that require no certificate. It is nil if they accept nothing.
	uncertified            *Service
	someRequireCertificate bool
	controllerErrs         map[string]error // by listener
}

// Listener returns the settings of a listener. An unknown listener has no mechanisms.
func (s *Service) Listener(name string) *Listener {
	if s = s.current(); s == nil || s.listeners[name] == nil {
		return &Listener{}
	}
	return s.listeners[name]
}

// FailureDelay is how long the response to a failed login is held back.
func (s *Service) FailureDelay() time.Duration {
	if s == nil {
		return 0
	}
	return s.failureDelay
}

// Tokens returns the settings of delegation tokens, or nil if tokens are disabled.
func (s *Service) Tokens() *Tokens {
	if s == nil {
		return nil
	}
	return s.tokens
}

// BootstrapCredentials returns the credentials of sluice.bootstrap.scram.
func (s *Service) BootstrapCredentials() []meta.ScramCredential { return s.bootstrap }

// WithoutCertificate returns a service that verifies the credentials of a client without a certificate, or nil if there are
// none. Restricted reports whether a SASL listener requires a certificate, so that its users may be missing.
func (s *Service) WithoutCertificate() (users *Service, restricted bool) {
	if s = s.current(); s == nil || !s.someRequireCertificate {
		return s, false
	}
	return s.uncertified, true
}

// VerifyPassword accepts the PLAIN and SCRAM users that can log in on any listener. The owners of contexts take
// turns at hashing, and the error is memory.ErrFull if that wait fails.
func (s *Service) VerifyPassword(ctx context.Context, user, password string) (Identity, error) {
	if s = s.current(); s == nil || password == "" {
		return Identity{}, errPassword
	}
	known := len(s.image().ScramCredentials(user)) > 0
	for _, users := range s.plain {
		if users.verify(user, password) {
			return Identity{Principal: userPrincipal(user), Mechanism: Plain}, nil
		}
		_, listed := users[user]
		known = known || listed
	}
	for _, mechanism := range s.scram {
		want := s.credential(mechanism, user)
		if got, err := s.withPassword(ctx, want, password); errors.Is(err, memory.ErrFull) {
			return Identity{}, err
		} else if err == nil && hmac.Equal(got.StoredKey, want.StoredKey) {
			return Identity{Principal: userPrincipal(user), Mechanism: scramkey.Variants[mechanism].Name}, nil
		}
	}
	return Identity{}, passwordError(known)
}

// AcceptsBearer reports whether any listener has OAUTHBEARER enabled.
func (s *Service) AcceptsBearer() bool {
	s = s.current()
	return s != nil && len(s.oauth) > 0
}

// VerifyBearer accepts the OAuth tokens that are valid on any listener. The listeners that read groups decide first, so
// that another listener drops none.
func (s *Service) VerifyBearer(ctx context.Context, token string) (Identity, error) {
	if s = s.current(); s == nil || len(s.oauth) == 0 {
		return Identity{}, fmt.Errorf("no listener has %s enabled", OAuthBearer)
	}
	var errs []error
	for _, withGroups := range []bool{true, false} {
		for _, verifier := range s.oauth {
			if (verifier.groups != nil) != withGroups {
				continue
			}
			identity, err := verifier.verify(ctx, token)
			if err == nil || errors.Is(err, errGroups) {
				return identity, err
			}
			errs = append(errs, err)
		}
	}
	return Identity{}, errors.Join(errs...)
}
