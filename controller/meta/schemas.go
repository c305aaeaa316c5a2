package meta

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Schemas is the state of the schema registry in one image. It never changes, and two images return the same pointer
// if no record between them changed the registry.
//
// A definition is hidden once no version has its id. It stays, so that filters and indexes can still read old records
// and the id cannot be rebound.
type Schemas struct {
	byID      tree[schemaKey, *Schema]
	byGUID    tree[guidKey, guidKey]
	versions  tree[versionKey, *SubjectVersion]
	uses      tree[useKey, *SubjectVersion]
	referrers tree[referrerKey, referrerKey]
	settings  tree[string, SubjectSettings]
	invalid   tree[schemaKey, *Schema]
	charges   tree[chargeKey, schemaCharge]
	usage     tree[string, int64] // the sum of each user's charges
	counters  schemaCounters
	bytes     int64
	// loading is true while Load builds the trees, which no other image shares yet.
	loading bool
}

// schemaCounters is the state that the definitions, versions and settings do not imply.
type schemaCounters struct {
	Epoch int64 `json:"epoch,omitempty"`
	// IDFloor is the id above which every context allocates.
	IDFloor        int32  `json:"idFloor,omitempty"`
	FollowedTopic  id     `json:"followedTopicId,omitzero"`
	FollowedOffset int64  `json:"followedOffset,omitempty"`
	FollowProblem  string `json:"followProblem,omitempty"`
}

type (
	schemaKey struct {
		context string
		id      int32
	}
	guidKey struct {
		guid   SchemaGUID
		schema *Schema // nil sorts first
	}
	versionKey struct {
		subject string
		version int32
	}
	useKey struct {
		schema  schemaKey
		version versionKey
	}
	referrerKey struct {
		target   versionKey
		referrer schemaKey
	}
)

func (s *Schema) key() schemaKey { return schemaKey{s.Context, s.ID} }

func (v SubjectVersion) key() versionKey { return versionKey{v.Subject, v.Version} }

func (v SubjectVersion) use() useKey { return useKey{schemaKey{v.Context(), v.ID}, v.key()} }

func (a schemaKey) compare(b schemaKey) int {
	if a.context != b.context {
		return strings.Compare(a.context, b.context)
	}
	return cmp.Compare(a.id, b.id)
}

func (a versionKey) compare(b versionKey) int {
	if c := strings.Compare(a.subject, b.subject); c != 0 {
		return c
	}
	return cmp.Compare(a.version, b.version)
}

func (a guidKey) compare(b guidKey) int {
	switch c := bytes.Compare(a.guid[:], b.guid[:]); {
	case c != 0 || a.schema == b.schema:
		return c
	case a.schema == nil:
		return -1
	case b.schema == nil:
		return 1
	}
	return a.schema.key().compare(b.schema.key())
}

func (a useKey) compare(b useKey) int {
	if c := a.schema.compare(b.schema); c != 0 {
		return c
	}
	return a.version.compare(b.version)
}

func (a referrerKey) compare(b referrerKey) int {
	return cmp.Or(a.target.compare(b.target), a.referrer.compare(b.referrer))
}

var noSchemas = &Schemas{
	byID:      tree[schemaKey, *Schema]{compare: schemaKey.compare},
	byGUID:    tree[guidKey, guidKey]{compare: guidKey.compare},
	versions:  tree[versionKey, *SubjectVersion]{compare: versionKey.compare},
	uses:      tree[useKey, *SubjectVersion]{compare: useKey.compare},
	referrers: tree[referrerKey, referrerKey]{compare: referrerKey.compare},
	charges:   tree[chargeKey, schemaCharge]{compare: chargeKey.compare},
	usage:     newTree[string, int64](),
	settings:  newTree[string, SubjectSettings](),
	invalid:   tree[schemaKey, *Schema]{compare: schemaKey.compare},
}

// Schemas returns the state of the schema registry.
func (i *Image) Schemas() *Schemas { return cmp.Or(i.schemas, noSchemas) }

// ByID returns a definition, even a hidden one. It returns nil if the id is unknown or its definition was purged.
func (s *Schemas) ByID(context string, id int32) *Schema {
	if d, _ := treeGet(s.byID, schemaKey{context, id}); d != nil && !d.Purged {
		return d
	}
	return nil
}

// ByGUID returns the definition with the lowest context and id that has a GUID, even a hidden one, or nil.
func (s *Schemas) ByGUID(guid SchemaGUID) *Schema {
	for d := range s.Matching(guid) {
		if d.GUID == guid {
			return d
		}
	}
	return nil
}

// Matching yields the definitions whose GUID or NormalGUID is guid, by context and id. It includes hidden ones.
func (s *Schemas) Matching(guid SchemaGUID) iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		for e := range treeFrom(s.byGUID, guidKey{guid: guid}) {
			if e.guid != guid || !yield(e.schema) {
				return
			}
		}
	}
}

