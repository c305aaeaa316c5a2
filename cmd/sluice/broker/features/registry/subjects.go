package registry

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

// anyContext begins a subjectPrefix that matches in every context.
const anyContext = ":*:"

// subjects yields the subjects that the caller may describe and that match subjectPrefix.
func (c *call) subjects(defaultPrefix string) iter.Seq[string] {
	prefix := c.query.Get("subjectPrefix")
	if !c.query.Has("subjectPrefix") && c.context == "" {
		prefix = defaultPrefix
	}
	name, everywhere := strings.CutPrefix(prefix, anyContext)
	context, from := "", ""
	if !everywhere {
		from = rules.Qualify(c.context, prefix)
		context, name = rules.Split(from)
	}
	return func(yield func(string) bool) {
		for subject := range c.Schemas.Subjects(from) {
			in, unqualified := rules.Split(subject)
			if (everywhere || in == context) && strings.HasPrefix(unqualified, name) && c.mayDescribe(subject) && !yield(subject) {
				return
			}
		}
	}
}

// selects applies the deleted and deletedOnly parameters.
func (c *call) selects(deleted bool) bool {
	if c.flag("deletedOnly") {
		return deleted
	}
	return !deleted || c.flag("deleted")
}

func (c *call) listSubjects() (outcome, error) {
	return list(c, func(yield func(string) bool) {
		for subject := range c.subjects(anyContext) {
			if _, live := c.Schemas.Latest(subject); c.selects(!live) && !yield(subject) {
				return
			}
		}
	}, itself)
}

// versionsOf returns the selected versions of a subject, oldest first.
func (c *call) versionsOf(subject string) (versions []meta.SubjectVersion) {
	for v := range c.Schemas.Versions(subject) {
		if c.selects(v.Deleted) {
			versions = append(versions, v)
		}
	}
	slices.Reverse(versions)
	return versions
}

func (c *call) listVersions() (outcome, error) {
	subject, err := c.target(acl.Describe)
	if err == nil {
		_, err = c.Version(subject, rules.Latest, c.selects(true))
	}
	if err != nil {
		return outcome{}, err
	}
	return list(c, slices.Values(c.versionsOf(subject)), func(v meta.SubjectVersion) int32 { return v.Version })
}

// pathVersion returns the version that the path names.
func (c *call) pathVersion() (v meta.SubjectVersion, err error) {
	version, err := c.version()
	if err != nil {
		return v, err
	}
	subject := c.subject
	if !c.mayFollowReference(subject, version) {
		subject, err = c.target(acl.Describe)
	}
	if err != nil {
		return v, err
	}
	return c.Version(subject, version, c.flag("deleted"))
}

// versionEntry returns a version in the format that the request asks for.
func (c *call) versionEntry(v meta.SubjectVersion, err error) (outcome, error) {
	if err != nil {
		return outcome{}, err
	}
	e := c.Entry(v)
	if e.Schema = c.text(c.Definition(v)); !c.mayDescribe(v.Subject) {
		e.Subject = c.subject // The reader of a view need not know its source.
	}
	return outcome{body: e}, nil
}

func (c *call) getVersion() (outcome, error) { return c.versionEntry(c.pathVersion()) }

func (c *call) getVersionText() (outcome, error) {
	v, err := c.pathVersion()
	if err != nil {
		return outcome{}, err
	}
	return outcome{body: verbatim(c.text(c.Definition(v)))}, nil
}

func (c *call) listReferrers() (outcome, error) {
	v, err := c.pathVersion()
	if err != nil {
		return outcome{}, err
	}
	return list(c, func(yield func(int32) bool) {
		for d := range c.Schemas.Referrers(v) {
			live := false
			for use := range c.Schemas.Uses(d) {
				live = live || !use.Deleted
			}
			if live && c.mayRead(d) && !yield(d.ID) {
				return
			}
		}
	}, itself)
}

