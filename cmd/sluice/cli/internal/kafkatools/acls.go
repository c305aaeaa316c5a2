package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/controller/acl"
)

const (
	resourceFlags = "topic group transactional-id cluster resource-pattern-type force"
	aclFlags      = connectionFlags + ` add remove list topic=* group=* transactional-id=* cluster=?kafka-cluster resource-pattern-type= force
		principal=* allow-principal=* deny-principal=* allow-host=* deny-host=* operation=* producer consumer idempotent`
)

func acls(c *call) error {
	action, err := c.oneOf("add", "remove", "list")
	if err != nil {
		return err
	}
	pattern, err := parseEnum(cmp.Or(c.get("resource-pattern-type"), "literal"), acl.AnyPattern, acl.Prefixed)
	if err != nil {
		return err
	}
	// Kafka's --cluster is a switch, but many scripts add the resource's name, which Kafka ignores.
	if name := strings.TrimSpace(c.get("cluster")); name != "" && name != acl.Cluster().Name {
		return usagef("--cluster takes no name other than %s", acl.Cluster().Name)
	}
	if action == "list" {
		return c.listACLs(pattern)
	}

	bindings, err := c.bindings(pattern)
	switch {
	case err != nil:
		return err
	case c.has("principal"):
		return usagef("--principal is only for --list")
	case action == "remove" && !c.has("force"):
		return usagef("--remove needs --force, because this command does not prompt")
	}

	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		if action == "remove" {
			_, err := access.DeleteACLs(ctx, cl, bindings)
			return err
		}

		created, err := access.CreateACLs(ctx, cl, bindings)
		c.printACLs("Adding ACLs for resource `%s`: \n ", created)
		return err
	})
}

// parseEnum finds a value by its name, ignoring case and underscores.
func parseEnum[E acl.Operation | acl.Pattern](name string, first, last E) (E, error) {
	for value := first; value <= last; value++ {
		if strings.EqualFold(fmt.Sprint(value), strings.ReplaceAll(strings.TrimSpace(name), "_", "")) {
			return value, nil
		}
	}
	return 0, usagef("unknown operation or pattern type %q", name)
}

func (c *call) resources() (all []acl.Resource) {
	for _, name := range c.all("topic") {
		all = append(all, acl.Topic(strings.TrimSpace(name)))
	}
	for _, name := range c.all("group") {
		all = append(all, acl.Group(strings.TrimSpace(name)))
	}
	for _, name := range c.all("transactional-id") {
		all = append(all, acl.TransactionalID(name))
	}
	if c.has("cluster") || c.has("idempotent") {
		all = append(all, acl.Cluster())
	}
	return all
}

// operations returns what the flags grant on a type of resource. The roles have Kafka's operations.
func (c *call) operations(t acl.ResourceType) (ops []acl.Operation, err error) {
	for _, name := range c.all("operation") {
		op, err := parseEnum(name, acl.All, acl.TwoPhaseCommit)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}

	if c.has("producer") {
		ops = append(ops, map[acl.ResourceType][]acl.Operation{
			acl.TypeTopic: {acl.Write, acl.Describe, acl.Create}, acl.TypeTransactionalID: {acl.Write, acl.Describe},
		}[t]...)
	}
	if c.has("consumer") {
		ops = append(ops, map[acl.ResourceType][]acl.Operation{acl.TypeTopic: {acl.Read, acl.Describe}, acl.TypeGroup: {acl.Read}}[t]...)
	}
	if c.has("idempotent") && t == acl.TypeCluster {
		ops = append(ops, acl.IdempotentWrite)
	}
	if !c.has("operation") && !c.has("producer") && !c.has("consumer") {
		ops = []acl.Operation{acl.All}
	}
	return ops, nil
}

func (c *call) bindings(pattern acl.Pattern) (all []acl.Binding, err error) {
	switch {
	case pattern != acl.Literal && pattern != acl.Prefixed:
		return nil, usagef("the pattern type %s is supported only with --list", pattern)
	case len(c.resources()) == 0 || !c.has("allow-principal") && !c.has("deny-principal"):
		return nil, usagef("specify a resource, and --allow-principal or --deny-principal")
	case c.has("allow-host") && !c.has("allow-principal"), c.has("deny-host") && !c.has("deny-principal"):
		return nil, usagef("--allow-host needs --allow-principal, and --deny-host needs --deny-principal")
	case c.has("idempotent") && !c.has("producer"):
		return nil, usagef("--idempotent needs --producer")
	}

	for _, r := range c.resources() {
		ops, err := c.operations(r.Type)
		if err != nil {
			return nil, err
		}
		if len(ops) == 0 && c.has("producer") && c.has("topic") { // As in Kafka.
			c.Sayf("warning: --producer has no effect on %s", r)
			continue
		}

		for _, effect := range []string{"allow", "deny"} {
			if !c.has(effect + "-principal") {
				continue
			}
			some, err := access.Grant{
				Principals: c.all(effect + "-principal"), Hosts: c.all(effect + "-host"), Resources: []acl.Resource{r},
				Operations: ops, Deny: effect == "deny", Prefixed: pattern == acl.Prefixed, Existing: c.has("remove"),
			}.Bindings()
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	return all, nil
}

func (c *call) listACLs(pattern acl.Pattern) error {
	if err := c.only("list", resourceFlags+" principal"); err != nil {
		return err
	}

	filter := access.Filter{Resources: c.resources(), Principals: c.all("principal")}
	if len(filter.Resources) > 0 {
		filter.Pattern = pattern
	}
	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		const heading = "Current ACLs for resource `%s`:\n"
		found, err := access.ACLs(ctx, cl, filter)
		if err != nil {
			return err
		}

		if len(filter.Principals) == 0 {
			c.printACLs(heading, found)
		}
		for _, principal := range filter.Principals {
			c.Printf("ACLs for principal `%s`\n", principal)
			c.printACLs(heading, slices.DeleteFunc(slices.Clone(found), func(b acl.Binding) bool { return b.Principal != principal }))
		}
		return nil
	})
}

// printACLs prints the ACLs of each resource after a heading, which is a format for the resource.
func (c *call) printACLs(heading string, bindings []acl.Binding) {
	wordStart := regexp.MustCompile(`\B[A-Z]`)
	constant := func(value fmt.Stringer) string {
		return strings.ToUpper(wordStart.ReplaceAllString(value.String(), "_$0"))
	}

	var order []string
	byResource := map[string][]acl.Binding{}
	for _, b := range bindings {
		resource := fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", constant(b.Type), b.Name, constant(b.Pattern))
		if byResource[resource] == nil {
			order = append(order, resource)
		}
		byResource[resource] = append(byResource[resource], b)
	}

	for _, resource := range order {
		c.Printf(heading, resource)
		for _, b := range byResource[resource] {
			c.Printf("\t(principal=%s, host=%s, operation=%s, permissionType=%s)\n", b.Principal, b.Host, constant(b.Operation), constant(b.Permission))
		}
		c.Printf("\n")
	}
}
