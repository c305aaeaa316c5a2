package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/ops/quotas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quota"
)

// documents adds all YAML documents of a file to f. It returns the number of sections that it has read.
func (r *reader) documents(f *File, name string, data []byte) (sections int) {
	r.file = name
	before := len(r.errs)
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); !r.stopped(); {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			r.errs = append(r.errs[:before], syntaxError(name, data, err))
			break
		}
		for _, root := range document.Content {
			sections += r.document(f, root)
		}
	}
	return sections
}

func syntaxError(name string, data []byte, err error) error {
	e, ok := errors.AsType[*yaml.LoadError](err)
	switch {
	case !ok:
		return place{file: name}.invalid("invalid YAML: %v", err)
	case e.Stage == yaml.ReaderStage:
		return place{name, lineAt(data, e.Mark.Index)}.invalid("invalid text: %s; save the file as UTF-8", e.Message)
	case e.Mark.Index < len(data) && data[max(e.Mark.Index, 0)] == '\t':
		return place{name, e.Mark.Line}.invalid("invalid YAML: %s; indent with spaces, not tabs", e.Message)
	case e.ContextMark.Line > 0 && e.ContextMark.Line != e.Mark.Line:
		return place{name, e.Mark.Line}.invalid("invalid YAML: %s %s that starts in line %d", e.Message, e.ContextMsg, e.ContextMark.Line)
	}
	return place{name, e.Mark.Line}.invalid("invalid YAML: %s", e.Message)
}

// document returns the number of sections that it has read.
func (r *reader) document(f *File, root *yaml.Node) int {
	sections := r.mapping(root, "the file")
	if sections["kind"].value != nil {
		return r.kubernetes(f, root, sections, false)
	}
	r.checkKeys(sections, "the file", slices.Concat(Sections, []string{"users", "authors"})...)
	for _, n := range r.items(sections["topics"]) {
		f.topics = append(f.topics, r.topic(n, r.mapping(n, "a topic", topicKeys...), topicSetting))
	}
	for _, n := range r.items(sections["queues"]) {
		f.queues = append(f.queues, r.queue(n))
	}
	for _, n := range r.items(sections["views"]) {
		f.views = append(f.views, r.view(n))
	}
	for _, n := range r.items(sections["authors"]) {
		f.authors = append(f.authors, r.author(n))
	}
	for _, n := range r.items(sections["acls"]) {
		f.acls = append(f.acls, r.grants(n, r.mapping(n, "an ACL", aclKeys...))...)
	}
	for _, n := range r.items(sections["quotas"]) {
		r.addLimit(f, n, r.mapping(n, "a quota", slices.Concat(slices.Sorted(maps.Keys(entityKeys)), quotaKeys())...))
	}
	for _, n := range r.items(sections["schemas"]) {
		f.schemas = append(f.schemas, r.schema(n))
	}
	for _, n := range r.items(sections["limits"]) {
		r.addPrefixLimit(f, n)
	}
	for _, n := range r.items(sections["users"]) {
		r.addUser(f, n)
	}
	return len(sections)
}

var topicKeys = []string{"name", "partitions", "replicas", "config"}

func topicSetting(key, value string) (string, error) {
	if key == config.ViewSource || key == config.ViewFilter {
		return "", fmt.Errorf("%s is not allowed here; declare the view under views", key)
	}
	value, err := settings.Topic("").WithoutUnit(key, value)
	if err != nil {
		return "", err
	}
	return config.CanonicalTopic(key, value)
}

func groupSetting(key, value string) (string, error) {
	if key == config.DeadLetterTopicKey {
		return "", fmt.Errorf("%s is not allowed here, because a queue has its own dead-letter topic", key)
	}
	value, err := settings.Group("").WithoutUnit(key, value)
	if err != nil {
		return "", err
	}
	return config.CanonicalGroup(key, value)
}

func (r *reader) topic(n *yaml.Node, fields map[string]field, canonical func(key, value string) (string, error)) topic {
	return topic{
		Name: r.required(n, fields, "name"), Partitions: int32(r.count(fields["partitions"], math.MaxInt32)),
		Replicas: int16(r.count(fields["replicas"], math.MaxInt16)), Config: r.settings(fields["config"], canonical), at: r.at(n),
	}
}

func (r *reader) queue(n *yaml.Node) queue {
	fields := r.mapping(n, "a queue", slices.Concat(topicKeys, []string{"group_config", "dead_letter_config"})...)
	return queue{r.topic(n, fields, topicSetting), r.settings(fields["group_config"], groupSetting), r.settings(fields["dead_letter_config"], topicSetting), ""}
}

func (r *reader) view(n *yaml.Node) view {
	fields := r.mapping(n, "a view", "name", "source", "filter")
	v := view{r.required(n, fields, "name"), r.required(n, fields, "source"), r.required(n, fields, "filter"), r.at(n)}
	if v.Filter != "" {
		var err error
		if v.Filter, err = config.CanonicalTopic(config.ViewFilter, v.Filter); err != nil {
			r.failf(fields["filter"].key, "%.1000s", reason(err))
		}
	}
	return v
}

