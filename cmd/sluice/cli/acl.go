package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/controller/acl"
)

func (e *env) aclCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl",
		Short: "Create, list, delete, explain and suggest access control lists",
		Example: `  sluice acl create --principal alice --consumer --topic orders --group billing
  sluice acl list --principal alice
  sluice acl explain --principal alice --operation write --topic orders`,
		Aliases: []string{"acls"},
		Args:    cobra.ArbitraryArgs,
		RunE:    e.noun,
	}
	for _, verb := range []*cobra.Command{
		e.aclCreateCommand(), e.aclListCommand(), e.aclDeleteCommand(), e.aclExplainCommand(), e.aclAuthorsCommand(), e.aclTakeOverCommand(),
		e.aclSuggestCommand(),
	} {
		verb.Args, verb.ValidArgsFunction, verb.Annotations = cobra.NoArgs, cobra.NoFileCompletions, map[string]string{clientVerb: "yes"}
		cmd.AddCommand(verb)
	}
	return cmd
}

// aclFlags are the flags that all acl commands share. Each can be repeated.
type aclFlags struct {
	principals, hosts []string
	resources         []acl.Resource
	operations        []acl.Operation
}

func (f *aclFlags) register(cmd *cobra.Command, hostHelp string) {
	// An empty value is usually an unset shell variable, and must not widen a filter.
	text := func(name, help string, add func(string)) {
		cmd.Flags().Func(name, help, func(value string) error {
			if value == "" {
				return errors.New("must not be empty")
			}
			add(value)
			return nil
		})
	}
	resource := func(name, help string, of func(string) acl.Resource) {
		text(name, help, func(value string) { f.resources = append(f.resources, of(value)) })
	}
	text("principal", "principal `name`: alice, User:alice, Group:billing or '*'", func(v string) { f.principals = append(f.principals, typedPrincipal(v)) })
	text("host", hostHelp, func(v string) { f.hosts = append(f.hosts, v) })
	resource("topic", "resource: a topic or view `name`", acl.Topic)
	resource("group", "resource: a group `id`", acl.Group)
	resource("transactional-id", "resource: a transactional `id`", acl.TransactionalID)
	resource("delegation-token", "resource: a delegation token `id`", acl.DelegationToken)
	resource("user-principal", "resource: the `name` of an owner of delegation tokens", func(v string) acl.Resource {
		if v != acl.Wildcard {
			v = typedPrincipal(v)
		}
		return acl.User(v)
	})
	cluster := cmd.Flags().Bool("cluster", false, "resource: the cluster")
	cmd.PreRun = func(*cobra.Command, []string) {
		if *cluster {
			f.resources = append(f.resources, acl.Cluster())
		}
	}
	cmd.Flags().Func("operation", "operation `names`: read, write, create, delete, alter, describe, all, ...", func(names string) error {
		for name := range strings.SplitSeq(names, ",") {
			op, err := parseACLEnum(name, acl.All, acl.TwoPhaseCommit)
			if err != nil {
				return err
			}
			f.operations = append(f.operations, op)
		}
		return nil
	})
}

func typedPrincipal(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}

// parseACLEnum finds a value by its name, ignoring case, hyphens and underscores.
func parseACLEnum[E acl.Operation | acl.Pattern | acl.Permission](name string, first, last E) (E, error) {
	var known []string
	for value := first; value <= last; value++ {
		if strings.EqualFold(fmt.Sprint(value), strings.NewReplacer("-", "", "_", "").Replace(name)) {
			return value, nil
		}
		known = append(known, fmt.Sprint(value))
	}
	return 0, fmt.Errorf("must be one of %s", strings.Join(known, ", "))
}

// aclRow is an ACL in the output of a command.
type aclRow struct {
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Permission   string `json:"permission"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Pattern      string `json:"pattern"`
	Resource     string `json:"resource"`
}

func (e *env) showACLs(form string, bindings []acl.Binding) error {
	var rows []aclRow
	for _, b := range bindings {
		rows = append(rows, aclRow{b.Principal, b.Host, b.Permission.String(), b.Operation.String(), b.Type.String(), b.Pattern.String(), b.Name})
	}
	return show(e, form, listing[aclRow]{
		name: func(r aclRow) string { return r.ResourceType + ":" + r.Resource },
		columns: []column[aclRow]{
			{head: "PRINCIPAL", cell: func(r aclRow) string { return r.Principal }},
			{head: "HOST", cell: func(r aclRow) string { return r.Host }},
			{head: "PERMISSION", cell: func(r aclRow) string { return r.Permission }},
			{head: "OPERATION", cell: func(r aclRow) string { return r.Operation }},
			{head: "TYPE", cell: func(r aclRow) string { return r.ResourceType }},
			{head: "PATTERN", cell: func(r aclRow) string { return r.Pattern }},
			{head: "RESOURCE", cell: func(r aclRow) string { return r.Resource }},
		},
	}, rows)
}
