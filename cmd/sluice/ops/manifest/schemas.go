package manifest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/log/schema/format"
)

// schema declares a version of a subject, the subject's compatibility level, or both.
type schema struct {
	schemas.Version // without text if only the level is declared

	level string
	at    place
}

func (r *reader) schema(n *yaml.Node) (s schema) {
	fields := r.mapping(n, "a schema", "subject", "compatibility", "version", "id", "type", "references", "metadata", "rule_set", "schema", "file")
	s.at, s.Subject, s.level = r.at(n), r.required(n, fields, "subject"), strings.ToUpper(r.text(fields["compatibility"]))
	s.Number, s.ID = r.count(fields["version"], math.MaxInt32), r.count(fields["id"], math.MaxInt32)
	s.Metadata, s.RuleSet = r.json(fields["metadata"]), r.json(fields["rule_set"])
	for _, text := range r.texts(fields["references"]) {
		ref, err := schemas.ParseReference(text)
		if s.References = append(s.References, ref); err != nil {
			r.failf(fields["references"].key, "%v", err)
		}
	}
	file := r.text(fields["file"])
	s.Text, s.Type = r.text(fields["schema"]), schemas.FormatOf(r.text(fields["type"]), file)
	switch {
	case s.level != "" && !slices.Contains(schemas.Levels, s.level):
		r.failf(n, "compatibility must be one of %s", strings.Join(schemas.Levels, ", "))
	case s.Text == "" && file == "" && s.level != "" && len(fields) == 2:
	case (s.Text == "") == (file == ""):
		r.failf(n, "give either schema or file")
	case s.Type == "":
		r.failf(n, "type must be avro, protobuf or json")
	case s.Number != 0 && s.ID == 0:
		r.failf(n, "version needs id; without both, the registry chooses them")
	case file != "":
		s.Text = r.schemaFile(n, file)
	}
	return s
}

// schemaFile reads a file whose path is relative to the manifest.
func (r *reader) schemaFile(n *yaml.Node, path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(r.file), path)
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		r.failf(n, "%v", err)
		return ""
	}
	text, err = schemas.FileText(text)
	switch r.expanded += len(text); {
	case err != nil:
		r.failf(n, "%s: %v", path, err)
	case len(text) > format.MaxSchemaBytes || r.expanded > maxExpandedBytes:
		r.failf(n, "%s: %v", path, format.ErrTooLarge)
	}
	return text
}

func (r *reader) json(f field) json.RawMessage {
	text := r.text(f)
	if text != "" && !json.Valid([]byte(text)) {
		r.failf(f.value, "%s must be JSON in quotes", f.key.Value)
	}
	return json.RawMessage(text)
}

func (p *planner) schemas(ctx context.Context) {
	levels := make(map[string]string)
	p.subjects = make(map[string]bool)
	for _, s := range p.file.schemas {
		p.check(ctx, resource{kind: "schema", name: s.Subject}, func(ctx context.Context, _ *ops.Client) error {
			if earlier := p.failed[p.current]; earlier != nil { // the subject's versions must keep their order
				return earlier
			}
			if other := levels[s.Subject]; s.level != "" && other != "" && other != s.level {
				return s.at.invalid("subject %q has two compatibility levels", s.Subject)
			}
			registry, err := p.cluster.Registry()
			if err == nil && s.ID == 0 { // An export keeps its names.
				err = registry.CheckName(ctx, s.Subject)
			}
			if err == nil && s.level != "" && levels[s.Subject] == "" {
				levels[s.Subject] = s.level
				err = p.level(ctx, registry, s)
			}
			if err == nil && s.Text != "" {
				err = p.version(ctx, registry, s)
			}
			return s.at.wrap(err)
		})
	}
}

// awaitsSchema reports whether an earlier step may register a field that a filter on a topic reads.
func (p *planner) awaitsSchema(topic string) bool {
	return p.subjects[schemas.Key.Subject(topic)] || p.subjects[schemas.Value.Subject(topic)]
}

func (p *planner) level(ctx context.Context, r *schemas.Registry, s schema) error {
	current, err := r.OwnCompatibility(ctx, s.Subject)
	if err != nil || current == s.level {
		return err
	}
	change := Change{Action: update, Kind: "schema", Name: s.Subject}.to("compatibility", s.level)
	if p.subjects[s.Subject] = true; current != "" {
		change.From = &current
	}
	p.add(s.at, []Change{change}, func(ctx context.Context, _ *ops.Client) error { return r.SetCompatibility(ctx, s.Subject, s.level) })
	return nil
}

