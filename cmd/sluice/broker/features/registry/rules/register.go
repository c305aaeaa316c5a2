package rules

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Register returns the version that has the schema, and the command that adds it unless it exists. The id of an added
// version may be 0: the command's result then has it.
func (s State) Register(subject string, e Entry, normalize bool) (meta.SubjectVersion, *meta.ChangeSchemas, error) {
	v := meta.SubjectVersion{Subject: subject}
	if _, name := Split(subject); name == "" {
		return v, nil, Errorf(InvalidSubject, "The subject has no name.")
	}
	if contextScope(subject) == globalScope {
		return v, nil, Errorf(InvalidSubject, "The context %s holds only a configuration and a mode.", globalScope)
	}
	if err := CheckSubject(subject); err != nil { // An alias may have named it.
		return v, nil, err
	}
	if s.Mode(subject) == Import && e.ID > 0 {
		return s.importVersion(subject, &e)
	}
	cfg := s.Config(subject)
	c, err := s.proposal(subject, &e, normalize)
	if err != nil {
		return v, nil, err
	}
	sent := *c
	s.inherit(c, subject, &e, cfg)
	existing, ok, equals := s.registered(subject, &sent, c)
	if ok && (e.ID <= 0 || e.ID == existing.ID) && (e.Version <= 0 || e.Version == existing.Version) {
		return existing, nil, nil
	}
	if c.parsed == nil || c.objection != nil && len(equals) == 0 && cfg.validatesNew() {
		return v, nil, c.rejection()
	}
	if v.Version, err = s.nextVersion(subject); err != nil {
		return v, nil, err
	}
	if err := s.checkAddition(v, &e, c); err != nil {
		return v, nil, err
	}
	if messages := s.incompatibilities(c, cfg, s.predecessors(subject, c, cfg)); len(messages) > 0 {
		return v, nil, Errorf(Incompatible, "Schema being registered is incompatible with an earlier schema for subject %q "+
			"at compatibility level %s: %s", subject, cfg.Level, strings.Join(messages, ". "))
	}
	cmd := &meta.ChangeSchemas{Epoch: s.Schemas.Epoch(), Schemas: []meta.Schema{c.Schema}}
	if earlier, ok := s.versionWith(subject, equals, true); ok {
		v.ID, cmd.Schemas = earlier.ID, nil
	} else if len(equals) > 0 {
		v.ID, cmd.Schemas = equals[0].ID, nil
	}
	cmd.Added = []meta.SubjectVersion{v}
	return v, cmd, nil
}

// rejection is the objection, with the way around it if the schema is usable all the same.
func (c *candidate) rejection() error {
	if c.parsed == nil {
		return c.objection
	}
	return Errorf(InvalidSchema, "%s. To accept it, set validateNewSchemas to false for the subject: "+
		`PUT /config/SUBJECT with {"validateNewSchemas":false}, or sluice schema register --validate=false.`,
		strings.TrimSuffix(c.objection.Error(), "."))
}

// registered returns the live version that has a candidate, as it was sent or with the metadata and rules that it has
// inherited. If there is none, equals are the definitions whose id a new version can share, best first.
func (s State) registered(subject string, sent, inherited *candidate) (v meta.SubjectVersion, ok bool, equals []*meta.Schema) {
	asSent := s.readings(sent)
	for i, c := range s.readings(inherited) {
		found := s.equals(c)
		if c.parsed != nil { // Not every broker can use a text that was only compared as text.
			equals = append(equals, found...)
		}
		if v, ok = s.versionWith(subject, append(s.equals(asSent[i]), found...), false); ok {
			break
		}
		// The index misses a definition that an earlier release stored with another normal form, or with none.
		if c.Type == string(format.Protobuf) || c.objection != nil || s.hasInvalid(subject) || c.byMeaning && c.parsed.MayHaveNumbers() {
			v, ok = s.scan(subject, c, false, false)
			if ok = ok && s.Definition(v).Metadata == c.Metadata && s.Definition(v).RuleSet == c.RuleSet; ok {
				break
			}
		}
	}
	return v, ok, equals
}

