package meta

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/selector"
)

// A view stops at a record whose schema is unknown, so one bad producer could stop it. A topic whose fields are read
// must therefore validate schema ids, unless only a mirror writes to it.

// indexedFields reports whether a topic's index.keys reads keys and values with their schemas.
func indexedFields(overrides map[string]string) (inKey, inValue bool) {
	fields, _ := keyindex.ParseFields(overrides["index.keys"]) // its validator rejects a malformed list
	return slices.ContainsFunc(fields, keyindex.Field.InKeySchema), slices.ContainsFunc(fields, keyindex.Field.InValueSchema)
}

func filteredFields(view map[string]string) (inKey, inValue bool) {
	f, err := selector.Compile(view[config.ViewFilter])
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

// checkOwnReaders fails if a topic with these overrides would lack the validation that its index or its views need.
func (i *Image) checkOwnReaders(name string, overrides map[string]string) error {
	inKey, inValue := indexedFields(overrides)
	if err := requireValidation(name, overrides, "index.keys", inKey, inValue); err != nil || i.Topic(name) == nil {
		return err
	}
	for _, view := range i.Views(i.Topic(name).ID) {
		inKey, inValue = filteredFields(view.Config)
		if err := requireValidation(name, overrides, "view "+view.Name, inKey, inValue); err != nil {
			return err
		}
	}
	return nil
}

// checkFieldReaders checks the overrides of a new or changed topic or view.
func (e *execution) checkFieldReaders(name string, overrides map[string]string) error {
	if source := e.image.Topic(overrides[config.ViewSource]); source != nil {
		inKey, inValue := filteredFields(overrides)
		return e.image.CheckFieldReader(source, "view "+name, inKey, inValue)
	}
	becomesMirrored := func(r Record) bool { link, ok := r.(mirroredTopicRecord); return ok && link.Name == name }
	if e.image.Mirrored(name) != nil || slices.ContainsFunc(e.records, becomesMirrored) {
		return nil
	}
	return e.image.checkOwnReaders(name, overrides)
}

// CheckPromotedFields fails if the promotion of a mirror would let clients write to a topic whose fields are read, and
// that does not validate schema ids.
func (i *Image) CheckPromotedFields(mirror string) error {
	if m := i.Mirror(mirror); m == nil || m.State == mirrors.Promoting {
		return nil // a forced promotion that has begun must be able to end
	}
	for _, link := range i.MirroredBy(mirror) {
		if t := i.Topic(link.Name); t != nil {
			if err := i.checkOwnReaders(t.Name, t.Config); err != nil {
				return err
			}
		}
	}
	return nil
}
