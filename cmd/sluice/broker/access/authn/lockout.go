package authn

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// onlyScram reports whether the broker has client listeners, and each admits only SCRAM users.
func (s *Service) onlyScram() bool {
	hasUsers := func(users plainUsers) bool { return len(users) > 0 }
	return s.onlySASL && !s.acceptsTickets && len(s.scram) > 0 && len(s.oauth) == 0 && !slices.ContainsFunc(s.plain, hasUsers)
}

func (s *Service) acceptsAny(credentials []meta.ScramCredential) bool {
	return slices.ContainsFunc(credentials, func(c meta.ScramCredential) bool { return slices.Contains(s.scram, c.Mechanism) })
}

// AcceptsOnlyScram reports whether a SCRAM credential is the only way to log in.
func (s *Service) AcceptsOnlyScram() bool {
	s = s.current()
	return s != nil && s.onlyScram()
}

// Accepts reports whether a listener has the mechanism of one of the credentials.
func (s *Service) Accepts(credentials []meta.ScramCredential) bool {
	return s.current().acceptsAny(credentials)
}

func (s *Service) scramNames() string {
	var names []string
	for _, mechanism := range s.scram {
		names = append(names, scramkey.Variants[mechanism].Name)
	}
	return strings.Join(names, " or ")
}

func (s *Service) addScramAdvice() string {
	return "sluice serve --add-scram '" + scramkey.Variants[s.scram[0]].Name + "=[name=NAME,password=PASSWORD]'"
}

// Lockout returns the reason and the remedy if SCRAM is the only way to log in and no user has a credential for it.
// Otherwise it returns "".
func (s *Service) Lockout() string {
	s = s.current()
	if s == nil || !s.onlyScram() {
		return ""
	}

	img := s.image()
	for credentials := range img.ScramUsers() {
		if s.acceptsAny(credentials) {
			return ""
		}
	}

	reason := "no client can log in, because the listeners accept only " + s.scramNames() + " and no user has such a credential; "
	if img.ScramSeed() == nil {
		return reason + "start one broker with " + s.addScramAdvice()
	}
	return reason + "restart a broker with the mechanism of an existing user or with a PLAIN user, and run sluice user create"
}

// CheckFirstStart returns a warning if no client could log in to a new cluster with these settings. Check reports the
// settings that are invalid.
func CheckFirstStart(static *config.Static) []config.Warning {
	var l loader
	if l.load(Options{Static: static}) != nil {
		return nil
	}

	s := l.service
	if !s.onlyScram() || s.acceptsAny(s.bootstrap) {
		return nil
	}
	return []config.Warning{{
		Key: "sluice.bootstrap.scram",
		Text: "the listeners accept only " + s.scramNames() + ", and sluice.bootstrap.scram has no such user; " +
			"unless the cluster has one already, no client can log in until you start one broker with " + s.addScramAdvice(),
	}}
}