// hasInvalid reports whether a subject has a definition that could not be parsed when it was imported.
func (s State) hasInvalid(subject string) bool {
	for v := range s.Schemas.Versions(subject) {
		if s.Definition(v).Invalid != "" {
			return true
		}
	}
	return false
}

// proposal parses a request. One that has only metadata or rules takes the schema of the latest version.
func (s State) proposal(subject string, e *Entry, normalize bool) (*candidate, error) {
	if latest, ok := s.Schemas.Latest(subject); ok && e.Schema == "" && (e.Metadata != nil || e.RuleSet != nil) {
		previous := s.Entry(latest)
		e.Schema, e.Type, e.References = previous.Schema, previous.Type, previous.References
	}
	return s.parse(subject, e, normalize)
}

// inherit completes the metadata and rules from the latest version and the configuration.
func (s State) inherit(c *candidate, subject string, e *Entry, cfg Config) {
	metadata, ruleSet := e.Metadata, e.RuleSet
	if latest, ok := s.Schemas.Latest(subject); ok {
		previous := s.Definition(latest)
		if metadata == nil {
			metadata = restored[Metadata](previous.Metadata)
		}
		if ruleSet == nil {
			ruleSet = restored[RuleSet](previous.RuleSet)
		}
	}
	c.Metadata = stored(mergeMetadata(cfg.DefaultMetadata, metadata, cfg.OverrideMetadata))
	c.RuleSet = stored(mergeRules(cfg.DefaultRuleSet, ruleSet, cfg.OverrideRuleSet))
	s.identify(c)
}

func (s State) nextVersion(subject string) (int32, error) {
	for last := range s.Schemas.Versions(subject) {
		if last.Version == math.MaxInt32 {
			return 0, Errorf(InvalidVersion, "Subject %q has used its highest version number.", subject)
		}
		return last.Version + 1, nil
	}
	return 1, nil
}

func (s State) checkAddition(v meta.SubjectVersion, e *Entry, c *candidate) error {
	if err := s.checkWritable(v.Subject); err != nil {
		return err
	}
	switch {
	case s.Mode(v.Subject) == Import:
		return Errorf(NotPermitted, "Subject %q is in IMPORT mode: send an id, or set the mode to READWRITE.", v.Subject)
	case e.ID > 0:
		return Errorf(NotPermitted, "Subject %q is not in IMPORT mode: omit the id, or set the mode to IMPORT.", v.Subject)
	case e.Version > 0 && e.Version != v.Version:
		return Errorf(InvalidSchema, "The next version of subject %q is %d, not %d: omit the version.", v.Subject, v.Version, e.Version)
	}
	for _, r := range c.References {
		if target, _ := s.Schemas.Version(c.Target(r).Subject, r.Version); target.Deleted {
			return Errorf(InvalidSchema, "Invalid schema: reference %q names version %d of subject %q, which is deleted. "+
				"Reference a live version.", r.Name, r.Version, r.Subject)
		}
	}
	return checkRequest(&c.Schema)
}

func (s State) importVersion(subject string, e *Entry) (v meta.SubjectVersion, _ *meta.ChangeSchemas, err error) {
	v = meta.SubjectVersion{Subject: subject, Version: e.Version, ID: e.ID}
	d := s.definitionOf(v.Context(), e)
	if err := checkRequest(&d); err != nil {
		return v, nil, err
	}
	d = s.Imported(v.Context(), e)
	cmd := &meta.ChangeSchemas{Epoch: s.Schemas.Epoch(), Schemas: []meta.Schema{d}}
	if bound := s.Schemas.ByID(d.Context, d.ID); bound != nil {
		if !s.Equal(bound, e) {
			return v, nil, Errorf(NotPermitted, "Id %d is bound to another schema, and an id is never rebound: import into another context.", d.ID)
		}
		cmd.Schemas = nil
	}
	if v.Version <= 0 {
		if old, ok := s.Schemas.VersionWith(subject, v.ID); ok && !old.Deleted {
			return old, nil, nil
		}
		if v.Version, err = s.nextVersion(subject); err != nil {
			return v, nil, err
		}
	}
	switch old, exists := s.Schemas.Version(subject, v.Version); {
	case !exists:
		cmd.Added = []meta.SubjectVersion{v}
	case old.ID != v.ID:
		return v, nil, Errorf(NotPermitted, "Version %d of subject %q has id %d: delete it permanently first.", v.Version, subject, old.ID)
	case old.Deleted:
		cmd.Updated = []meta.SubjectVersion{v}
	default:
		cmd = nil
	}
	return v, cmd, nil
}

