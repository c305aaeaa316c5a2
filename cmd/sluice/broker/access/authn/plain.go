package authn

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
)

// plainUsers maps user names to password digests. Comparing digests hides the length of a password.
type plainUsers map[string][sha256.Size]byte

// newPlainUsers collects the user_NAME options. As in Kafka, the first entry that names a user wins.
func newPlainUsers(entries []JAASEntry) plainUsers {
	users := make(plainUsers)
	for _, entry := range entries {
		for option, password := range entry.Options {
			name, isUser := strings.CutPrefix(option, "user_")
			if _, seen := users[name]; isUser && !seen && name != "" {
				users[name] = sha256.Sum256([]byte(password))
			}
		}
	}
	return users
}

func (u plainUsers) verify(user, password string) bool {
	want, known := u[user]
	got := sha256.Sum256([]byte(password))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1 && known
}

// passwordError adds the reason for the audit log. The client gets only errPassword.
func passwordError(knownUser bool) error {
	if knownUser {
		return fmt.Errorf("%w (wrong password)", errPassword)
	}
	return fmt.Errorf("%w (unknown user)", errPassword)
}

// step verifies the only message of PLAIN (RFC 4616).
func (u plainUsers) step(_ context.Context, message []byte) Step {
	fields := strings.SplitN(string(message), "\x00", 4)
	if len(fields) != 3 {
		return Step{Err: ClientError(fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(fields)))}
	}
	authorizationID, user, password := fields[0], fields[1], fields[2]
	step := Step{User: user}
	switch {
	case user == "":
		step.Err = ClientError("Authentication failed: username not specified")
	case password == "":
		step.Err = ClientError("Authentication failed: password not specified")
	case !u.verify(user, password):
		_, known := u[user]
		step.Err = passwordError(known)
	case authorizationID != "" && authorizationID != user:
		step.Err = errAuthorizationID
	default:
		step.Identity = &Identity{Principal: userPrincipal(user), Mechanism: Plain}
	}
	return step
}

// PlainPrincipals returns the users that can log in with PLAIN on any listener, in order.
func (s *Service) PlainPrincipals() (principals []string) {
	if s = s.current(); s == nil {
		return nil
	}
	for _, users := range s.plain {
		for name := range users {
			principals = append(principals, userPrefix+name)
		}
	}
	slices.Sort(principals)
	return slices.Compact(principals)
}
