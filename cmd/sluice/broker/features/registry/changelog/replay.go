package changelog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
)

// replay returns the command that applies records to a state. FollowProblem describes the first skipped record (L2).
func replay(from *meta.Schemas, records []record) meta.ChangeSchemas {
	s, problem := from, ""
	for _, r := range records {
		change, err := changeOf(s, r)
		next := s
		if err == nil {
			next, err = s.With(change)
		}
		if err != nil {
			// A semicolon would end the finding in a promotion's list of gaps.
			problem = cmp.Or(problem, strings.ReplaceAll(strings.ToValidUTF8(fmt.Sprintf("offset %d: %.400s", r.offset, err), "?"), ";", ","))
			next = reserve(s, change.Schemas)
		}
		s = next
	}
	cmd := s.Since(from)
	cmd.FollowProblem = problem
	return cmd
}

// reserve binds the ids of a skipped record to its GUIDs where it can, because the other registry has issued them.
func reserve(s *meta.Schemas, skipped []meta.Schema) *meta.Schemas {
	for _, d := range skipped {
		purged := meta.Schema{Context: d.Context, ID: d.ID, GUID: d.GUID, Type: d.Type, Purged: true}
		if next, err := s.With(meta.ChangeSchemas{Schemas: []meta.Schema{purged}}); err == nil && s.Bound(d.Context, d.ID) == nil {
			s = next
		}
	}
	return s
}

func changeOf(s *meta.Schemas, r record) (c meta.ChangeSchemas, err error) {
	var k key
	if err := json.Unmarshal(r.key, &k); err != nil {
		return c, fmt.Errorf("the key is not that of a schema registry: %w", err)
	}
	subject := rules.Qualify("", *cmp.Or(k.Subject, new("")))
	settings := s.Settings(subject)
	switch {
	case k.Seq != nil && *k.Seq != r.offset && r.value != nil:
	case k.Type == schemaKey:
		return versionChange(s, meta.SubjectVersion{Subject: subject, Version: k.Version}, r.value)
	case k.Type == configKey:
		var config rules.Config
		err = decode(r.value, &config)
		settings.Config = config.Stored()
		c.Settings = append(c.Settings, settings)
	case k.Type == modeKey:
		var mode modeValue
		err = decode(r.value, &mode)
		settings.Mode = mode.Mode
		c.Settings = append(c.Settings, settings)
	case r.value == nil:
	case k.Type == deleteSubjectKey:
		var upTo rules.Entry
		err = decode(r.value, &upTo)
		for v := range s.Versions(subject) {
			if v.Deleted = true; v.Version <= upTo.Version {
				c.Updated = append(c.Updated, v)
			}
		}
	case k.Type == clearSubjectKey:
		c.Removed = softDeleted(s, subject)
	case k.Type == noopKey && strings.HasPrefix(subject, hiddenPrefix):
		var d meta.Schema
		err = decode(r.value, &d)
		if bound := s.Bound(d.Context, d.ID); bound == nil || !bound.SameDefinition(&d) {
			c.Schemas = append(c.Schemas, d)
		}
	}
	return c, err
}

// decode leaves v unchanged for a tombstone.
func decode(value []byte, v any) error {
	if value == nil {
		return nil
	}
	if err := json.Unmarshal(value, v); err != nil {
		return fmt.Errorf("the value is not that of a schema registry: %w", err)
	}
	return nil
}

// softDeleted returns the soft-deleted versions of a subject, or of all subjects of a context.
func softDeleted(s *meta.Schemas, scope string) (found []meta.SubjectVersion) {
	for subject := range s.Subjects(scope) {
		if context, _ := rules.Split(subject); subject == scope || rules.Qualify(context, "") == scope {
			found = slices.AppendSeq(found, s.Versions(subject))
		}
	}
	return slices.DeleteFunc(found, func(v meta.SubjectVersion) bool { return !v.Deleted })
}

func versionChange(s *meta.Schemas, v meta.SubjectVersion, value []byte) (c meta.ChangeSchemas, err error) {
	if value == nil {
		return meta.ChangeSchemas{Removed: []meta.SubjectVersion{v}}, nil
	}
	var e rules.Entry
	if err := decode(value, &e); err != nil {
		return c, err
	}
	v.ID, v.Deleted = e.ID, e.Deleted
	c.Updated = []meta.SubjectVersion{v}
	state := rules.State{Schemas: s, Compile: catalog.Parse}
	bound := s.ByID(v.Context(), v.ID)
	switch {
	case bound == nil && e.Schema == "":
		return c, errors.New("the value has no schema")
	case bound == nil:
		c.Schemas = []meta.Schema{state.Imported(v.Context(), &e)}
	case !state.Equal(bound, &e):
		return c, fmt.Errorf("version %d of subject %.200q has id %d, which is bound to another schema here", v.Version, v.Subject, v.ID)
	}
	return c, nil
}