// predecessors returns the versions that a candidate must be compatible with, newest first.
func (s State) predecessors(subject string, c *candidate, cfg Config) (found []meta.SubjectVersion) {
	group := func(d *meta.Schema) string {
		return mergeMetadata(restored[Metadata](d.Metadata)).Properties[cfg.Group]
	}
	own := group(&c.Schema)
	for v := range s.Schemas.Versions(subject) {
		if v.Deleted || cfg.Group != "" && group(s.Definition(v)) != own {
			continue
		}
		if found = append(found, v); !strings.HasSuffix(cfg.Level, "_TRANSITIVE") {
			break
		}
	}
	return found
}

// incompatibilities returns the reasons for the first of the versions that the candidate cannot follow.
func (s State) incompatibilities(c *candidate, cfg Config, versions []meta.SubjectVersion) (messages []string) {
	direction, policy := directions[cfg.Level], format.Strict
	if cfg.Policy == lenient {
		policy = format.Lenient
	}
	if cfg.ValidateFields != nil && *cfg.ValidateFields {
		messages = s.reservedFields(c, versions)
	}
	for _, v := range versions {
		if direction == 0 || len(messages) > 0 {
			break
		}
		previous, err := s.Parsed(s.Definition(v))
		if err != nil {
			return []string{fmt.Sprintf("version %d cannot be parsed: %v; delete it, or set the compatibility level to NONE", v.Version, err)}
		}
		for _, m := range format.Check(c.parsed, previous, direction, policy) {
			messages = append(messages, fmt.Sprintf("version %d: %s", v.Version, m))
		}
	}
	return messages
}

// reservedFields reports the reserved names that a candidate uses as fields, or that it no longer reserves.
func (s State) reservedFields(c *candidate, versions []meta.SubjectVersion) (messages []string) {
	const property = "confluent:reserved"
	reserved := func(d *meta.Schema) []string {
		names := mergeMetadata(restored[Metadata](d.Metadata)).Properties[property]
		return sortedSet(strings.FieldsFunc(names, func(r rune) bool { return r == ',' || r == ' ' }))
	}
	own := reserved(&c.Schema)
	if i := slices.IndexFunc(own, c.parsed.HasField); i >= 0 {
		messages = append(messages, fmt.Sprintf("field %.100q is reserved by the metadata property %s; rename the field", own[i], property))
	}
	for _, v := range versions {
		for _, name := range reserved(s.Definition(v)) {
			if _, kept := slices.BinarySearch(own, name); !kept {
				return append(messages, fmt.Sprintf("version %d reserves field %.100q; keep it in the metadata property %s", v.Version, name, property))
			}
		}
	}
	return messages
}

// Check returns the reasons why a schema is incompatible with one version of a subject. With version 0 it checks the
// versions that a registration would check.
func (s State) Check(subject string, version int32, e Entry, normalize bool) ([]string, error) {
	cfg := s.Config(subject)
	var versions []meta.SubjectVersion
	if version != 0 {
		if v, err := s.Version(subject, version, false); err == nil {
			versions = append(versions, v)
		} else if version != Latest {
			return nil, Errorf(NoVersion, "Version %d not found.", version)
		}
	}
	c, err := s.proposal(subject, &e, normalize)
	if err != nil {
		return nil, err
	}
	if c.parsed == nil {
		return nil, c.objection
	}
	if c.objection != nil && cfg.validatesNew() && len(s.equals(c)) == 0 {
		if _, known := s.scan(subject, c, false, true); !known {
			return nil, c.rejection()
		}
	}
	if s.inherit(c, subject, &e, cfg); version == 0 {
		versions = s.predecessors(subject, c, cfg)
	}
	return s.incompatibilities(c, cfg, versions), nil
}
