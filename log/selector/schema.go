package selector

import (
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// schemaJSON is separate from json because a stored filter must always match the same records.
const schemaJSON = "schema_json"

// withoutSchemaHeader removes Schema Registry framing: a zero byte, which cannot start JSON, and a 32-bit schema ID.
func withoutSchemaHeader(value []byte) []byte {
	const size = 5
	if len(value) >= size && value[0] == 0 {
		return value[size:]
	}
	return value
}

// FeatureLevel returns the lowest level at which every broker can compile the filter.
func (f *Filter) FeatureLevel() feature.Level {
	if len(f.schemaFields) > 0 {
		return feature.Level6
	}
	for name := range f.paths {
		if strings.HasPrefix(name, schemaJSON) {
			return feature.Level5
		}
	}
	return feature.Base
}
