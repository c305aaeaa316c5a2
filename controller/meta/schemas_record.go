package meta

import (
	"fmt"
	"slices"
)

// schemasRecord changes the schema registry. Its fields apply in order.
type schemasRecord struct {
	// Packed is the form that definitions and versions have in a snapshot.
	Packed []byte `json:"packed,omitempty"`
	// Schemas binds ids. It may also purge a definition, or restore a purged one.
	Schemas  []Schema          `json:"schemas,omitempty"`
	Removed  []SubjectVersion  `json:"removed,omitempty"`
	Versions []SubjectVersion  `json:"versions,omitempty"`
	Settings []SubjectSettings `json:"settings,omitempty"`
	Counters schemaCounters    `json:"counters,omitzero"`
	Charges  []schemaCharge    `json:"charges,omitempty" level:"7"`
}

// These limits keep every record of a snapshot loadable, whatever a followed topic holds. The registry's API has lower ones.
const (
	maxDefinitionBytes = 2 << 20
	maxSettingsBytes   = 512 << 10 // also of a version
)

func (schemasRecord) form() (string, int) { return "SCHEMA_REGISTRY_RECORD", 0 }

func (r schemasRecord) apply(i *Image) error {
	s := *i.Schemas()
	if len(r.Packed) > 0 {
		if err := s.unpack(r.Packed); err != nil {
			return err
		}
	}
	for n := range r.Schemas {
		if err := s.putSchema(r.Schemas[n]); err != nil {
			return err
		}
	}
	for _, v := range r.Removed {
		s.removeVersion(v.key())
	}
	for _, v := range r.Versions {
		if err := s.putVersion(v); err != nil {
			return err
		}
	}
	for _, settings := range r.Settings {
		if settings.size() > maxSettingsBytes {
			return fmt.Errorf("the settings of subject %.260q have %d bytes, and the limit is %d", settings.Subject, settings.size(), maxSettingsBytes)
		}
		s.bytes += settings.size() - s.Settings(settings.Subject).size()
		if s.settings = treeDelete(s.settings, settings.Subject); settings.size() > 0 {
			s.settings = treeSet(s.settings, settings.Subject, settings)
		}
	}
	for _, c := range r.Charges {
		s.putCharge(c)
	}
	if r.Counters != (schemaCounters{}) {
		s.counters = r.Counters
	}
	i.schemas = &s
	return nil
}

func (s *Schemas) putSchema(d Schema) error {
	old, _ := treeGet(s.byID, d.key())
	switch {
	case d.ID < 1:
		return fmt.Errorf("invalid schema id %d", d.ID)
	case d.size() > maxDefinitionBytes:
		return fmt.Errorf("the schema with id %d has %d bytes, and the limit is %d", d.ID, d.size(), maxDefinitionBytes)
	case old != nil && !old.SameDefinition(&d):
		return fmt.Errorf("schema id %d is bound to another definition", d.ID)
	case d.Purged && !s.Hidden(&d):
		return fmt.Errorf("schema id %d is purged, but a version has it", d.ID)
	case old != nil:
		s.unindex(old)
	}
	s.bytes += d.size()
	treePut(&s.byID, d.key(), &d, s.loading)
	if d.Purged {
		return nil
	}
	treePut(&s.byGUID, guidKey{d.GUID, &d}, guidKey{d.GUID, &d}, s.loading)
	if d.NormalGUID != (SchemaGUID{}) {
		treePut(&s.byGUID, guidKey{d.NormalGUID, &d}, guidKey{d.NormalGUID, &d}, s.loading)
	}
	for _, r := range d.References {
		key := referrerKey{d.Target(r).key(), d.key()}
		treePut(&s.referrers, key, key, s.loading)
	}
	if d.Invalid != "" {
		treePut(&s.invalid, d.key(), &d, s.loading)
	}
	return nil
}

func (s *Schemas) unindex(d *Schema) {
	s.bytes -= d.size()
	s.byGUID = treeDelete(treeDelete(s.byGUID, guidKey{d.GUID, d}), guidKey{d.NormalGUID, d})
	s.invalid = treeDelete(s.invalid, d.key())
	for _, r := range d.References {
		s.referrers = treeDelete(s.referrers, referrerKey{d.Target(r).key(), d.key()})
	}
}

func (s *Schemas) putVersion(v SubjectVersion) error {
	if v.Version < 1 || v.Subject == "" || v.size() > maxSettingsBytes || s.ByID(v.Context(), v.ID) == nil {
		return fmt.Errorf("version %d of subject %.260q with schema id %d is invalid", v.Version, v.Subject, v.ID)
	}
	s.removeVersion(v.key())
	s.bytes += v.size()
	treePut(&s.versions, v.key(), &v, s.loading)
	treePut(&s.uses, v.use(), &v, s.loading)
	return nil
}

func (s *Schemas) removeVersion(key versionKey) {
	if old, ok := treeGet(s.versions, key); ok {
		s.bytes -= old.size()
		s.versions, s.uses = treeDelete(s.versions, key), treeDelete(s.uses, old.use())
	}
}

// packedBytes is the size from which a snapshot begins a new record.
const packedBytes = 512 << 10

func (s *Schemas) appendSnapshot(records []Record) []Record {
	var schemas []*Schema
	var versions []*SubjectVersion
	size := int64(0)
	flushFrom := func(limit int64) {
		if size >= limit {
			records, schemas, versions, size = append(records, packSchemas(schemas, versions)), schemas[:0], versions[:0], 0
		}
	}
	for d := range treeAll(s.byID) {
		schemas, size = append(schemas, d), size+d.size()
		flushFrom(packedBytes)
	}
	for v := range treeAll(s.versions) {
		versions, size = append(versions, v), size+v.size()
		flushFrom(packedBytes)
	}
	flushFrom(1)
	for settings := range slices.Chunk(slices.Collect(treeAll(s.settings)), 8) {
		records = append(records, schemasRecord{Settings: settings})
	}
	for charges := range slices.Chunk(slices.Collect(treeAll(s.charges)), 256) {
		records = append(records, schemasRecord{Charges: charges})
	}
	if s.counters != (schemaCounters{}) {
		records = append(records, schemasRecord{Counters: s.counters})
	}
	return records
}

// loadImage applies the records of a snapshot to an empty image, and builds the registry's trees in place.
func loadImage(records []Record) (*Image, error) {
	empty, private := Empty(), *noSchemas
	private.loading, empty.schemas = true, &private
	img, err := empty.Apply(records...)
	if err == nil {
		img.schemas.loading = false
	}
	return img, err
}
