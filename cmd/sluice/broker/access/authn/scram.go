package authn

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"hash"
	"slices"
	"strings"
	"time"

	"github.com/xdg-go/scram"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// WithKeys returns c with the keys of a salted password (RFC 5802, section 3). If the mechanism is unknown or the
// salted password has the wrong length, the keys stay empty and the credential fails its Check.
func WithKeys(c meta.ScramCredential, salted []byte) meta.ScramCredential {
	c.StoredKey, c.ServerKey = nil, nil
	if variant, ok := scramkey.Variants[c.Mechanism]; ok && len(salted) == variant.Hash().Size() {
		digest := variant.Hash()
		digest.Write(sign(variant.Hash, salted, "Client Key"))
		c.StoredKey, c.ServerKey = digest.Sum(nil), sign(variant.Hash, salted, "Server Key")
	}
	return c
}

func sign(newHash func() hash.Hash, key []byte, text string) []byte {
	mac := hmac.New(newHash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// withPassword returns memory.ErrFull if the context's owner gets no turn in time, or the context ends.
func (s *Service) withPassword(ctx context.Context, c meta.ScramCredential, password string) (meta.ScramCredential, error) {
	turn, err := s.hashing.ReserveContext(ctx, 1)
	if err != nil {
		return c, memory.ErrFull
	}
	defer turn.Release()
	salted, err := scramkey.SaltPassword(c, password)
	return WithKeys(c, salted), err
}

// decoy returns a credential without keys, which no password matches. Its salt is the same on all brokers.
func (s *Service) decoy(mechanism meta.ScramMechanism, name string) meta.ScramCredential {
	image := s.image()
	salt := s.decoySalt(image, sign(scramkey.Variants[mechanism].Hash, image.ScramSeed(), name))
	return meta.ScramCredential{Mechanism: mechanism, Iterations: meta.MinScramIterations, Salt: salt}
}

// credential returns the stored credential of a user, or a decoy.
func (s *Service) credential(mechanism meta.ScramMechanism, user string) meta.ScramCredential {
	found := s.decoy(mechanism, userPrefix+user)
	for _, c := range s.image().ScramCredentials(user) {
		if c.Mechanism == mechanism {
			found = c
		}
	}
	return found
}

// scramExchange is a SCRAM login with a password or a delegation token.
type scramExchange struct {
	service      *Service
	connection   context.Context
	busy         error // of withPassword
	mechanism    meta.ScramMechanism
	conversation *scram.ServerConversation
	useToken     bool
	opening      *scramOpening
	storedKey    []byte
	serverKey    []byte
	identity     *Identity // nil while the name is unknown
}

func (x *scramExchange) step(ctx context.Context, message []byte) Step {
	if x.conversation == nil {
		x.connection = ctx
		// Extensions follow the two fields of the GS2 header, the name and the nonce.
		fields := strings.Split(string(message), ",")
		x.useToken = slices.ContainsFunc(fields[min(4, len(fields)):], func(extension string) bool {
			return strings.EqualFold(extension, "tokenauth=true")
		})
		server, err := scramkey.Variants[x.mechanism].Hash.NewServer(x.lookup)
		if err != nil {
			return Step{Err: err}
		}
		// The library's nonce is base64. Kafka's is alphanumeric, which is what clients are tested with.
		x.conversation = server.WithNonceGenerator(rand.Text).NewConversation()
	}
	challenge, err := x.converse(string(message))
	step := Step{User: x.conversation.Username()}
	switch authorizationID := x.conversation.AuthzID(); {
	case x.busy != nil:
		step.Err = x.busy
	case err != nil: // the library's errors quote the message
		step.Err = x.explain(challenge)
	case authorizationID != "" && authorizationID != step.User:
		step.Err = errAuthorizationID
	case x.conversation.Valid() && !x.current(step.User):
		step.Err = errors.New("the credential changed during the login")
	case x.conversation.Valid():
		step.Challenge, step.Identity = []byte(challenge), x.identity
	default:
		step.Challenge = []byte(challenge)
	}
	return step
}

// current reports whether the credential of the first step is still valid. A client can delay its last message.
func (x *scramExchange) current(name string) bool {
	if x.useToken {
		token, ok := x.service.image().DelegationToken(name)
		x.identity.Expires = time.UnixMilli(token.ExpiryMs)
		return ok && x.identity.Expires.After(x.service.clock.Now())
	}
	return hmac.Equal(x.service.credential(x.mechanism, name).StoredKey, x.storedKey)
}

func (x *scramExchange) explain(serverError string) error {
	switch {
	case serverError == scram.ErrOtherError:
		return errors.New("wrong SCRAM nonce or proof length")
	case serverError != scram.ErrInvalidProof:
		return errors.New("malformed SCRAM message")
	case x.identity != nil:
		return errors.New("wrong password")
	case x.useToken:
		return errors.New("unknown or expired delegation token")
	}
	return errors.New("the user has no credential for this mechanism")
}

func (x *scramExchange) lookup(name string) (scram.StoredCredentials, error) {
	s := x.service
	identity := Identity{Principal: userPrincipal(name), Mechanism: scramkey.Variants[x.mechanism].Name}
	var c meta.ScramCredential
	if x.useToken {
		c = s.decoy(x.mechanism, "Token:"+name) // an equal salt would reveal that no user has this name
		token, ok := s.image().DelegationToken(name)
		identity.Principal, identity.TokenID, identity.Expires = acl.NewPrincipal(token.Owner), token.ID, time.UnixMilli(token.ExpiryMs)
		identity.Renewers = strings.Join(token.Renewers, "\x00")
		if token.Requester != token.Owner {
			identity.Requester = acl.NewPrincipal(token.Requester).WithAliases(token.RequesterAliases)
		} else {
			identity.Principal = identity.Principal.WithAliases(token.RequesterAliases)
		}
		if ok && s.tokens != nil && identity.Expires.After(s.clock.Now()) {
			c, x.busy = s.withPassword(x.connection, c, base64.StdEncoding.EncodeToString(s.tokens.HMAC(name)))
		}
	} else {
		c = s.credential(x.mechanism, name)
	}
	if c.StoredKey != nil {
		x.identity = &identity
		x.storedKey, x.serverKey = c.StoredKey, c.ServerKey
	}
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(c.Salt), Iters: int(c.Iterations)},
		StoredKey:  c.StoredKey, ServerKey: c.ServerKey,
	}, x.busy
}
