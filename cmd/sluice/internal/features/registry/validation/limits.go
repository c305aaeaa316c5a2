package validation

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
)

// maxWork bounds the work of format.Schema.ValidateFrame for a batch. Each record has a budget of its own, but a small
// compressed batch can hold millions of records.
const maxWork = 1 << 28

var errTooMuchWork = errors.New("validating the batch takes too much work: send smaller batches, or simplify the schema")

// maxSchemaMemory bounds the parsed schemas that alternate in the keys or the values of a batch. If they did not fit in
// the catalog's cache, validation and every reader of fields would parse a schema for each record.
const maxSchemaMemory = 48 << 20

// usedSchemas has the schemas that the keys or the values of a batch have named.
type usedSchemas struct {
	first  *meta.Schema
	others map[*meta.Schema]bool
	bytes  int
	// asked is set once read holds the result of Image.ReadsFields.
	asked, read bool
}

func (b *Batch) used(inKey bool) *usedSchemas {
	if inKey {
		return &b.keys
	}
	return &b.values
}

func (b *Batch) fieldsAreRead(inKey bool) bool {
	u := b.used(inKey)
	if !u.asked {
		b.keys.read, b.values.read = b.Image.ReadsFields(b.Topic)
		b.keys.asked, b.values.asked = true, true
	}
	return u.read
}

// weigh applies maxSchemaMemory. A single schema passes without being parsed.
func (b *Batch) weigh(d *meta.Schema, inKey bool, strategy config.SubjectStrategy) error {
	u := b.used(inKey)
	if u.first == nil {
		u.first = d
	}
	if d == nil || d == u.first || u.others[d] {
		return nil
	}
	if u.others == nil {
		u.others, u.bytes = make(map[*meta.Schema]bool), b.memoryOf(u.first)
	}
	if u.bytes <= maxSchemaMemory {
		u.bytes += b.memoryOf(d)
	}
	if u.bytes > maxSchemaMemory && (b.Rules.Payload || strategy != config.TopicName || b.fieldsAreRead(inKey)) {
		return fmt.Errorf("the schemas of the batch take more than %d MiB when parsed: send them in separate batches", maxSchemaMemory>>20)
	}
	u.others[d] = true
	return nil
}

func (b *Batch) memoryOf(d *meta.Schema) int {
	schema, err := b.Compile(b.Image.Schemas(), d)
	if err != nil {
		return 0
	}
	return schema.MemoryBytes()
}
