package meta

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// MaxSchemaBytes limits the size of the schema registry, which every broker keeps in memory.
const MaxSchemaBytes = 64 << 20

// ChangeSchemas changes the schema registry. The sender has parsed the schemas and applied the registry's rules to an
// image. INVALID_UPDATE_VERSION means that the state it checked has changed, so it must check again.
// DUPLICATE_RESOURCE means that an id is bound to another definition, and POLICY_VIOLATION that the registry or the
// user's part of it is full.
type ChangeSchemas struct {
	// Epoch is Schemas.Epoch of the image that the sender checked.
	Epoch int64
	// Schemas are the definitions to bind. One with the ID 0 gets the id of an equal definition that is not hidden, or
	// else a new id.
	Schemas []Schema
	// Added are versions that must not exist yet. The ID 0 stands for the id of Schemas[0].
	Added []SubjectVersion
	// Updated are versions to store whether or not they exist, and Removed are versions to delete permanently.
	Updated, Removed []SubjectVersion
	// Settings replaces the settings of subjects.
	Settings []SubjectSettings
	// FollowedTopic is set if the change replays that topic up to FollowedOffset. References are then not checked.
	FollowedTopic  kafkaproto.TopicID
	FollowedOffset int64
	// FollowProblem describes the first record that the replay skipped.
	FollowProblem string
	// User, if set, is charged for what the change stores. The change fails if it takes the user past UserLimit bytes.
	User      string `level:"7"`
	UserLimit int64  `level:"7"`
	// If PurgeTo is set, the command only purges the hidden definitions with the ids from PurgeFrom to PurgeTo. PurgeUser
	// restricts that to the definitions that are charged to one user.
	PurgeUser string `level:"7"`
	PurgeFrom int32  `level:"7"`
	PurgeTo   int32  `level:"7"`
}

// SchemasChanged is the result of ChangeSchemas. ID is the id of Schemas[0].
type SchemasChanged struct{ ID int32 }

func (ChangeSchemas) command() {}
func (SchemasChanged) result() {}

func errSchemasChanged() error {
	return kafkaproto.Faultf(kerr.InvalidUpdateVersion, "another request changed the schema registry")
}

func (e *execution) changeSchemas(c ChangeSchemas) (Result, error) {
	if err := e.image.FeatureLevel().Require(feature.Level6, "The schema registry"); err != nil {
		return nil, err
	}
	if c.Epoch != e.image.Schemas().Epoch() {
		return nil, errSchemasChanged()
	}
	s, err := e.schemasAfterRecovery()
	if err != nil {
		return nil, err
	}
	if c.PurgeTo > 0 {
		e.purgeSelected(s, c)
		return SchemasChanged{}, nil
	}
	r := schemasRecord{Removed: c.Removed, Settings: c.Settings}
	first, err := s.bind(&r, c.Schemas)
	if err != nil {
		return nil, err
	}
	for _, v := range c.Added {
		if _, exists := treeGet(s.versions, v.key()); exists {
			return nil, errSchemasChanged()
		}
		if v.ID == 0 {
			v.ID = first
		}
		r.Versions = append(r.Versions, v)
	}
	r.Versions = append(r.Versions, c.Updated...)
	following := !c.FollowedTopic.IsZero()
	if following || len(c.Updated)+len(c.Removed)+len(c.Settings) > 0 {
		r.Counters = s.counters
		if r.Counters.Epoch++; following {
			r.Counters = r.Counters.follow(c.FollowedTopic, c.FollowedOffset, c.FollowProblem)
		}
	}
	r.Charges = s.chargesFor(&r, c.User)
	after := *e.image
	if err := r.apply(&after); err != nil {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	}
	if !following && !after.schemas.keepsReferences(c) {
		return nil, errSchemasChanged() // the sender saw no referrer, so one has just been added
	}
	e.emit(r)
	if ids := unnamedSchemas(&after, c.Removed); len(ids) > 0 {
		if err := e.purge(&after, func(d *Schema) bool { return d.Context == "" && ids[d.ID] }); err != nil {
			return nil, err
		}
	}
	if err = e.limitUser(s, &after, c); err == nil && after.schemas.bytes > max(MaxSchemaBytes, s.bytes) {
		err = e.purgeSchemas(&after)
	}
	return SchemasChanged{first}, err
}

// bind adds the definitions that the registry lacks to a record, and returns the id of the first definition.
func (s *Schemas) bind(r *schemasRecord, schemas []Schema) (first int32, err error) {
	for n, d := range schemas {
		if d.ID == 0 && n == 0 {
			if d.ID, err = s.idFor(&d); err != nil {
				return 0, err
			}
		}
		if n == 0 {
			first = d.ID
		}
		switch old, _ := treeGet(s.byID, d.key()); {
		case old != nil && !old.SameDefinition(&d):
			return 0, kafkaproto.Faultf(kerr.DuplicateResource, "id %d is bound to another schema", d.ID)
		case old == nil || old.Purged:
			r.Schemas = append(r.Schemas, d)
		}
	}
	return first, nil
}

