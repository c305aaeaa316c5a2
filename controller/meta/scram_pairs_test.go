package meta

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func stores(mechanism ScramMechanism, password string, origin ScramOrigin) ScramChange {
	return ScramChange{Credential: ScramCredential{
		User: "a", Mechanism: mechanism, Iterations: MinScramIterations, Salt: []byte("s"), StoredKey: []byte(password), Origin: origin,
	}}
}

func TestCredentialsOfOnePasswordEndTogether(t *testing.T) {
	type request = []ScramChange
	pair := func(password string) request {
		return request{stores(ScramSHA256, password, ScramPaired), stores(ScramSHA512, password, ScramPaired)}
	}
	set256, set512 := request{stores(ScramSHA256, "x", "")}, request{stores(ScramSHA512, "y", "")}
	delete512 := request{{Credential: ScramCredential{User: "a", Mechanism: ScramSHA512}, Delete: true}}
	deleteBoth := pair("")
	deleteBoth[0].Delete, deleteBoth[1].Delete = true, true
	invalid := pair("")
	invalid[0] = stores(ScramSHA256, "new", ScramPaired)

	for name, c := range map[string]struct {
		requests []request
		want     string
	}{
		"a pair":                     {[]request{pair("p")}, "[1:p:paired 2:p:paired]"},
		"a new pair":                 {[]request{pair("p"), pair("q")}, "[1:q:paired 2:q:paired]"},
		"one half replaced":          {[]request{pair("p"), set512}, "[2:y:single]"},
		"one half deleted":           {[]request{pair("p"), delete512}, "[]"},
		"both halves taken over":     {[]request{pair("p"), set256, set512}, "[1:x:single 2:y:single]"},
		"an independent one rotated": {[]request{set256, set512, set512}, "[1:x:single 2:y:single]"},
		"an independent one deleted": {[]request{set256, set512, delete512}, "[1:x:single]"},
		"both deleted at once":       {[]request{set256, set512, deleteBoth}, "[]"},
		"half of a pair alone":       {[]request{set256, pair("p")[1:]}, "[1:x:single 2:p:single]"},
		"two that are no pair":       {[]request{{set256[0], set512[0]}}, "[]"},
		"a pair with an invalid one": {[]request{pair("p"), invalid}, "[1:p:paired 2:p:paired]"},
	} {
		l := newCredentialLog(t, feature.Level14)
		for _, changes := range c.requests {
			l.run(AlterScramCredentials{Changes: changes}, nil)
			l.reloadSnapshot()
		}

		var got []string
		for _, stored := range l.image.ScramCredentials("a") {
			got = append(got, fmt.Sprintf("%d:%s:%s", stored.Mechanism, stored.StoredKey, stored.Origin))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}
