package authz

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

const userPrefix = "User:"

// MatchName looks for a principal in the metadata, in super.users, among the PLAIN users and among the logins.
func (a *Authorizer) MatchName(img *meta.Image, principal string, plainUsers []string, logins []activity.Login) (report authors.NameReport) {
	var known []string
	count := func(noun string, principals []string) {
		n := int64(0)
		for _, p := range principals {
			if p == principal {
				n++
			}
		}
		if n > 0 {
			report.Matches = append(report.Matches, wording.Count(n, noun))
		}
		known = append(known, principals...)
	}

	var scram, acls, tokens, online []string
	for credentials := range img.ScramUsers() {
		scram = append(scram, userPrefix+credentials[0].User)
	}
	for _, b := range img.ACLs().All() {
		if b.Permission != acl.Block {
			acls = append(acls, b.Principal)
		}
	}
	for t := range img.DelegationTokens() {
		tokens = append(tokens, t.Owner)
	}
	count("SCRAM user", scram)
	count("PLAIN user", plainUsers)
	count("super user", a.policy.SuperUsers)
	count("ACL", acls)
	count("delegation token", tokens)

	var own activity.Login
	displayedFor := ""
	for _, l := range logins {
		online = append(online, l.Principal)
		if l.Principal == principal {
			own.Connections += l.Connections
			own.Sessions += l.Sessions
		} else if l.Displayed {
			displayedFor = l.Principal
		}
	}
	if own.Connections > 0 {
		report.Matches = append(report.Matches, wording.Count(int64(own.Connections), "connection"))
	}
	if own.Sessions > 0 {
		report.Matches = append(report.Matches, wording.Count(int64(own.Sessions), "console session"))
	}

	name := strings.TrimPrefix(principal, userPrefix)
	if displayedFor != "" {
		report.Warning = fmt.Sprintf("%.300q is the display name of another user, who keeps access; did you mean %.300q?",
			name, strings.TrimPrefix(displayedFor, userPrefix))
	} else if len(report.Matches) == 0 {
		report.Warning = fmt.Sprintf("no credential, ACL, session or connection has the name %.300q", name)
		if similar := SimilarUser(principal, append(known, online...)); similar != "" {
			report.Warning += fmt.Sprintf("; did you mean %.300q?", strings.TrimPrefix(similar, userPrefix))
		}
	}
	return report
}

// SimilarUser returns the other user among some principals that a principal most likely stands for, or "".
func SimilarUser(principal string, known []string) string {
	name := strings.TrimPrefix(principal, userPrefix)
	parts := partsOf(name)

	var others []string
	for _, p := range slices.Compact(slices.Sorted(slices.Values(known))) {
		other, isUser := strings.CutPrefix(p, userPrefix)
		if !isUser || other == name || other == acl.Wildcard {
			continue
		}
		if otherParts := partsOf(other); slices.Equal(otherParts, parts) || sameCommonName(parts, otherParts) {
			return p
		}
		others = append(others, other)
	}

	if nearest := wording.Nearest(name, others); nearest != "" {
		return userPrefix + nearest
	}
	return ""
}

// partsOf ignores case, white space and the notation of a certificate's subject, which OpenSSL prints in the reverse order.
func partsOf(name string) []string {
	compact := strings.Join(strings.Fields(strings.ToLower(name)), "")
	parts := strings.FieldsFunc(strings.TrimPrefix(compact, "subject="), func(r rune) bool { return r == ',' || r == '/' })
	slices.Sort(parts)
	return parts
}

// sameCommonName reports whether one name is the common name of the other, which a mapping rule may or may not extract.
func sameCommonName(a, b []string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	if len(a) != 1 {
		return false
	}
	return slices.Contains(b, a[0]) || slices.Contains(b, "cn="+a[0]) || a[0] == "cn="+b[0]
}