func (c *call) getByMetadata() (outcome, error) {
	subject, err := c.target(acl.Describe)
	if err == nil {
		_, err = c.Version(subject, rules.Latest, c.flag("deleted"))
	}
	keys, values := c.query["key"], c.query["value"]
	if err == nil && len(keys) != len(values) {
		err = rules.Errorf(rules.BadRequest, "The request has %d keys and %d values: send one value for each key.", len(keys), len(values))
	}
	if err != nil {
		return outcome{}, err
	}
	for v := range c.Schemas.Versions(subject) {
		properties, matches := cmp.Or(c.Entry(v).Metadata, &rules.Metadata{}).Properties, c.selects(v.Deleted)
		for i, key := range keys {
			value, ok := properties[key]
			matches = matches && ok && value == values[i]
		}
		if matches {
			return c.versionEntry(v, nil)
		}
	}
	return outcome{}, errNoSchema("")
}

// request authorizes a request that holds a schema, and decodes it.
func (c *call) request(op acl.Operation) (subject string, e rules.Entry, err error) {
	if subject, err = c.target(op); err == nil {
		e, err = c.entry(subject)
	}
	c.JavaScript = c.isJavaScript()
	return subject, e, err
}

func (c *call) lookUp() (outcome, error) {
	subject, e, err := c.request(acl.Describe)
	if err != nil {
		return outcome{}, err
	}
	return c.versionEntry(c.Lookup(subject, &e, c.flag("normalize"), c.flag("deleted")))
}

func (c *call) check() (outcome, error) {
	subject, e, err := c.request(acl.Describe)
	version, invalid := c.version()
	if err = cmp.Or(err, invalid); err != nil {
		return outcome{}, err
	}
	messages, err := c.Check(subject, version, e, c.flag("normalize"))
	body := struct {
		Compatible bool     `json:"is_compatible"`
		Messages   []string `json:"messages,omitzero"`
	}{Compatible: len(messages) == 0}
	if c.flag("verbose") {
		body.Messages = append([]string{}, messages...)
	}
	return outcome{body: body}, err
}

func (c *call) register() (outcome, error) {
	subject, e, err := c.request(acl.Write)
	if err == nil && e.ID > 0 && c.Mode(subject) == rules.Import {
		err = c.require(acl.AlterConfigs, "") // An id is not confined to its subject.
	}
	if err != nil {
		return outcome{}, err
	}
	v, change, err := c.Register(subject, e, c.flag("normalize"))
	if err != nil || change == nil {
		return c.versionEntry(v, err)
	}
	if c.detail = fmt.Sprintf("register version %d of %s", v.Version, subject); subject != c.subject {
		c.detail += " through the alias " + c.subject
	}
	return outcome{change: change, body: func(id int32) any {
		v.ID, c.Schemas = cmp.Or(v.ID, id), c.registry.o.Image().Schemas()
		c.detail += fmt.Sprint(" with id ", v.ID)
		if c.Definition(v) == nil { // deleted and purged meanwhile
			return rules.Entry{Subject: subject, Version: v.Version, ID: v.ID, Type: e.Type, Schema: e.Schema}
		}
		out, _ := c.versionEntry(v, nil)
		return out.body
	}}, nil
}

func (c *call) deleteSubject() (outcome, error) {
	subject, err := c.target(acl.Delete)
	if err != nil {
		return outcome{}, err
	}
	versions, change, err := c.DeleteSubject(subject, c.flag("permanent"))
	c.detail = fmt.Sprintf("delete %d versions of %s, permanent=%t", len(versions), subject, c.flag("permanent"))
	return outcome{versions, change}, err
}

func (c *call) deleteVersion() (outcome, error) {
	subject, err := c.target(acl.Delete)
	version, invalid := c.version()
	if err = cmp.Or(err, invalid); err != nil {
		return outcome{}, err
	}
	version, change, err := c.DeleteVersion(subject, version, c.flag("permanent"))
	if err == nil {
		c.path["{version}"] = fmt.Sprint(version) // A second attempt at "latest" must not delete another version.
	}
	c.detail = fmt.Sprintf("delete version %d of %s, permanent=%t", version, subject, c.flag("permanent"))
	return outcome{version, change}, err
}
