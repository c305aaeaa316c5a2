package validation

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// maxWork bounds the work of format.Schema.ValidateFrame for a batch. Each record has a budget of its own, but a small
// compressed batch can hold millions of records.
const maxWork = 1 << 28

// pollWork is the work after which a validation checks that its client is still connected: a few milliseconds.
const pollWork = 1 << 18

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
		if err := b.addMemory(u, u.first); err != nil {
			return err
		}
		u.others = make(map[*meta.Schema]bool)
	}
	if err := b.addMemory(u, d); err != nil {
		return err
	}
	if u.bytes > maxSchemaMemory && (b.Rules.Payload || strategy != config.TopicName || b.fieldsAreRead(inKey)) {
		return fmt.Errorf("the schemas of the batch take more than %d MiB when parsed: send them in separate batches", maxSchemaMemory>>20)
	}
	u.others[d] = true
	return nil
}

// addMemory fails only for lack of memory. A schema that cannot be parsed takes none.
func (b *Batch) addMemory(u *usedSchemas, d *meta.Schema) error {
	if u.bytes > maxSchemaMemory {
		return nil
	}
	schema, err := b.Compile(b.Image.Schemas(), d)
	if err == nil {
		u.bytes += schema.MemoryBytes()
	} else if errors.Is(err, memory.ErrFull) {
		return err
	}
	return nil
}
