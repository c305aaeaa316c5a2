package authz

import "testing"

func TestSimilarUser(t *testing.T) {
	known := []string{"User:carol", "User:CN=dave,O=Acme", "User:CN=erin", "User:*", "Group:frank"}
	for name, want := range map[string]string{
		"carol":                       "",
		"CAROL":                       "User:carol",
		"carol \r":                    "User:carol",
		"carlo":                       "User:carol",
		"CN=carol":                    "User:carol",
		"O=Acme,CN=carol":             "User:carol",
		"subject=O = Acme, CN = dave": "User:CN=dave,O=Acme",
		"/O=Acme/CN=dave":             "User:CN=dave,O=Acme",
		"dave":                        "User:CN=dave,O=Acme",
		"erin":                        "User:CN=erin",
		"frank":                       "",
		"$LEAVER":                     "",
		"/":                           "",
	} {
		if got := SimilarUser("User:"+name, known); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