// version plans a schema that its subject lacks.
func (p *planner) version(ctx context.Context, r *schemas.Registry, s schema) (err error) {
	var found schemas.Version
	depends := false
	for _, ref := range s.References {
		if p.subjects[ref.Subject] {
			there, _ := r.Version(ctx, ref.Subject, ref.Version)
			depends = depends || there.ID == 0 || ref.Version == schemas.Latest
		}
	}
	if !depends {
		found, err = r.Find(ctx, s.Subject, s.Schema)
	}
	if s.ID != 0 && ops.KindOf(err) == ops.Invalid { // an import accepts more than a lookup
		err = nil
	}
	const remedy = "; remove id and version to let the registry choose them, unless records carry that id"
	switch {
	case err != nil, found.ID != 0 && (s.ID == 0 || s.ID == found.ID):
		return err
	case found.ID != 0:
		return ops.Errorf(ops.Conflict, "subject %q has this schema with id %d, not %d%s", s.Subject, found.ID, s.ID, remedy)
	case s.ID != 0:
		if err = r.CheckImport(ctx, s.Version); ops.KindOf(err) == ops.Conflict {
			err = fmt.Errorf("%w%s", err, remedy)
		}
	case !depends:
		err = checkSchema(ctx, r, s, p.subjects[s.Subject])
	}
	p.subjects[s.Subject] = true
	written, unknown := r.Changed(ctx, s.Subject)
	if err == nil {
		err = unknown
	}
	change := Change{Action: create, Kind: "schema", Name: written}.to("version", "next")
	if s.ID != 0 {
		change = change.to("id", s.ID)
	}
	p.add(s.at, []Change{change}, func(ctx context.Context, _ *ops.Client) error {
		if s.ID != 0 {
			return r.Import(ctx, s.Version)
		}
		_, err := r.Register(ctx, s.Subject, s.Schema, false)
		return err
	})
	return err
}

// checkSchema rejects an invalid schema, and an incompatible one unless an earlier step changes its subject.
func checkSchema(ctx context.Context, r *schemas.Registry, s schema, changed bool) error {
	reasons, err := r.Check(ctx, s.Subject, s.Schema, false)
	if err != nil || changed {
		return err
	}
	return schemas.Incompatible(s.Subject, reasons)
}

type schemaEntry struct {
	Subject       string   `yaml:"subject"`
	Compatibility string   `yaml:"compatibility,omitempty"`
	Version       int      `yaml:"version"`
	ID            int      `yaml:"id"`
	Type          string   `yaml:"type"`
	References    []string `yaml:"references,omitempty"`
	Metadata      string   `yaml:"metadata,omitempty"`
	RuleSet       string   `yaml:"rule_set,omitempty"`
	Schema        string   `yaml:"schema"`
}

// ErrNoRegistry is the error of Cluster.Registry that makes Export leave out the schemas.
var ErrNoRegistry = errors.New("no schema registry")

// exportSchemas keeps the ids, because records carry them. Each request has its own timeout.
func exportSchemas(ctx context.Context, c Cluster) (all []schemaEntry, err error) {
	registry, err := c.Registry()
	if errors.Is(err, ErrNoRegistry) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	versions, err := registry.Live(ctx)
	seen := make(map[string]bool)
	var firsts []int // the first entry of each subject
	for _, v := range versions {
		e := schemaEntry{
			Subject: v.Subject, Version: v.Number, ID: v.ID, Type: strings.ToLower(v.Format()),
			Metadata: string(v.Metadata), RuleSet: string(v.RuleSet), Schema: v.Text,
		}
		for _, ref := range v.References {
			e.References = append(e.References, fmt.Sprint(ref.Name, "=", ref.Subject, "@", ref.Version))
		}
		if !seen[v.Subject] {
			firsts = append(firsts, len(all))
		}
		seen[v.Subject], all = true, append(all, e)
	}
	if err != nil {
		return nil, err
	}

	levels, err := roundtrip.Map(ctx, firsts, func(ctx context.Context, i int) (string, error) {
		return registry.OwnCompatibility(ctx, all[i].Subject)
	})
	if err != nil {
		return nil, err
	}
	for i, level := range levels {
		all[firsts[i]].Compatibility = level
	}
	return all, nil
}
