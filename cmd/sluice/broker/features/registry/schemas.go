package registry

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/schema/format"
)

func errNoSchema(name string) error {
	return rules.Errorf(rules.NoSchema, "%s not found", strings.TrimSpace("Schema "+name[:min(len(name), 40)]))
}

// isJavaScript reports whether the caller is Confluent's JavaScript client.
func (c *call) isJavaScript() bool {
	return strings.HasPrefix(c.http.Header.Get("Confluent-Client-Version"), "javascript/")
}

// text applies the format parameter. A schema that cannot be parsed is returned as it is stored.
func (c *call) text(d *meta.Schema) string {
	switch {
	case !c.cover(d):
		return ""
	case d.Type != string(format.Protobuf):
		return d.Text
	case c.query.Get("format") != "serialized":
		return format.WithoutExponentSigns(d.Text)
	}
	if parsed, err := c.Parsed(d); err == nil {
		serialize := parsed.Serialized
		if c.isJavaScript() && !rules.Foreign(d, parsed) { // It may itself have written the records of a foreign schema.
			serialize = parsed.SerializedWithPadding
		}
		if text, err := serialize(); err == nil {
			return text
		}
	}
	return d.Text
}

// named returns the definitions that the id or GUID in the path may stand for, without the hidden ones.
func (c *call) named() (found []*meta.Schema) {
	var guid meta.SchemaGUID
	if guid.UnmarshalText([]byte(c.path["{guid}"])) == nil {
		found = slices.DeleteFunc(slices.Collect(c.Schemas.Matching(guid)), func(d *meta.Schema) bool { return d.GUID != guid })
	} else if id, err := strconv.ParseInt(c.path["{id}"], 10, 32); err == nil {
		found = append(found, c.byID(int32(id)))
	}
	return slices.DeleteFunc(found, func(d *meta.Schema) bool { return d == nil || c.Schemas.Hidden(d) })
}

// byID takes the subject parameter as a hint at the context: it prefers a context in which that subject has the id.
// A view's consumer sends a subject that has no versions.
func (c *call) byID(id int32) *meta.Schema {
	hint := c.query.Get("subject")
	qualified := rules.Qualify(c.context, hint)
	context, name := rules.Split(qualified)
	if _, here := c.Schemas.VersionWith(qualified, id); here || name == "" || context != "" || strings.HasPrefix(hint, ":.") {
		return c.Schemas.ByID(context, id)
	}
	for subject := range c.Schemas.Subjects(":.") {
		if context, other := rules.Split(subject); other == name {
			if _, ok := c.Schemas.VersionWith(subject, id); ok {
				return c.Schemas.ByID(context, id)
			}
		}
	}
	return c.Schemas.ByID(context, id)
}

// definition returns the first definition of named that the caller may read.
func (c *call) definition() (*meta.Schema, error) {
	found := c.named()
	name := cmp.Or(c.path["{guid}"], c.path["{id}"])
	if len(found) == 0 {
		return nil, errNoSchema(name)
	}
	if i := slices.IndexFunc(found, c.mayRead); i >= 0 {
		c.noteReadByID(found[i])
		return found[i], nil
	}
	c.registry.o.Audit.Denied(c.actor, acl.Describe.String(), "Schema:"+name, "no ACL allows a subject that has the schema")
	return nil, rules.Errorf(rules.Forbidden, "%s lacks the Describe permission on a topic whose subject has schema %s.", c.actor.Principal, name)
}

func (c *call) getSchema() (outcome, error) {
	d, err := c.definition()
	if err != nil {
		return outcome{}, err
	}
	if !c.cover(d) {
		return outcome{}, errNoMemory
	}
	body := struct {
		rules.Entry
		MaxID int32 `json:"maxId,omitempty"`
	}{Entry: rules.EntryOf(d)}
	body.Schema = c.text(d)
	if subject := rules.Qualify(d.Context, c.query.Get("subject")); c.mayDescribe(subject) {
		if v, ok := c.Schemas.VersionWith(subject, d.ID); ok && v.Context() == d.Context {
			body.Subject, body.Version, body.Deleted = v.Subject, v.Version, v.Deleted
		}
	}
	if c.flag("fetchMaxId") {
		body.MaxID = c.Schemas.HighestID(d.Context)
	}
	return outcome{body: body}, nil
}

