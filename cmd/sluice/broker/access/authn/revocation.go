package authn

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/meta"
)

// Observe makes Revoked use an image that the controller is about to publish. A login that is verified with the previous
// image and completes after this call is therefore found to be revoked.
func (s *Service) Observe(image *meta.Image) { s.observed.Store(image) }

// Revoked reports whether the user or the delegation token of a login has been deleted. A new password revokes nothing.
// The listener is that of the login, or empty for HTTP.
func (s *Service) Revoked(listener string, id *Identity) bool {
	if s == nil {
		return false
	}
	user := strings.TrimPrefix(id.Principal.String(), userPrefix)
	if id.Mechanism == Plain {
		return !s.current().hasPlainUser(listener, user)
	}

	mechanism, isScram := scramkey.Mechanism(id.Mechanism)
	if !isScram {
		return false
	}
	image := cmp.Or(s.observed.Load(), s.image())
	if id.TokenID != "" {
		_, exists := image.DelegationToken(id.TokenID)
		return !exists
	}
	return !slices.ContainsFunc(image.ScramCredentials(user), func(c meta.ScramCredential) bool { return c.Mechanism == mechanism })
}

func (s *Service) hasPlainUser(listener, user string) bool {
	lists := func(users plainUsers) bool {
		_, listed := users[user]
		return listed
	}
	if listener == "" {
		return slices.ContainsFunc(s.plain, lists)
	}
	return slices.ContainsFunc(s.Listener(listener).Mechanisms, func(m Mechanism) bool { return lists(m.users) })
}
