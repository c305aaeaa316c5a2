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
// DUPLICATE_RESOURCE means that an id is bound to another definition, and POLICY_VIOLATION that the registry is full.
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
	r := schemasRecord{Removed: c.Removed, Settings: c.Settings}
	first, err := s.bind(&r, c.Schemas)
	if err != nil {
		return nil, err
	}
	for _, v := range c.Added {
		if _, exists := s.versions.Get(v.key()); exists {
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
	after := *e.image
	if err := r.apply(&after); err != nil {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	}
	if !following && !after.schemas.keepsReferences(c) {
		return nil, errSchemasChanged() // the sender saw no referrer, so one has just been added
	}
	e.emit(r)
	if after.schemas.bytes > max(MaxSchemaBytes, s.bytes) {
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
		switch old, _ := s.byID.Get(d.key()); {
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

// purgeSchemas reduces the hidden definitions to their GUIDs, and fails if the registry is still too large.
func (e *execution) purgeSchemas(img *Image) error {
	s, remedy := img.schemas, "delete unused subjects permanently"
	var r schemasRecord
	if img.mayUseSchemaFields() {
		remedy += "; their space is freed only while no view, queue filter or index uses fields"
	} else {
		r.Schemas = s.purgeable()
	}
	if err := r.apply(img); err != nil {
		return err
	}
	if img.schemas.bytes > MaxSchemaBytes {
		return kafkaproto.Faultf(kerr.PolicyViolation, "the schema registry has reached its limit of %d MiB: %s", MaxSchemaBytes>>20, remedy)
	}
	e.emit(r)
	return nil
}

// purgeable returns the purged form of every hidden definition that no visible one depends on.
func (s *Schemas) purgeable() (purged []Schema) {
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
	for v := range s.versions.All() {
		keep(s.ByID(v.Context(), v.ID))
	}
	for d := range s.byID.All() {
		if !d.Purged && !needed[d] {
			purged = append(purged, Schema{Context: d.Context, ID: d.ID, GUID: d.GUID, Type: d.Type, Purged: true})
		}
	}
	return purged
}

// mayUseSchemaFields reports whether a filter or index mentions the word "field". A false positive only keeps definitions.
func (i *Image) mayUseSchemaFields() bool {
	mentions := func(settings map[string]string) bool {
		for name, value := range settings {
			if (strings.HasSuffix(name, ".filter") || strings.HasSuffix(name, "index.keys")) && strings.Contains(strings.ToLower(value), "field") {
				return true
			}
		}
		return false
	}
	found := false
	for t := range i.Topics() {
		found = found || mentions(t.Config)
	}
	for g := range i.groups.byID.All() {
		found = found || mentions(g.values)
	}
	for _, b := range i.brokers {
		found = found || mentions(b.values)
	}
	return found
}