var aclKeys = slices.Concat([]string{"principal", "operations", "host", "prefixed", "deny", "blocked"}, slices.Sorted(maps.Keys(aclResources)))

// grants returns one ACL for each operation.
func (r *reader) grants(n *yaml.Node, fields map[string]field) (all []grant) {
	before, resources := len(r.errs), slices.Sorted(maps.Keys(aclResources))
	b := acl.Binding{Principal: r.required(n, fields, "principal"), Host: acl.Wildcard, Pattern: acl.Literal, Permission: acl.Allow}
	if !strings.Contains(b.Principal, ":") {
		b.Principal = "User:" + b.Principal
	}
	if r.flag(fields["blocked"]) {
		if b = acl.BlockOf(b.Principal); len(r.errs) == before && (len(fields) > 2 || b.Validate() != nil) {
			r.failf(n, "a block has only the keys principal and blocked, and names one user")
		}
		return []grant{{b, r.at(n)}}
	}
	if fields["host"].value != nil {
		b.Host = r.text(fields["host"])
	}
	if r.flag(fields["prefixed"]) {
		b.Pattern = acl.Prefixed
	}
	if r.flag(fields["deny"]) {
		b.Permission = acl.Deny
	}
	given := slices.DeleteFunc(slices.Clone(resources), func(key string) bool { return fields[key].value == nil })
	switch {
	case len(given) != 1:
		r.failf(n, "an ACL needs exactly one of %s", strings.Join(resources, ", "))
	case given[0] != "cluster":
		b.Type, b.Name = aclResources[given[0]], r.text(fields[given[0]])
	case r.flag(fields["cluster"]):
		b.Type, b.Name = acl.TypeCluster, acl.Cluster().Name
	default:
		r.failf(n, "cluster must be true")
	}
	names := r.texts(fields["operations"])
	if len(names) == 0 {
		r.failf(n, "operations is missing")
	}
	for _, name := range names {
		if b.Operation = operationNamed(name); b.Operation == 0 {
			r.failf(fields["operations"].key, "unknown operation %.40q; write a list such as [Read, Describe]", name)
		} else if err := b.Validate(); err != nil && len(r.errs) == before {
			r.failf(n, "%s", reason(err))
		}
		if g := (grant{b, r.at(n)}); !slices.Contains(all, g) {
			all = append(all, g)
		}
	}
	return all
}

// operationNamed accepts DescribeConfigs, DESCRIBE_CONFIGS and describe-configs. It returns 0 for an unknown name.
func operationNamed(name string) acl.Operation {
	name = strings.ReplaceAll(strings.ReplaceAll(name, "_", ""), "-", "")
	for op := acl.All; op <= acl.TwoPhaseCommit; op++ {
		if strings.EqualFold(name, op.String()) {
			return op
		}
	}
	return 0
}

// entityKeys maps the keys of a quota to entity types.
var entityKeys = map[string]string{"user": quota.TypeUser, "client_id": quota.TypeClientID, "ip": quota.TypeIP}

func quotaKeys() (kinds []string) {
	for kind := range quota.Kind(len(quota.Limits{})) {
		kinds = append(kinds, kind.String())
	}
	return kinds
}

func (r *reader) addLimit(f *File, n *yaml.Node, fields map[string]field) {
	l, before, kinds := limit{at: r.at(n)}, len(r.errs), quotaKeys()
	for _, key := range slices.Sorted(maps.Keys(entityKeys)) {
		if fields[key].value == nil {
			continue
		}
		name := new(r.text(fields[key]))
		if *name == defaultEntity {
			name = nil
		}
		if err := l.Entity.Add(entityKeys[key], name); err != nil {
			r.failf(fields[key].key, "%s", reason(err))
		}
	}
	if len(r.errs) == before && l.Entity.Check() != nil {
		r.failf(n, "a quota needs user, client_id, both, or ip")
	}
	for kind, key := range kinds {
		if fields[key].value == nil || len(r.errs) > before {
			continue
		}
		if ops, err := quotas.ParseSettings(l.Entity, []string{key + "=" + r.text(fields[key])}); err != nil {
			r.failf(fields[key].key, "%.300s", err.Error())
		} else {
			l.Limits[kind] = ops[0].Value
		}
	}
	if len(r.errs) == before && l.Limits == (quota.Limits{}) {
		r.failf(n, "a quota needs some of %s", strings.Join(kinds, ", "))
	}
	if i := slices.IndexFunc(f.quotas, func(other limit) bool { return other.Entity == l.Entity }); i >= 0 {
		r.failf(n, "the quotas of %s are also declared in %s", l.Entity, f.quotas[i].at.seenFrom(l.at))
	}
	if !r.stopped() {
		f.quotas = append(f.quotas, l)
	}
}
