package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/selector"
)

// A view stops at a record whose schema is unknown, so one bad producer could stop it. A topic whose fields are read
// must therefore validate schema ids, unless only a mirror writes to it. A promotion may leave a topic without
// validation; a change of settings is rejected only if it adds to what is read without it.

// indexedFields reports whether a topic's index.keys reads keys and values with their schemas.
func indexedFields(overrides map[string]string) (inKey, inValue bool) {
	fields, _ := keyindex.ParseFields(overrides["index.keys"]) // its validator rejects a malformed list
	return slices.ContainsFunc(fields, keyindex.Field.InKeySchema), slices.ContainsFunc(fields, keyindex.Field.InValueSchema)
}

func filteredFields(filter string) (inKey, inValue bool) {
	f, err := selector.Compile(filter)
	if err != nil {
		return false, false
	}
	return f.SchemaFields()
}

// requireValidation fails unless a topic with these overrides validates the parts that reader reads.
func requireValidation(topic string, overrides map[string]string, reader string, inKey, inValue bool) error {
	var missing string
	switch {
	case inValue && overrides[config.ValueValidationKey] != "true":
		missing = config.ValueValidationKey
	case inKey && overrides[config.KeyValidationKey] != "true":
		missing = config.KeyValidationKey
	default:
		return nil
	}
	return kafkaproto.Faultf(kerr.InvalidConfig, "Topic %s needs %s=true, because %s reads fields with the records' schemas.",
		topic, missing, reader)
}

// CheckFieldReader fails unless the source of t may have its keys or values read with their schemas.
func (i *Image) CheckFieldReader(t *Topic, reader string, inKey, inValue bool) error {
	if t = i.Source(t); t == nil || i.Mirrored(t.Name) != nil {
		return nil
	}
	return requireValidation(t.Name, t.Config, reader, inKey, inValue)
}

// fieldReader is an index or a view that reads a topic's keys or values with their schemas.
type fieldReader struct {
	name           string
	inKey, inValue bool
}

// fieldReaders lists the readers that a topic has with these overrides.
func (i *Image) fieldReaders(name string, overrides map[string]string) []fieldReader {
	inKey, inValue := indexedFields(overrides)
	all := []fieldReader{{"index.keys", inKey, inValue}}
	if t := i.Topic(name); t != nil {
		for _, view := range i.Views(t.ID) {
			inKey, inValue = filteredFields(view.Config[config.ViewFilter])
			all = append(all, fieldReader{"view " + view.Name, inKey, inValue})
		}
	}
	return all
}

// unvalidated reports the parts of an existing topic's records that are read with their schemas and not validated.
func (i *Image) unvalidated(name string) (inKey, inValue bool) {
	t := i.Topic(name)
	if t == nil {
		return false, false
	}
	for _, r := range i.fieldReaders(name, t.Config) {
		inKey, inValue = inKey || r.inKey, inValue || r.inValue
	}
	return inKey && t.Config[config.KeyValidationKey] != "true", inValue && t.Config[config.ValueValidationKey] != "true"
}

// MissingValidation returns the settings that must be true before clients write to a mirrored topic, because its index
// or its views read fields.
func (i *Image) MissingValidation(topic string) (settings []string) {
	inKey, inValue := i.unvalidated(topic)
	if inKey {
		settings = append(settings, config.KeyValidationKey)
	}
	if inValue {
		settings = append(settings, config.ValueValidationKey)
	}
	return settings
}

// ReadsFields reports whether an index, a view or any group's filter may read a topic's keys and values with their schemas.
func (i *Image) ReadsFields(topic string) (inKey, inValue bool) {
	if t := i.Topic(topic); t != nil {
		for _, r := range i.fieldReaders(topic, t.Config) {
			inKey, inValue = inKey || r.inKey, inValue || r.inValue
		}
	}
	for g := range treeAll(i.groups.byID) {
		if filter := g.values["share.filter"]; filter != "" {
			key, value := filteredFields(filter)
			inKey, inValue = inKey || key, inValue || value
		}
	}
	return inKey, inValue
}

// checkFieldReaders checks the overrides of a new or changed topic or view.
func (e *execution) checkFieldReaders(name string, overrides map[string]string) error {
	if source := e.image.Topic(overrides[config.ViewSource]); source != nil {
		filter := overrides[config.ViewFilter]
		if old := e.image.Topic(name); old != nil && old.Config[config.ViewFilter] == filter {
			return nil
		}
		inKey, inValue := filteredFields(filter)
		return e.image.CheckFieldReader(source, "view "+name, inKey, inValue)
	}
	becomesMirrored := func(r Record) bool { link, ok := r.(mirroredTopicRecord); return ok && link.Name == name }
	if e.image.Mirrored(name) != nil || slices.ContainsFunc(e.records, becomesMirrored) {
		return nil
	}
	keyExempt, valueExempt := e.image.unvalidated(name)
	for _, r := range e.image.fieldReaders(name, overrides) {
		if err := requireValidation(name, overrides, r.name, r.inKey && !keyExempt, r.inValue && !valueExempt); err != nil {
			return err
		}
	}
	return nil
}
