package api

import (
	"testing"
)

func TestTokensOfOtherUsersAreHidden(t *testing.T) {
	r := newSASLRig(t, nil)
	r.dial().logInAs("alice").createToken("", "")
	for user, want := range map[string]int{"alice": 1, "bob": 0, "admin": 1} {
		if got := r.dial().logInAs(user).visibleTokens(); got != want {
			t.Errorf("%s sees %d tokens, want %d", user, got, want)
		}
	}
}