func (c *call) getSchemaText() (outcome, error) {
	d, err := c.definition()
	if err != nil {
		return outcome{}, err
	}
	return outcome{body: verbatim(c.text(d))}, nil
}

// uses yields the selected versions of a definition that the caller may describe.
func (c *call) uses(d *meta.Schema, oncePerSubject bool) iter.Seq[meta.SubjectVersion] {
	return func(yield func(meta.SubjectVersion) bool) {
		previous := ""
		for v := range c.Schemas.Uses(d) {
			if c.selects(v.Deleted) && c.mayDescribe(v.Subject) && !(oncePerSubject && v.Subject == previous) {
				if previous = v.Subject; !yield(v) {
					return
				}
			}
		}
	}
}

func (c *call) listSchemaSubjects() (outcome, error) {
	d, err := c.definition()
	if err != nil {
		return outcome{}, err
	}
	return list(c, c.uses(d, true), func(v meta.SubjectVersion) string { return v.Subject })
}

func (c *call) listSchemaVersions() (outcome, error) {
	type subjectVersion struct {
		Subject string `json:"subject"`
		Version int32  `json:"version"`
	}
	d, err := c.definition()
	if err != nil {
		return outcome{}, err
	}
	return list(c, c.uses(d, false), func(v meta.SubjectVersion) subjectVersion { return subjectVersion{v.Subject, v.Version} })
}

func (c *call) listGUIDs() (outcome, error) {
	type contextID struct {
		Context string `json:"context"`
		ID      int32  `json:"id"`
	}
	if _, err := c.definition(); err != nil {
		return outcome{}, err
	}
	readable := slices.DeleteFunc(c.named(), func(d *meta.Schema) bool { return !c.mayRead(d) })
	return list(c, slices.Values(readable), func(d *meta.Schema) contextID { return contextID{cmp.Or(d.Context, "."), d.ID} })
}

func (c *call) listSchemas() (outcome, error) {
	return list(c, func(yield func(meta.SubjectVersion) bool) {
		for subject := range c.subjects("") {
			versions := c.versionsOf(subject)
			if c.flag("latestOnly") {
				versions = versions[max(len(versions)-1, 0):]
			}
			for _, v := range versions {
				if !yield(v) {
					return
				}
			}
		}
	}, func(v meta.SubjectVersion) rules.Entry {
		e := c.Entry(v)
		if e.Type == string(format.Protobuf) {
			e.Schema = format.WithoutExponentSigns(e.Schema)
		}
		return e
	})
}

func (c *call) listContexts() (outcome, error) {
	contexts := []string{"."}
	for subject := range c.Schemas.Subjects(":.") {
		if context, _ := rules.Split(subject); context != contexts[len(contexts)-1] && c.mayDescribe(subject) {
			contexts = append(contexts, context)
		}
	}
	prefix := c.query.Get("contextPrefix")
	return list(c, slices.Values(slices.DeleteFunc(contexts, func(name string) bool { return !strings.HasPrefix(name, prefix) })), itself)
}

// deleteContext changes nothing, because a context exists only while it has subjects.
func (c *call) deleteContext() (outcome, error) {
	scope := rules.Qualify(contextNamed(c.path["{context}"]), "")
	if err := c.require(acl.AlterConfigs, ""); err != nil {
		return outcome{}, err
	}
	for range c.Schemas.Subjects(scope) {
		return outcome{}, rules.Errorf(rules.ContextNotEmpty, "The context is not empty: delete its subjects permanently first.")
	}
	return outcome{}, nil
}

func (c *call) clusterID() (outcome, error) {
	clusters := map[string]string{"kafka-cluster": c.image.ClusterID(), "schema-registry-cluster": "schema-registry"}
	return outcome{body: map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}}, nil
}
