package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// authorizerClasses are the names of Kafka's built-in authorizer, the current one first.
var authorizerClasses = []string{
	"org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"kafka.security.authorizer.AclAuthorizer",
	"kafka.security.auth.SimpleAclAuthorizer",
}

// authorizationKeys are the settings of ACLs and the audit log. Kafka's authorizer reads two of them itself; they are
// marked Ours because they are absent from Kafka's broker key table.
var authorizationKeys = []Key{
	{
		Name: "authorizer.class.name", Type: String, Default: "",
		Doc: "Set to " + authorizerClasses[0] + " to enforce ACLs. If empty, every client may do everything.",
	},
	{
		Name: "super.users", Type: String, Default: "", Ours: true, Hidden: true,
		Doc: "The principals that bypass all ACLs, separated by semicolons, such as User:admin;User:CN=ops.",
	},
	{
		Name: "allow.everyone.if.no.acl.found", Type: Bool, Default: "false", Ours: true, Hidden: true,
		Doc: "If true, every principal may use a resource that has no ACL. If false, only super users may.",
	},
	{
		Name: "sluice.audit.log.file", Type: String, Default: "", Ours: true, Hidden: true,
		Doc: "The file that receives audit events as JSON lines. If empty, they go to the broker's log.",
	},
	{
		Name: "sluice.audit.log.max.bytes", Type: Long, Default: "104857600", Valid: atLeast(65536), Ours: true, Hidden: true,
		Doc: "The size at which the audit log file is rotated. Four rotated files are kept.",
	},
}

// Authorization holds the settings of the authorizer and the audit log.
type Authorization struct {
	Enabled       bool
	SuperUsers    []string
	AllowIfNoACL  bool
	AuditFile     string
	AuditMaxBytes int64
}

// Authorization returns the settings of the authorizer and the audit log.
func (s *Static) Authorization() Authorization {
	a := Authorization{
		Enabled:      s.Get("authorizer.class.name") != "",
		AllowIfNoACL: s.Get("allow.everyone.if.no.acl.found") == "true",
		AuditFile:    s.Get("sluice.audit.log.file"),
	}
	a.AuditMaxBytes, _ = strconv.ParseInt(s.Get("sluice.audit.log.max.bytes"), 10, 64) // validated by NewStatic
	for user := range strings.SplitSeq(s.Get("super.users"), ";") {
		if user = strings.TrimSpace(user); user != "" {
			a.SuperUsers = append(a.SuperUsers, user)
		}
	}
	return a
}

// checkAuthorizer rejects an authorizer that cannot be enforced, and warns of settings that have no effect.
func (s *Static) checkAuthorizer() (warnings []Warning, err error) {
	a := s.Authorization()
	if !a.Enabled {
		for _, name := range []string{"super.users", "allow.everyone.if.no.acl.found"} {
			if s.values[name] != "" {
				warnings = append(warnings, Warning{Key: name,
					Text: name + " has no effect without authorizer.class.name: every client may do everything"})
			}
		}
		return warnings, nil
	}
	if class := s.Get("authorizer.class.name"); !slices.Contains(authorizerClasses, class) {
		return nil, fmt.Errorf("authorizer.class.name: custom Java class %q is not supported; set %s to enforce ACLs, "+
			"or remove the setting to allow every client everything", class, authorizerClasses[0])
	}
	for _, user := range a.SuperUsers {
		if !strings.Contains(user, ":") {
			return nil, fmt.Errorf("super.users: principal %q has no type; use the form User:name", user)
		}
		if strings.Contains(strings.ReplaceAll(user, " ", ""), ",User:") {
			warnings = append(warnings, Warning{Key: "super.users",
				Text: fmt.Sprintf("super.users: %q is read as one principal; separate principals with semicolons", user)})
		}
	}
	if len(a.SuperUsers) == 0 && !a.AllowIfNoACL {
		warnings = append(warnings, Warning{Key: "super.users",
			Text: "super.users is empty: unless an existing ACL allows it, no client can create ACLs"})
	}
	return warnings, nil
}
