package console

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

var (
	resourceTypes = []acl.ResourceType{acl.TypeTopic, acl.TypeGroup, acl.TypeTransactionalID, acl.TypeCluster, acl.TypeDelegationToken, acl.TypeUser}
	operations    = []acl.Operation{
		acl.Read, acl.Write, acl.Create, acl.Delete, acl.Alter, acl.Describe, acl.DescribeConfigs, acl.AlterConfigs, acl.ClusterAction,
		acl.IdempotentWrite, acl.CreateTokens, acl.DescribeTokens, acl.TwoPhaseCommit, acl.All,
	}
	noAuthorizer = empty{"Authorization is off", "Every client has full access. Set authorizer.class.name on the brokers to enforce ACLs."}
)

func namesOf[T fmt.Stringer](values []T) (all []choice) {
	for _, v := range values {
		all = append(all, choice{v.String(), v.String()})
	}
	return all
}

func chosen[T fmt.Stringer](r *request, name string, values []T) (none T, err error) {
	if i := slices.IndexFunc(values, func(v T) bool { return v.String() == r.get(name) }); i >= 0 {
		return values[i], nil
	}
	return none, invalid("%s must be one of %v", name, values)
}

func (r *request) principal() string {
	name := r.get("principal")
	if name != "" && !strings.Contains(name, ":") {
		return "User:" + name
	}
	return name
}

func operationFields(operations []acl.Operation, when string) []field {
	return []field{
		{Name: "operation", Label: "Operation", Choices: namesOf(operations), When: when},
		{Name: "type", Label: "Resource type", Choices: namesOf(resourceTypes), When: when},
	}
}

func (r *request) operation() (acl.Operation, acl.Resource, error) {
	op, opErr := chosen(r, "operation", operations)
	t, typeErr := chosen(r, "type", resourceTypes)
	if t == acl.TypeCluster {
		return op, acl.Cluster(), opErr
	}
	return op, acl.Resource{Type: t, Name: r.get("resource")}, cmp.Or(opErr, typeErr)
}

// bindingID identifies an ACL in a link.
func bindingID(b acl.Binding) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", b)))
}

func aclTable(all ...acl.Binding) *table {
	t := newTable("", "Principal", "Permission", "Operation", "Resource", "Host")
	for _, b := range all {
		t.add(aclRow(b)...)
	}
	return t
}

func aclRow(b acl.Binding) []cell {
	resource := long(b.Type.String() + " " + b.Name)
	if b.Pattern == acl.Prefixed {
		resource.Badges = []badge{{"prefix", neutral}}
	}
	permission := badge{b.Permission.String(), cmp.Or(good.when(b.Permission == acl.Allow), bad)}
	return []cell{long(b.Principal), badged(permission), text(b.Operation.String()), resource, text(b.Host)}
}

func aclList(r *request) (*page, error) {
	if !r.console.o.ACLs {
		return securityPage(r).add(noAuthorizer), nil
	}
	p := securityPage(r, to("Create ACLs", "/security/acls/create").as(primary))
	all, err := access.ACLs(r.ctx, r.client, access.Filter{})
	if err != nil {
		return p, err
	}
	p.Toolbar = r.searchBox("Filter by principal or resource")
	t := aclTable()
	t.Heads, t.Empty = append(t.Heads, ""), r.nothing("No ACLs", "Only super users have access, unless allow.everyone.if.no.acl.found is set.")
	for _, b := range paginate(r, t, slices.DeleteFunc(all, func(b acl.Binding) bool { return !r.matches(b.Principal, b.Name) })) {
		t.add(append(aclRow(b), actionCell(r.changes(to("Delete", address("/security/acls/delete", "id", bindingID(b))).as(danger))))...)
	}
	return p.add(t), nil
}

func (r *request) grant() (access.Grant, error) {
	g := access.Grant{
		Principals: []string{r.principal()}, Hosts: strings.Fields(r.get("host")), Resources: []acl.Resource{acl.Topic(r.get("resource"))},
		Deny: r.has("deny"), Prefixed: r.has("prefixed"),
	}
	switch r.get("role") {
	case "producer":
		g.Producer = true
	case "consumer":
		if g.Consumer = true; r.has("group") {
			g.Resources = append(g.Resources, acl.Group(r.get("group")))
		}
	default:
		op, resource, err := r.operation()
		g.Operations, g.Resources = []acl.Operation{op}, []acl.Resource{resource}
		return g, err
	}
	return g, nil
}