func (s *Schemas) idFor(d *Schema) (int32, error) {
	for other := range s.Matching(d.GUID) {
		if other.Context == d.Context && other.SameDefinition(d) && !s.Hidden(other) {
			return other.ID, nil
		}
	}
	highest := max(s.HighestID(d.Context), s.counters.IDFloor)
	if highest == math.MaxInt32 {
		return 0, kafkaproto.Faultf(kerr.PolicyViolation, "the context has used its highest schema id")
	}
	return highest + 1, nil
}

// Blocker returns a version whose schema references v, and so prevents its deletion. A soft-deleted version prevents
// only a permanent deletion.
func (s *Schemas) Blocker(v SubjectVersion, permanent bool) (SubjectVersion, bool) {
	for d := range s.Referrers(v) {
		for use := range s.Uses(d) {
			if permanent || !use.Deleted {
				return use, true
			}
		}
	}
	return SubjectVersion{}, false
}

func (s *Schemas) keepsReferences(c ChangeSchemas) bool {
	for _, v := range c.Removed {
		if _, blocked := s.Blocker(v, true); blocked {
			return false
		}
	}
	for _, v := range c.Updated {
		if _, blocked := s.Blocker(v, false); blocked && v.Deleted {
			return false
		}
	}
	return true
}

const purgeRemedy = "delete unused subjects permanently; if any view, queue filter or index uses fields, an operator must then " +
	"purge them with DELETE /sluice/hidden"

// purgeSchemas purges the hidden definitions, and fails if the registry is still too large.
func (e *execution) purgeSchemas(img *Image) error {
	err := e.purgeUnread(img, func(*Schema) bool { return true })
	if err == nil && img.schemas.bytes > MaxSchemaBytes {
		return kafkaproto.Faultf(kerr.PolicyViolation, "the schema registry has reached its limit of %d MiB: %s", MaxSchemaBytes>>20, purgeRemedy)
	}
	return err
}

// purgeUnread reduces selected hidden definitions to their GUIDs, unless a filter or an index may need them. What remains
// of a definition stays charged, so that a user cannot fill the registry with ids.
func (e *execution) purgeUnread(img *Image, selected func(*Schema) bool) error {
	if img.mayUseSchemaFields() {
		return nil
	}
	return e.purge(img, selected)
}

// unnamedSchemas returns the ids of removed versions if the registry is more than half full and no topic validates against
// their subject, so that no filter or index needs them. Later, a hidden definition no longer shows its subject.
func unnamedSchemas(img *Image, removed []SubjectVersion) map[int32]bool {
	if len(removed) == 0 || img.schemas.bytes <= MaxSchemaBytes/2 || !img.mayUseSchemaFields() {
		return nil
	}
	anySubject := img.anySetting(func(_, value string) bool { return strings.HasSuffix(value, ".RecordNameStrategy") })
	for s := range treeAll(img.schemas.settings) {
		anySubject = anySubject || strings.Contains(s.Config, `"alias"`)
	}
	unnamed := make(map[int32]bool)
	for _, v := range removed {
		named := anySubject || strings.HasPrefix(v.Subject, ":.")
		for n, c := range v.Subject {
			named = named || c == '-' && img.Topic(v.Subject[:n]) != nil
		}
		if named {
			return nil
		}
		unnamed[v.ID] = true
	}
	return unnamed
}

func (e *execution) purge(img *Image, selected func(*Schema) bool) error {
	r := schemasRecord{Schemas: img.schemas.purgeable(selected)}
	for _, d := range r.Schemas {
		if user := img.schemas.userOf(&d); user != "" {
			r.Charges = append(r.Charges, schemaCharge{chargeKey{Name: d.Context, ID: d.ID}, user, d.size()})
		}
	}
	e.emit(r)
	return r.apply(img)
}

// purgeable returns the purged form of every selected hidden definition that no remaining one depends on.
func (s *Schemas) purgeable(selected func(*Schema) bool) (purged []Schema) {
	needed := make(map[*Schema]bool)
	var keep func(d *Schema)
	keep = func(d *Schema) {
		if d != nil && !needed[d] {
			needed[d] = true
			for _, r := range d.References {
				keep(s.Referenced(d, r))
			}
		}
	}
	for d := range treeAll(s.byID) {
		if !s.Hidden(d) || !selected(d) {
			keep(d)
		}
	}
	for d := range treeAll(s.byID) {
		if !d.Purged && !needed[d] {
			purged = append(purged, Schema{Context: d.Context, ID: d.ID, GUID: d.GUID, Type: d.Type, Purged: true})
		}
	}
	return purged
}

// mayUseSchemaFields reports whether a filter or index mentions the word "field". A false positive only keeps definitions.
func (i *Image) mayUseSchemaFields() bool {
	return i.anySetting(func(name, value string) bool {
		return (strings.HasSuffix(name, ".filter") || strings.HasSuffix(name, "index.keys")) && strings.Contains(strings.ToLower(value), "field")
	})
}

// anySetting reports whether a setting of a topic, a group or a broker matches.
func (i *Image) anySetting(matches func(name, value string) bool) bool {
	mentions := func(settings map[string]string) bool {
		for name, value := range settings {
			if matches(name, value) {
				return true
			}
		}
		return false
	}
	found := false
	for t := range i.Topics() {
		found = found || mentions(t.Config)
	}
	for g := range treeAll(i.groups.byID) {
		found = found || mentions(g.values)
	}
	for _, b := range i.brokers {
		found = found || mentions(b.values)
	}
	return found
}
