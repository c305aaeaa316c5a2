package schemas

import (
	"context"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/log/selector"
)

// ReadsOnlyJSON reports whether a filter expects the stored values to be JSON. One that also has field() may be meant
// for both kinds of records.
func ReadsOnlyJSON(filter string) bool {
	f, err := selector.Compile(filter)
	if err != nil {
		return false
	}
	_, inValue := f.SchemaFields()
	return !inValue && (f.Reads().JSON || f.Reads().SchemaJSON)
}

// FilterWarning warns of a filter that reads JSON on a topic with an Avro or Protobuf subject. A broker rejects that only
// if the topic validates its values. The warning is "" if the registry does not respond soon.
func (r *Registry) FilterWarning(ctx context.Context, topic, filter string) string {
	if !ReadsOnlyJSON(filter) {
		return ""
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	latest, err := r.Version(ctx, Value.Subject(topic), Latest)
	if err != nil || latest.Format() == JSON {
		return ""
	}
	return fmt.Sprintf("subject %s has the type %s, and json() and schema_json() cannot read such values; use field('$.path') instead",
		latest.Subject, latest.Format())
}
