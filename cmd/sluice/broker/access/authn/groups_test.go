package authn

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicelog/sluice/controller/config"
)

func TestGroupsClaim(t *testing.T) {
	var many []string
	for i := range 300 {
		many = append(many, fmt.Sprintf(`"g%d"`, i))
	}
	crowded := `{"groups":[` + strings.Join(many, ",") + `]}`
	const wrongType, leftOut = "error: neither a string", "error: left out"
	for _, c := range []struct{ claim, filter, claims, want string }{
		{"", "", `{"":["a"]}`, ""},
		{"groups", "", `{"groups":["b","/team/a","b"]}`, "/team/a|b"},
		{"groups", "", `{"groups":"a, b"}`, "a, b"},
		{"groups", "", `{"Groups":["a"]}`, ""},
		{"groups", "", `{"groups":null}`, ""},
		{"https://example.com/groups", "", `{"https://example.com/groups":["a"]}`, "a"},
		{"$.realm.roles", "", `{"realm":{"roles":["a"]},"realm.roles":["b"]}`, "a"},
		{"$.realm.app.roles", "", `{"realm":null}`, ""},
		{"groups", "^g29.", crowded, "g290|g291|g292|g293|g294|g295|g296|g297|g298|g299"},
		{"groups", "", `{"groups":["a"],"_claim_names":{"other":"s"}}`, "a"},
		{"groups", "", crowded, "error: filterKey"},
		{"groups", "", `{"groups":"` + strings.Repeat("x", 16<<10+1) + `"}`, "error: filterKey"},
		{"groups", "", `{"groups":["a\u0000b"]}`, "error: NUL"},
		{"groups", "", `{"groups":7}`, wrongType},
		{"groups", "a", `{"groups":["a",null]}`, wrongType},
		{"groups", "", `{"groups":[["a"]]}`, wrongType},
		{"$.realm.roles", "", `{"realm":["a"]}`, wrongType},
		{"$.realm.roles", "", `{"realm":{"roles":["a"],"roles":[]}}`, wrongType},
		{"groups", "", `{"groups":["a"],"_claim_names":{"groups":"s"}}`, leftOut},
		{"$.groups", "", `{"_claim_names":{"groups":"s"}}`, leftOut},
		{"groups", "", `{"hasgroups":true}`, leftOut},
	} {
		var claims map[string]json.RawMessage
		check(t, json.Unmarshal([]byte(c.claims), &claims))
		claim, err := NewGroupsClaim("claimKey", c.claim, "filterKey", c.filter)
		check(t, err)
		groups, err := claim.Read(claims)
		got := strings.Join(groups.Names(), "|")
		if text, fails := strings.CutPrefix(c.want, "error: "); fails && !strings.Contains(fmt.Sprint(err), text) || !fails && (err != nil || got != c.want) {
			t.Errorf("%s in %.80s: got %q, %v; want %s", c.claim, c.claims, got, err, c.want)
		}
	}
}

func TestGroupsSettings(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	check(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	check(t, err)
	signature, err := signer.Sign(fmt.Appendf(nil, `{"sub":"olga","iss":"issuer","aud":"kafka","iat":1,"exp":%d,"a":"A","b":"B","n":1}`,
		time.Now().Add(time.Hour).Unix()))
	check(t, err)
	token, err := signature.CompactSerialize()
	check(t, err)
	with := func(settings ...string) []string {
		return append(oauthSettings("file:"+writeFile(t, string(keys)), "sasl.oauthbearer.expected.audience=kafka",
			"listeners=ONE://:1,TWO://:2", "listener.security.protocol.map=ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT"), settings...)
	}
	const one, two = "listener.name.one.", "listener.name.two.oauthbearer."
	for _, c := range []struct {
		want     string // for HTTP
		settings []string
	}{
		{"[]", nil},
		{"[A]", []string{confluentGroupsKey + "=a"}},
		{"[B]", []string{GroupsClaimKey + "=a", one + confluentGroupsKey + "=b"}},
		{"[B]", []string{two + GroupsClaimKey + "=b"}},
		{"[]", []string{GroupsClaimKey + "=a", one + GroupsFilterKey + "=B"}},
		{"rejected", []string{two + GroupsClaimKey + "=n"}},
	} {
		id, err := newService(t, with(c.settings...)...).VerifyBearer(t.Context(), token)
		if got := fmt.Sprint(id.Principal.Groups().Names()); (err != nil) != (c.want == "rejected") || err == nil && got != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.settings, got, err, c.want)
		}
	}
	for setting, want := range map[string][2]bool{
		GroupsClaimKey + "=": {false, true}, GroupsClaimKey + "=a": {true, false}, one + GroupsClaimKey + "=a": {true, true},
	} {
		if reads, ignores := newService(t, with(setting)...).ReadsGroups(); [2]bool{reads, ignores} != want {
			t.Errorf("%s: reads groups %t, ignores them %t", setting, reads, ignores)
		}
	}
	for _, setting := range []string{GroupsClaimKey + "=$.a[0]", GroupsClaimKey + "=$.", two + confluentGroupsKey + "=$['a']", GroupsFilterKey + "=("} {
		if _, err := Check(newStatic(t, with(setting)...)); !strings.Contains(fmt.Sprint(err), strings.Split(setting, "=")[0]) {
			t.Errorf("%s: got %v", setting, err)
		}
	}
	for prefix, unused := range map[string]bool{one: false, two: false, "listener.name.three.": true} {
		warnings, err := Check(newStatic(t, with(prefix+GroupsClaimKey+"=a")...))
		check(t, err)
		if slices.ContainsFunc(warnings, func(w config.Warning) bool { return strings.Contains(w.Text, GroupsClaimKey) }) != unused {
			t.Errorf("%s: got %v", prefix, warnings)
		}
	}
}
