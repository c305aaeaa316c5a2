package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/units"
)

// The settings that make brokers work for their author, besides ViewSource and DeadLetterTopicKey.
const (
	RetentionPolicyKey = "retention.policy"
	AckedGroupsKey     = "retention.acked.groups"
	ShareFilterKey     = "share.filter"
	DeadLetterCopyKey  = "errors.deadletterqueue.copy.record.enable"
)

// The settings that relax the checks of such work.
const (
	CheckAuthorsKey   = "sluice.authorizer.check.authors"
	MirrorWideACLsKey = "sluice.mirror.wide.acls"
)

// AuthorizerKey turns the authorizer on with the value StandardAuthorizer, and off with an empty one.
const (
	AuthorizerKey      = "authorizer.class.name"
	StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
)

// ClientHistoryKey turns the record of which client does what on or off.
const ClientHistoryKey = "sluice.client.history.enable"

// LacksAuthorizerChoice reports whether AuthorizerKey is not set, not even to an empty value.
func (s *Static) LacksAuthorizerChoice() bool {
	_, set := s.values[AuthorizerKey]
	return !set
}

// Authorization holds the settings of the authorizer and the audit log.
type Authorization struct {
	Enabled       bool
	SuperUsers    []string
	AllowIfNoACL  bool
	AuditFile     string
	AuditMaxBytes int64
	// MaxStaleness is sluice.security.max.staleness.ms; zero means no bound.
	MaxStaleness time.Duration
	// IgnoreAuthors is true if CheckAuthorsKey is false.
	IgnoreAuthors bool
	// ClientHistory is the value of ClientHistoryKey.
	ClientHistory bool
}

// Authorization returns the settings of the authorizer and the audit log.
func (s *Static) Authorization() Authorization {
	a := Authorization{
		Enabled:      s.Get("authorizer.class.name") != "",
		AllowIfNoACL: s.Get("allow.everyone.if.no.acl.found") == "true",
		AuditFile:    s.Get("sluice.audit.log.file"),
	}
	a.ClientHistory = s.Get(ClientHistoryKey) == "true"
	a.IgnoreAuthors = s.Get(CheckAuthorsKey) == "false"
	a.AuditMaxBytes, _ = strconv.ParseInt(s.Get("sluice.audit.log.max.bytes"), 10, 64) // validated by NewStatic
	staleness, _ := strconv.ParseInt(s.Get("sluice.security.max.staleness.ms"), 10, 32)
	a.MaxStaleness = units.Duration(staleness, time.Millisecond)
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
	if a.MaxStaleness > 0 && a.MaxStaleness < time.Second {
		return nil, invalid("sluice.security.max.staleness.ms", s.Get("sluice.security.max.staleness.ms"), "must be 0 or at least 1000")
	}
	if !a.Enabled {
		peer, _ := s.Peer()
		for _, name := range []string{"super.users", "allow.everyone.if.no.acl.found"} {
			if s.values[name] != "" && (name != "super.users" || a.MaxStaleness == 0 && peer.sasl().Mechanism != "PLAIN") {
				warnings = append(warnings, Warning{Key: name,
					Text: name + " has no effect without authorizer.class.name: every client may do everything"})
			}
		}
		return warnings, nil
	}
	if class := s.Get("authorizer.class.name"); !slices.Contains(authorizerClasses, class) {
		return nil, fmt.Errorf("authorizer.class.name: custom Java class %q is not supported; set %s to enforce ACLs, "+
			"or an empty value to allow every client everything", class, authorizerClasses[0])
	}
	for _, user := range a.SuperUsers {
		if !strings.Contains(user, ":") {
			return nil, fmt.Errorf("super.users: principal %q has no type; use the form User:name", user)
		}
		if user == "Group:*" || user == "Group:" {
			return nil, fmt.Errorf("super.users: %q names no group; use the form Group:name", user)
		}
		if text := strings.ReplaceAll(user, " ", ""); strings.Contains(text, ",User:") || strings.Contains(text, ",Group:") {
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
