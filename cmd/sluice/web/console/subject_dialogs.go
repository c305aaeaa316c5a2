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
	if err := r.registry.CheckName(r.ctx, next.Subject); err != nil {
		return nil, err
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
	reasons, err := r.registry.Check(r.ctx, next.Subject, next.Schema, false)
	if err = cmp.Or(err, schemas.Incompatible(next.Subject, reasons)); err != nil {
		return nil, err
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
			}, r.registry.CheckName(r.ctx, subject)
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
		versions, err := r.registry.PlanDelete(r.ctx, subject, int(number), permanent)
		if err != nil {
			return nil, err
		}
		t := newTable("", "Subject", "Version", "Schema ID")
		for _, v := range versions {
			t.add(long(v.Subject), text(digits(v.Number)), text(digits(v.ID)))
		}
		c := &change{
			warning: "This soft-deletes the following. A topic that validates then rejects their records.",
			effect:  []block{t}, done: "Deleted the schema.", next: "/schemas",
			apply: func() error { return r.registry.Delete(r.ctx, subject, int(number), permanent) },
		}
		if permanent {
			c.warning, c.typed = "This permanently deletes the following. Consumers then cannot decode their records, unless another subject has the same schema.", subject
		}
		return c, nil
	}
	return d, err
}
