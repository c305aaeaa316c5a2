package console

import (
	"cmp"
	"math"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

func (r *request) subjectLink() link { return to(r.get("name"), subjectURL(r.get("name"))) }

// registerSchema starts from the latest version if the URL names a subject.
func registerSchema(r *request) (*dialog, error) {
	d := &dialog{
		title: "Register schema", submit: "Check compatibility", back: to("Schemas", "/schemas"),
		about: "Nothing is saved until the schema has passed the subject's compatibility check.",
	}
	var latest schemas.Version
	var references []string
	if r.has("name") && !r.posted() {
		latest, _ = r.registry.Version(r.ctx, r.get("name"), schemas.Latest) // a new subject has none
		for _, ref := range latest.References {
			references = append(references, ref.Name+"="+ref.Subject+"@"+digits(ref.Version))
		}
	}
	d.fields = []field{
		{Name: "name", Label: "Subject", Example: "orders-value", Required: true},
		{Name: "type", Label: "Format", Value: latest.Format(), Beside: true, Choices: []choice{
			{schemas.Avro, "Avro"}, {schemas.Protobuf, "Protobuf"}, {schemas.JSON, "JSON Schema"},
		}},
		{Name: "schema", Label: "Schema", Type: textarea, Value: schemaListing(latest).Lines[0].Text, Required: true},
		{Name: "references", Label: "References", Type: textarea, Value: strings.Join(references, "\n"), Help: "One NAME=SUBJECT[@VERSION] on each line."},
	}
	d.plan = func() (*change, error) { return planSchema(r) }
	return d, nil
}

func planSchema(r *request) (*change, error) {
	next := schemas.Version{Subject: r.get("name"), Schema: schemas.Schema{Type: r.get("type"), Text: r.multiline("schema")}}
	if next.Subject == "" {
		return nil, invalid("the subject is empty")
	}
	for _, line := range r.lines("references") {
		ref, err := schemas.ParseReference(strings.TrimSpace(line))
		if next.References = append(next.References, ref); err != nil {
			return nil, err
		}
	}
	if found, err := r.registry.Find(r.ctx, next.Subject, next.Schema); err != nil {
		return nil, err
	} else if found.ID != 0 {
		return nil, ops.Errorf(ops.Conflict, "version %d of the subject already has this schema", found.Number)
	}
	if reasons, err := r.registry.Check(r.ctx, next.Subject, next.Schema, false); err != nil {
		return nil, err
	} else if len(reasons) > 0 {
		return nil, ops.Errorf(ops.Conflict, "the schema is incompatible: %s", strings.Join(reasons, "; "))
	}
	written, err := r.registry.Changed(r.ctx, next.Subject)
	if err != nil {
		return nil, err
	}
	latest, err := r.registry.Version(r.ctx, next.Subject, schemas.Latest)
	c := &change{warning: "The schema is compatible. It becomes the latest version of " + written + ".", next: subjectURL(next.Subject)}
	switch next.Number = latest.Number + 1; {
	case ops.KindOf(err) == ops.NotFound:
		c.warning, c.effect = "The schema is valid. This creates the subject "+written+".", []block{schemaListing(next)}
	case err != nil:
		return nil, err
	default:
		c.effect = []block{differences(latest, next)}
	}
	c.apply = func() error {
		v, err := r.registry.Register(r.ctx, next.Subject, next.Schema, false)
		c.done = "Registered " + v.Label() + " with ID " + digits(v.ID) + "."
		return err
	}
	return c, unchanged(r, c, "subject", digits(latest.Number))
}

func setCompatibility(r *request) (*dialog, error) {
	subject := r.get("name")
	level, err := r.registry.Compatibility(r.ctx, subject)
	return &dialog{
		title: "Set compatibility", back: r.subjectLink(), about: "The level applies to the versions that are registered from now on.",
		fields: []field{{Name: "level", Label: "Level", Value: level, Choices: choices(schemas.Levels...)}},
		plan: func() (*change, error) {
			return &change{
				done:  "Set the compatibility of " + subject + " to " + r.get("level") + ".",
				apply: func() error { return r.registry.SetCompatibility(r.ctx, subject, r.get("level")) },
			}, nil
		},
	}, err
}

// deleteSchema deletes the version that the URL names, or else the subject.
func deleteSchema(r *request) (*dialog, error) {
	subject := r.get("name")
	number, err := r.integer("version", 0, 1, math.MaxInt32)
	d := &dialog{title: "Delete subject", submit: "Preview", back: r.subjectLink(), fields: []field{{
		Name: "permanent", Label: "Delete permanently", Type: checkbox,
		Help: "After a soft delete, consumers can still read the schema by its ID.",
	}}}
	if number != 0 {
		d.title = "Delete version " + digits(number)
	}
	d.plan = func() (*change, error) {
		permanent := r.has("permanent")
		versions, err := r.registry.Versions(r.ctx, subject, permanent)
		if err != nil {
			return nil, err
		}
		t, state := newTable("", "Subject", "Version", "Schema ID"), ""
		var deleted []schemas.Version
		for _, v := range versions {
			if err := v.CheckOwn(); err != nil {
				return nil, err
			}
			if number == 0 || v.Number == int(number) {
				deleted = append(deleted, v)
				t.add(long(v.Subject), text(digits(v.Number)), text(digits(v.ID)))
				state += digits(v.Number) + ":" + digits(v.ID) + " "
			}
		}
		if state == "" {
			return nil, ops.Errorf(ops.NotFound, "subject %q has no version %d", subject, number)
		}
		c := &change{
			warning: "This soft-deletes the following. A topic that validates then rejects their records.",
			effect:  []block{t}, done: "Deleted the schema.", next: "/schemas",
			apply: func() error { return r.registry.Delete(r.ctx, subject, int(number), permanent) },
		}
		if permanent {
			c.warning, c.typed = "This permanently deletes the following. Consumers then cannot decode their records, unless another subject has the same schema.", subject
		}
		return c, cmp.Or(unchanged(r, c, "subject", state), r.registry.CheckUnreferenced(r.ctx, deleted))
	}
	return d, err
}
