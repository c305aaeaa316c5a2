package access

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/quota"
)

var placeholder = regexp.MustCompile(`\$[{(]|\{\{|^\$[A-Z_]+$`)

// doubtName explains a valid name that is probably not meant literally, or returns "".
func doubtName(what, name string) string {
	switch {
	case placeholder.MatchString(name):
		return fmt.Sprintf("%s %.300q is used literally, because variables are not expanded", what, name)
	case name != strings.TrimSpace(name):
		return fmt.Sprintf("%s %.300q includes the white space; did you mean %.300q?", what, name, strings.TrimSpace(name))
	}
	return ""
}

// DoubtACL explains why a valid ACL probably applies to no client, or returns "".
func DoubtACL(b acl.Binding) string {
	_, user, _ := strings.Cut(b.Principal, ":")
	if isGroup := strings.HasPrefix(b.Principal, acl.GroupPrefix); isGroup && strings.HasSuffix(user, acl.Wildcard) {
		return fmt.Sprintf("group %.300q is used literally, because groups have no wildcard", user)
	} else if isGroup {
		return cmp.Or(doubtName("group", user), doubtName("resource", b.Name))
	}
	if user != acl.Wildcard && strings.HasSuffix(user, acl.Wildcard) && !strings.Contains(user, "=") {
		return fmt.Sprintf("user %.300q is used literally, because only '*' alone is a wildcard", user)
	}
	return cmp.Or(doubtName("user", user), doubtName("resource", b.Name))
}

// DoubtQuota explains why a valid quota probably applies to no client, or returns "".
func DoubtQuota(e quota.Entity) string {
	doubt := func(what, name string) string {
		if name == acl.Wildcard || strings.EqualFold(name, "default") {
			return fmt.Sprintf("the quota applies only to a %s named %q; for every %[1]s, write <default>", what, name)
		}
		return doubtName(what, name)
	}
	return cmp.Or(doubt("user", e.User.Text), doubt("client id", e.ClientID.Text))
}
