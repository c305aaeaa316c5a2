package console

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

// maxIndentedBytes bounds the schemas that a page indents and compares. Indenting can multiply the size by 100.
const maxIndentedBytes = 64 << 10

// listing is text with one tone for each line.
type listing struct {
	Title string
	Lines []badge
}

func (*listing) kind() string { return "listing" }

func subjectURL(subject string, pairs ...string) string {
	return address("/schemas/subject", append([]string{"name", subject}, pairs...)...)
}

func formatName(s schemas.Schema) string {
	return cmp.Or(map[string]string{schemas.Avro: "Avro", schemas.Protobuf: "Protobuf", schemas.JSON: "JSON Schema"}[s.Format()], s.Format())
}

// subjectTable leaves out the subjects that do not exist, and those that the user may not describe.
func subjectTable(r *request, t *table, subjects []string) (first error) {
	t.Heads = []string{"Subject", "Format", "Latest version", "Schema ID"}
	for _, subject := range paginate(r, t, subjects) {
		v, err := r.registry.Version(r.ctx, subject, schemas.Latest)
		if kind := ops.KindOf(err); err != nil && kind != ops.NotFound && kind != ops.Denied {
			first = cmp.Or(first, err)
		} else if err == nil {
			t.add(linked(subject, subjectURL(subject)), text(formatName(v.Schema)), number(digits(v.Number)), number(digits(v.ID)))
		}
	}
	return first
}

func subjectList(r *request) (*page, error) {
	p := &page{Title: "Schemas", Actions: r.changes(to("Register schema", "/schemas/register"))}
	p.Toolbar = r.searchBox("Filter subjects", field{Name: "deleted", Label: "Show soft-deleted subjects", Type: checkbox})
	subjects, err := r.registry.Subjects(r.ctx, false)
	if err != nil {
		return p, err
	}
	t := &table{Empty: r.nothing("No schemas yet", "Serializers register their schemas in the cluster's registry. So does sluice schema register.")}
	if r.has("deleted") {
		deleted, err := deletedSubjects(r, subjects)
		if err != nil {
			return p, err
		}
		p.add(deleted)
	}
	err = subjectTable(r, t, slices.DeleteFunc(subjects, func(subject string) bool { return !r.matches(subject) }))
	return p.add(t), err
}

// deletedSubjects lists the subjects that have only soft-deleted versions. The live subjects must be sorted.
func deletedSubjects(r *request, live []string) (*table, error) {
	all, err := r.registry.Subjects(r.ctx, true)
	all = slices.DeleteFunc(all, func(subject string) bool {
		_, isLive := slices.BinarySearch(live, subject)
		return isLive || !r.matches(subject)
	})

	t := newTable("Deleted subjects", "Subject", "")
	t.Empty = r.nothing("No soft-deleted subjects", "")
	for _, subject := range paginate(r, t, all) {
		remove := to("Delete permanently", address("/schemas/delete", "name", subject, "permanent", "on")).as(danger)
		t.add(long(subject), actionCell(r.changes(remove)))
	}
	return t, err
}

func topicSchemas(r *request) (*page, error) {
	p, d, err := topicPage(r)
	if err != nil {
		return nil, err
	}
	topic := cmp.Or(d.ViewOf, d.Name)
	key, value := schemas.Key.Subject(topic), schemas.Value.Subject(topic)
	t := &table{Empty: empty{"No schemas", "The cluster's registry has no subject " + key + " or " + value + " that you may describe."}}
	err = subjectTable(r, t, []string{key, value})
	return p.add(t), err
}

