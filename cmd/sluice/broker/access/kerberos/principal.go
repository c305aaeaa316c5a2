package kerberos

import (
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Principal is a name such as kafka/host@REALM.
type Principal struct {
	Components []string
	Realm      string
}

// ParsePrincipal splits a name, which may lack the realm.
func ParsePrincipal(text, defaultRealm string) Principal {
	realm := defaultRealm
	if at := strings.LastIndexByte(text, '@'); at >= 0 {
		text, realm = text[:at], text[at+1:]
	}
	return Principal{Components: strings.Split(text, "/"), Realm: realm}
}

// String returns the name without escaping its components.
func (p Principal) String() string { return strings.Join(p.Components, "/") + "@" + p.Realm }

func principalOf(name types.PrincipalName, realm string) Principal {
	return Principal{Components: name.NameString, Realm: realm}
}

func (p Principal) name() types.PrincipalName {
	if p.grantsFor() != "" {
		return types.PrincipalName{NameType: nametype.KRB_NT_SRV_INST, NameString: p.Components}
	}
	return types.PrincipalName{NameType: nametype.KRB_NT_PRINCIPAL, NameString: p.Components}
}

func (p Principal) equal(other Principal) bool {
	return p.Realm == other.Realm && slices.Equal(p.Components, other.Components)
}

// equalFold ignores case, as Java does in the name of a service.
func (p Principal) equalFold(other Principal) bool {
	return strings.EqualFold(p.Realm, other.Realm) && slices.EqualFunc(p.Components, other.Components, strings.EqualFold)
}

// grantingService returns the name under which the issuer knows the ticket-granting service of a realm.
func grantingService(realm, issuer string) Principal {
	return Principal{Components: []string{"krbtgt", realm}, Realm: issuer}
}

// grantsFor returns the realm of a ticket-granting service, or "" for any other principal.
func (p Principal) grantsFor() string {
	if len(p.Components) == 2 && p.Components[0] == "krbtgt" {
		return p.Components[1]
	}
	return ""
}