// Hidden reports whether no version, live or soft-deleted, has the definition's id.
func (s *Schemas) Hidden(d *Schema) bool {
	v, ok := treeCeiling(s.uses, useKey{schema: d.key()})
	return !ok || v.use().schema != d.key()
}

// Uses yields the live and soft-deleted versions that have the definition's id, by subject and version.
func (s *Schemas) Uses(d *Schema) iter.Seq[SubjectVersion] {
	return func(yield func(SubjectVersion) bool) {
		for v := range treeFrom(s.uses, useKey{schema: d.key()}) {
			if v.use().schema != d.key() || !yield(*v) {
				return
			}
		}
	}
}

// Live reports whether a subject has a version with the id that is not soft-deleted. It does not allocate.
func (s *Schemas) Live(subject string, id int32) bool {
	at := SubjectVersion{Subject: subject, ID: id}
	for {
		v, ok := treeCeiling(s.uses, at.use())
		if !ok || v.ID != id || v.Subject != subject {
			return false
		}
		if !v.Deleted || v.Version == math.MaxInt32 {
			return !v.Deleted
		}
		at.Version = v.Version + 1
	}
}

// LiveGUID is Live for a schema that is identified by its GUID.
func (s *Schemas) LiveGUID(subject string, guid SchemaGUID) bool {
	context := SubjectVersion{Subject: subject}.Context()
	for d := range s.Matching(guid) {
		if d.GUID == guid && d.Context == context && s.Live(subject, d.ID) {
			return true
		}
	}
	return false
}

// Version returns one version of a subject, live or soft-deleted.
func (s *Schemas) Version(subject string, version int32) (SubjectVersion, bool) {
	if v, ok := treeGet(s.versions, versionKey{subject, version}); ok {
		return *v, true
	}
	return SubjectVersion{}, false
}

// Versions yields the live and soft-deleted versions of a subject, newest first.
func (s *Schemas) Versions(subject string) iter.Seq[SubjectVersion] {
	return func(yield func(SubjectVersion) bool) {
		for v := range treeDownFrom(s.versions, versionKey{subject, math.MaxInt32}) {
			if v.Subject != subject || !yield(*v) {
				return
			}
		}
	}
}

// Latest returns the newest live version of a subject.
func (s *Schemas) Latest(subject string) (SubjectVersion, bool) {
	for v := range s.Versions(subject) {
		if !v.Deleted {
			return v, true
		}
	}
	return SubjectVersion{}, false
}

// Subjects yields, in order, the subjects that begin with prefix and have a live or soft-deleted version.
func (s *Schemas) Subjects(prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for at := prefix; ; {
			v, ok := treeCeiling(s.versions, versionKey{subject: at})
			if !ok || !strings.HasPrefix(v.Subject, prefix) || !yield(v.Subject) {
				return
			}
			at = v.Subject + "\x00"
		}
	}
}

// Referrers yields the definitions that reference a version, including hidden ones.
func (s *Schemas) Referrers(v SubjectVersion) iter.Seq[*Schema] {
	return func(yield func(*Schema) bool) {
		for r := range treeFrom(s.referrers, referrerKey{target: v.key()}) {
			if r.target != v.key() || !yield(s.ByID(r.referrer.context, r.referrer.id)) {
				return
			}
		}
	}
}

// Referenced returns the definition that one of d's references names, even a hidden one, or nil.
func (s *Schemas) Referenced(d *Schema, r SchemaReference) *Schema {
	target := d.Target(r)
	if target.ID == 0 {
		target, _ = s.Version(target.Subject, target.Version)
	}
	return s.ByID(target.Context(), target.ID)
}

// Settings returns the configuration and mode that are stored for exactly this subject.
func (s *Schemas) Settings(subject string) SubjectSettings {
	settings, _ := treeGet(s.settings, subject)
	settings.Subject = subject
	return settings
}

// AllSettings yields the stored settings, by subject.
func (s *Schemas) AllSettings() iter.Seq[SubjectSettings] { return treeAll(s.settings) }

// Invalid yields the definitions that were stored although they could not be parsed.
func (s *Schemas) Invalid() iter.Seq[*Schema] { return treeAll(s.invalid) }

// HighestID returns the highest id that a context has ever bound, or 0.
func (s *Schemas) HighestID(context string) int32 {
	for d := range treeDownFrom(s.byID, schemaKey{context, math.MaxInt32}) {
		if d.Context == context {
			return d.ID
		}
		break
	}
	return 0
}

// Epoch rises with every change other than the addition of a version.
func (s *Schemas) Epoch() int64 { return s.counters.Epoch }

// Followed returns the topic that was last replayed into the registry, and the next offset to replay.
func (s *Schemas) Followed() (kafkaproto.TopicID, int64) {
	return kafkaproto.TopicID(s.counters.FollowedTopic), s.counters.FollowedOffset
}

// Size returns the numbers of ids and versions, and the bytes that count towards MaxSchemaBytes.
func (s *Schemas) Size() (ids, versions int, bytes int64) {
	return treeLen(s.byID), treeLen(s.versions), s.bytes
}
