package api

import (
	"crypto/hmac"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/calls/passwords"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// comparePasswords returns the credentials of each user of the query.
func (b *Broker) comparePasswords(_ *Request, users []passwords.Query) map[string][]passwords.Credential {
	img := b.Controller.Image()
	all := make(map[string][]passwords.Credential)
	for _, q := range users {
		all[q.User] = nil
		for _, c := range img.ScramCredentials(q.User) {
			all[q.User] = append(all[q.User], passwords.Credential{
				Mechanism: c.Mechanism, Iterations: c.Iterations, Salt: c.Salt, Matches: hmac.Equal(q.Proofs[c.Mechanism], passwords.Proof(c)),
			})
		}
	}
	return all
}

// withholdLastSuperUser removes the changes after which no super user could log in, and returns their rejection.
// A reconciler deletes every user that it does not know, including its own.
func (b *Broker) withholdLastSuperUser(changes []meta.ScramChange) (rest []meta.ScramChange, rejected []meta.AlteredUser) {
	if b.Authorizer == nil || !b.Authn.AcceptsOnlyScram() {
		return changes, nil
	}

	img := b.Controller.Image()
	canLogIn := make(map[string]bool)
	for _, principal := range b.Config.Static().Authorization().SuperUsers {
		name, isUser := strings.CutPrefix(principal, "User:")
		if isUser && b.Authn.Accepts(img.ScramCredentials(name)) {
			canLogIn[name] = true
		}
	}

	for _, change := range changes {
		name := change.Credential.User
		if !canLogIn[name] || b.Authn.Accepts(credentialsAfter(img, name, changes)) {
			continue
		}
		if len(canLogIn) > 1 {
			delete(canLogIn, name)
			continue
		}

		err := kafkaproto.Faultf(kerr.PolicyViolation, "User %s is the last super user who can log in, and this would end that. "+
			"First create another user of super.users, or enable another way to log in.", name)
		isOwn := func(c meta.ScramChange) bool { return c.Credential.User == name }
		return slices.DeleteFunc(changes, isOwn), []meta.AlteredUser{{Name: name, Err: err}}
	}
	return changes, nil
}

func credentialsAfter(img *meta.Image, user string, changes []meta.ScramChange) []meta.ScramCredential {
	kept := slices.Clone(img.ScramCredentials(user))
	var stored []meta.ScramCredential
	for _, c := range changes {
		if c.Credential.User != user {
			continue
		}

		survivors := img.ScramSurvivors(user, c.Credential.Mechanism)
		kept = slices.DeleteFunc(kept, func(k meta.ScramCredential) bool {
			return !slices.ContainsFunc(survivors, func(s meta.ScramCredential) bool { return s.Mechanism == k.Mechanism })
		})
		if !c.Delete {
			stored = append(stored, c.Credential)
		}
	}
	return append(kept, stored...)
}

// warnOfOldPair reports a change of one credential where both are older than feature level 14, and so may share a password.
func (b *Broker) warnOfOldPair(before *meta.Image, user string) {
	isKnown := func(c meta.ScramCredential) bool { return c.Origin != "" }
	if all := before.ScramCredentials(user); len(all) == 2 && !slices.ContainsFunc(all, isKnown) {
		b.Log.Warn("a client changed one of a user's two SCRAM credentials; the old password may still work through the other. "+
			"End it with sluice user password or sluice user delete", "user", user)
	}
}