func createACLs(r *request) (*dialog, error) {
	fields := slices.Concat([]field{
		{Name: "principal", Label: "Principal", Required: true, Example: "User:billing or Group:payments"},
		{Name: "role", Label: "Access", Choices: []choice{{"consumer", "Consume a topic"}, {"producer", "Produce to a topic"}, {"custom", "Other"}}},
	}, operationFields(operations, "role=custom"), []field{
		{Name: "resource", Label: "Topic or resource name", Help: "* matches every name."},
		{Name: "group", Label: "Group", When: "role=consumer"},
		{Name: "host", Label: "Client address", Example: "Any, or an IP address or CIDR block"},
		{Name: "prefixed", Label: "Match every name with this prefix", Type: checkbox},
		{Name: "deny", Label: "Deny instead of allow", Type: checkbox},
	})
	return &dialog{title: "Create ACLs", back: to("ACLs", "/security/acls"), submit: "Preview", fields: fields, plan: func() (*change, error) {
		grant, err := r.grant()
		if err != nil {
			return nil, err
		}
		bindings, err := grant.Bindings()
		if err != nil {
			return nil, err
		}
		if err := access.MayCreateACLs(r.ctx, r.client); err != nil {
			return nil, err
		}

		notices := append(unknownNames(r, &grant), deniedClients(r, bindings, nil)...)
		for _, warning := range grant.Warnings() {
			notices = append(notices, notice{Tone: warn, Text: sentence(warning)})
		}
		return &change{
			warning: "These ACLs apply immediately, also to open connections. A Deny overrides every Allow.",
			effect:  append(notices, aclTable(bindings...)), done: "Created " + plural(len(bindings), "ACL") + ".",
			apply: func() error {
				_, err := access.CreateACLs(r.ctx, r.client, bindings)
				return err
			},
		}, nil
	}}, nil
}

// deniedClients previews who loses access by a change of ACLs.
func deniedClients(r *request, added, removed []acl.Binding) (notices []block) {
	if r.confirmed() {
		return nil
	}
	d := access.WouldDeny(r.ctx, r.client, added, removed)
	for _, line := range d.Warnings {
		notices = append(notices, notice{warn, "Clients lose access.", sentence(line)})
	}
	if len(d.Notes) > 0 {
		notices = append(notices, notice{Tone: info, Text: strings.Join(d.Notes, " ")})
	}
	return notices
}

// unknownNames warns of a topic or user that may be misspelt. It skips the lists that the caller may not read.
func unknownNames(r *request, g *access.Grant) (notices []block) {
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	if res := g.Resources[0]; res.Type == acl.TypeTopic && res.Name != "*" && !g.Prefixed {
		if _, err := r.client.Topics(ctx, res.Name); ops.KindOf(err) == ops.NotFound {
			notices = append(notices, notice{info, "Unknown topic.", sentence(err.Error())})
		}
	}
	name, isUser := strings.CutPrefix(g.Principals[0], "User:")
	users, err := access.Users(ctx, r.client)
	var names []string
	for _, u := range users {
		names = append(names, u.Name)
	}
	if isUser && err == nil && !slices.Contains(append(names, "*", "ANONYMOUS"), name) {
		notices = append(notices, notice{info, "Unknown user.", "Only a PLAIN, OAuth, single sign-on or certificate login can have this name. " +
			sentence(fmt.Sprintf("no SCRAM user is named %q%s", name, wording.Suggest(name, names)))})
	}
	return notices
}

func deleteACL(r *request) (*dialog, error) {
	return &dialog{title: "Delete ACL", back: to("ACLs", "/security/acls"), plan: func() (*change, error) {
		found, err := access.ACLs(r.ctx, r.client, access.Filter{})
		if found = slices.DeleteFunc(found, func(b acl.Binding) bool { return bindingID(b) != r.get("id") }); len(found) == 0 {
			return nil, cmp.Or(err, ops.Errorf(ops.NotFound, "the ACL no longer exists"))
		}
		return &change{
			warning: "This ACL stops applying immediately, also to open connections.", done: "Deleted the ACL.",
			effect: slices.Concat([]block{aclTable(found...)}, deniedClients(r, nil, found), stoppedWork(r, found)),
			apply: func() error {
				_, err := access.DeleteACLs(r.ctx, r.client, found)
				return err
			},
		}, nil
	}}, nil
}

func explainAccess(r *request) (*page, error) {
	p := securityPage(r)
	if !r.console.o.ACLs {
		return p.add(noAuthorizer), nil
	}
	p.Toolbar = r.toolbar("Check", slices.Concat(
		[]field{{Name: "principal", Label: "Principal", Example: r.user.Principal.String()}}, operationFields(operations[:len(operations)-1], ""),
		[]field{{Name: "resource", Label: "Resource name", Wide: true}},
	), field{Name: "host", Label: "Client address", Example: "Your address"})
	if !r.has("operation") {
		return p.add(empty{"Why is a request allowed or denied?", "The authorizer decides the operation and names the rule that applies."}), nil
	}
	op, resource, err := r.operation()
	if err != nil {
		return p, err
	}
	x, err := access.Explain(r.ctx, r.client, r.principal(), r.get("host"), op, resource)
	if err != nil {
		return p, err
	}
	verdict := notice{warn, "Denied.", fmt.Sprintf("%s on %s for %s from %s. Rule: %s", x.Operation, x.Resource, x.Principal, x.Host, x.Rule)}
	if x.Allowed {
		verdict.Tone, verdict.Title = good, "Allowed."
	}
	if p.add(verdict); len(x.Jobs) > 0 {
		t := newTable("Work that uses this resource for its author", "State")
		for _, j := range x.Jobs {
			t.add(long(sentence(j.State())))
		}
		p.add(t)
	}
	return p, nil
}