func subjectDetail(r *request) (*page, error) {
	subject := r.get("name")
	p := &page{Title: cmp.Or(subject, "Subject"), Crumbs: []link{to("Schemas", "/schemas")}}
	wanted, wantedErr := r.integer("version", schemas.Latest, 1, math.MaxInt32)
	from, fromErr := r.integer("from", 0, 1, math.MaxInt32)
	if subject == "" {
		wantedErr = invalid("the subject is empty")
	}
	if err := cmp.Or(wantedErr, fromErr); err != nil {
		return p, err
	}
	v, err := r.registry.Version(r.ctx, subject, int(wanted))
	if err != nil {
		return p, err
	}
	numbers, err := r.registry.Numbers(r.ctx, subject, false)
	if err != nil {
		return p, err
	}
	at, live := slices.BinarySearch(numbers, v.Number)
	if from == 0 && at > 0 {
		from = int64(numbers[at-1])
	}
	p.Subtitle, p.Badges = "Version "+digits(v.Number)+" · schema ID "+digits(v.ID), []badge{{formatName(v.Schema), info}}
	if level, err := r.registry.Compatibility(r.ctx, subject); err == nil {
		p.Subtitle += " · compatibility " + level
	}
	if !live {
		p.Badges = append(p.Badges, badge{"deleted", warn})
	}
	if topic := rules.Topic(subject); topic != subject {
		if _, err := r.client.Topics(r.ctx, topic); err == nil {
			p.Actions = []link{to("Topic", topicURL(topic))}
		}
	}
	p.Actions = append(p.Actions, r.changes(
		to("New version", address("/schemas/register", "name", subject)), to("Set compatibility", address("/schemas/compatibility", "name", subject)),
		to("Delete version", address("/schemas/delete", "name", subject, "version", digits(v.Number))),
		to("Delete subject", address("/schemas/delete", "name", subject)),
	)...)
	if from != 0 {
		earlier, err := r.registry.Version(r.ctx, subject, int(from))
		if err != nil {
			return p, err
		}
		p.add(differences(earlier, v))
	}
	p.add(schemaListing(v))
	if len(v.References) > 0 {
		t := newTable("References", "Name", "Subject", "Version")
		for _, ref := range v.References {
			t.add(code(ref.Name), linked(ref.Subject, subjectURL(ref.Subject, "version", digits(ref.Version))), number(digits(ref.Version)))
		}
		p.add(t)
	}
	t, err := versionTable(r, v, numbers)
	return p.add(t), err
}

func schemaListing(v schemas.Version) *listing {
	text := v.Text
	if len(text) <= maxIndentedBytes {
		text = v.Pretty()
	}
	return &listing{"Version " + digits(v.Number), []badge{{Text: strings.TrimSuffix(text, "\n")}}}
}

func differences(from, to schemas.Version) block {
	title := "Changes from version " + digits(from.Number) + " to " + digits(to.Number)
	if max(len(from.Text), len(to.Text)) > maxIndentedBytes {
		return notice{info, title + " are not shown.", "A schema exceeds " + size(maxIndentedBytes) + ". Use sluice schema diff."}
	}
	lines := strings.Split(strings.TrimSuffix(schemas.Diff("from", "to", from.Schema, to.Schema), "\n"), "\n")
	if len(lines) < 3 {
		return notice{info, title + ":", "none."}
	}
	l := &listing{Title: title}
	for _, line := range lines[2:] { // The first two are the labels.
		l.Lines = append(l.Lines, badge{line, cmp.Or(
			good.when(strings.HasPrefix(line, "+")), bad.when(strings.HasPrefix(line, "-")), neutral.when(strings.HasPrefix(line, "@")),
		)})
	}
	return l
}

func versionTable(r *request, shown schemas.Version, numbers []int) (*table, error) {
	t := newTable("Versions", "Version", "Schema ID", "GUID", "")
	slices.Reverse(numbers)
	for _, n := range paginate(r, t, numbers) {
		v, err := r.registry.Version(r.ctx, shown.Subject, n)
		if err != nil {
			return t, err
		}
		name, compare := linked(digits(n), subjectURL(v.Subject, "version", digits(n))), []link(nil)
		if n == shown.Number {
			name.Badges = []badge{{"shown", neutral}}
		} else {
			compare = []link{to("Compare", subjectURL(v.Subject, "from", digits(min(n, shown.Number)), "version", digits(max(n, shown.Number))))}
		}
		t.add(name, number(digits(v.ID)), code(v.GUID), actionCell(compare))
	}
	return t, nil
}
