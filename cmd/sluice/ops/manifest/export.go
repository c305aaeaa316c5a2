package manifest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/access"
	"github.com/sluicelog/sluice/cmd/sluice/ops/queues"
	"github.com/sluicelog/sluice/cmd/sluice/ops/quotas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// localSettings refer to the brokers, the topic ids or a restore of one cluster, so they are not exported.
var localSettings = []string{
	"leader.replication.throttled.replicas", "follower.replication.throttled.replicas", "mirror.source.topic.ids", config.CleanupSuspendedKey,
}

// Export returns the named sections of a cluster's manifest. It includes the topics that the client may describe.
func Export(ctx context.Context, c Cluster, sections []string) ([]byte, error) {
	f := &File{}
	if slices.ContainsFunc(sections, func(s string) bool { return s == "topics" || s == "queues" || s == "views" }) {
		if err := f.exportTopics(ctx, c, ""); err != nil {
			return nil, err
		}
	}
	if f.hasJobs(sections) {
		if err := c.run(ctx, f.exportAuthors); err != nil {
			return nil, err
		}
	}
	for _, s := range []struct {
		name   string
		export step
	}{{"acls", f.exportACLs}, {"quotas", f.exportQuotas}, {"limits", f.exportLimits}} {
		if !slices.Contains(sections, s.name) {
			continue
		}
		if err := c.run(ctx, s.export); err != nil {
			return nil, err
		}
	}
	if len(f.limits) == 0 && len(sections) > 1 { // earlier releases can then read the file
		sections = slices.DeleteFunc(slices.Clone(sections), func(s string) bool { return s == "limits" })
	}
	if !slices.Contains(sections, "schemas") {
		return f.encode(sections, nil)
	}
	schemas, err := exportSchemas(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(schemas) == 0 && len(sections) > 1 { // earlier releases can then read the file
		sections = slices.DeleteFunc(slices.Clone(sections), func(s string) bool { return s == "schemas" })
	}
	return f.encode(sections, schemas)
}

func portable(values map[string]string) map[string]string {
	maps.DeleteFunc(values, func(key, _ string) bool { return slices.Contains(localSettings, key) })
	return values
}

func (f *File) exportTopics(ctx context.Context, c Cluster, prefix string) error {
	all, err := c.topics(ctx)
	if err != nil {
		return err
	}
	delete(all, meta.SchemasTopic) // The registry creates it.
	maps.DeleteFunc(all, func(name string, _ *topic) bool { return !strings.HasPrefix(name, prefix) })
	names := slices.Sorted(maps.Keys(all))
	if err := c.loadSettings(ctx, all, slices.Clone(names)); err != nil {
		return err
	}
	states, err := roundtrip.Map(ctx, names, func(ctx context.Context, name string) (state queues.State, err error) {
		if !slices.Contains(strings.Split(all[name].Config[config.AckedGroupsKey], ","), name) {
			return state, nil
		}
		err = c.run(ctx, func(ctx context.Context, c *ops.Client) (err error) {
			state, err = queues.Inspect(ctx, c, name)
			return err
		})
		if ops.KindOf(err) == ops.Conflict { // A group of another type has the topic's name.
			return state, nil
		}
		return state, err
	})
	if err != nil {
		return err
	}

	deadLetters := make(map[string]bool)
	for i, name := range names {
		t := *all[name]
		state := states[i]
		switch t.Config = portable(t.Config); {
		case state.Exists:
			q := state.WithoutDefaults(name)
			t.Config, deadLetters[q.DeadLetterTopic] = portable(q.Topic), true
			f.queues = append(f.queues, queue{t, q.Group, portable(q.DeadLetters), q.DeadLetterTopic})
		case t.Config[config.ViewSource] != "":
			f.views = append(f.views, view{Name: name, Source: t.Config[config.ViewSource], Filter: t.Config[config.ViewFilter]})
		default:
			f.topics = append(f.topics, t)
		}
	}
	f.topics = slices.DeleteFunc(f.topics, func(t topic) bool { return deadLetters[t.Name] })
	return nil
}

func (f *File) exportACLs(ctx context.Context, c *ops.Client) error {
	all, err := access.ACLs(ctx, c, access.Filter{WithBlocks: true})
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	}
	for _, b := range all {
		f.acls = append(f.acls, grant{Binding: b})
	}
	return err
}

func (f *File) exportQuotas(ctx context.Context, c *ops.Client) error {
	all, err := quotas.List(ctx, c)
	for _, rule := range all {
		if rule.Entity.User.Text == defaultEntity || rule.Entity.ClientID.Text == defaultEntity {
			return ops.Errorf(ops.Conflict, "cannot export the quotas of %s, because %s in a file means the default", rule.Entity, defaultEntity)
		}
		f.quotas = append(f.quotas, limit{Rule: rule})
	}
	slices.SortFunc(f.quotas, func(a, b limit) int { return a.Entity.Compare(b.Entity) })
	return err
}

// aclEntry is the file's form of the ACLs that differ only in their operation.
type aclEntry struct {
	Principal       string   `yaml:"principal"`
	Topic           string   `yaml:"topic,omitempty"`
	Group           string   `yaml:"group,omitempty"`
	Cluster         bool     `yaml:"cluster,omitempty"`
	TransactionalID string   `yaml:"transactional_id,omitempty"`
	DelegationToken string   `yaml:"delegation_token,omitempty"`
	User            string   `yaml:"user,omitempty"`
	Prefixed        bool     `yaml:"prefixed,omitempty"`
	Host            string   `yaml:"host,omitempty"`
	Deny            bool     `yaml:"deny,omitempty"`
	Operations      []string `yaml:"operations,flow,omitempty"`
	Blocked         bool     `yaml:"blocked,omitempty"`
}

func (f *File) aclEntries() (all []*aclEntry) {
	entries := make(map[acl.Binding]*aclEntry)
	for _, g := range f.acls {
		if g.Permission == acl.Block {
			all = append(all, &aclEntry{Principal: g.Principal, Blocked: true})
			continue
		}
		key := g.Binding
		if key.Operation = 0; entries[key] == nil {
			name := map[acl.ResourceType]string{g.Type: g.Name}
			e := &aclEntry{
				Principal: g.Principal, Topic: name[acl.TypeTopic], Group: name[acl.TypeGroup], Cluster: g.Type == acl.TypeCluster,
				TransactionalID: name[acl.TypeTransactionalID], DelegationToken: name[acl.TypeDelegationToken], User: name[acl.TypeUser],
				Prefixed: g.Pattern == acl.Prefixed, Deny: g.Permission == acl.Deny,
			}
			if g.Host != acl.Wildcard {
				e.Host = g.Host
			}
			entries[key], all = e, append(all, e)
		}
		entries[key].Operations = append(entries[key].Operations, g.Operation.String())
	}
	return all
}

type quotaEntry struct {
	User     string            `yaml:"user,omitempty"`
	ClientID string            `yaml:"client_id,omitempty"`
	IP       string            `yaml:"ip,omitempty"`
	Limits   map[string]string `yaml:",inline"`
}

func (f *File) quotaEntries() (all []quotaEntry) {
	for _, l := range f.quotas {
		names := make(map[string]string)
		for entityType, name := range l.Entity.Parts() {
			if names[entityType] = defaultEntity; name != nil {
				names[entityType] = *name
			}
		}
		all = append(all, quotaEntry{names[entityKeys["user"]], names[entityKeys["client_id"]], names[entityKeys["ip"]], l.Limits.Values()})
	}
	return all
}

// encode writes the named sections, also empty ones, because Parse rejects an empty file.
func (f *File) encode(sections []string, schemas []schemaEntry) ([]byte, error) {
	document := struct {
		Topics  *[]topic       `yaml:"topics,omitempty"`
		Queues  *[]queue       `yaml:"queues,omitempty"`
		Views   *[]view        `yaml:"views,omitempty"`
		Authors []authorEntry  `yaml:"authors,omitempty"`
		ACLs    *[]*aclEntry   `yaml:"acls,omitempty"`
		Quotas  *[]quotaEntry  `yaml:"quotas,omitempty"`
		Schemas *[]schemaEntry `yaml:"schemas,omitempty"`
		Limits  *[]limitEntry  `yaml:"limits,omitempty"`
	}{
		section(sections, "topics", f.topics), section(sections, "queues", f.queues), section(sections, "views", f.views), f.authorEntries(sections),
		section(sections, "acls", f.aclEntries()), section(sections, "quotas", f.quotaEntries()), section(sections, "schemas", schemas),
		section(sections, "limits", f.limitEntries()),
	}
	var root yaml.Node
	if err := root.Encode(document); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err := WriteYAML(&out, &root)
	return out.Bytes(), err
}

// WriteYAML writes a document, and escapes its control characters.
func WriteYAML(w io.Writer, root *yaml.Node) error {
	encoder := yaml.NewEncoder(wording.JSONStream(w))
	encoder.SetIndent(2)
	quoteControls(root)
	quoteTyped(root)
	return errors.Join(encoder.Encode(root), encoder.Close())
}

// quoteControls puts each text with a control character into double quotes, within which JSON's escapes are valid.
func quoteControls(n *yaml.Node) {
	if string(wording.EscapeJSON([]byte(n.Value))) != n.Value {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		quoteControls(child)
	}
}

func section[T any](selected []string, name string, entries []T) *[]T {
	if !slices.Contains(selected, name) {
		return nil
	}
	return &entries
}
