package format

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// The memory of a validation. The library keeps an error for each step that fails, even if the document is valid in the end.
const (
	documentByteCost = 4
	explainedCost    = 400 // of an error with its location
	unexplainedCost  = 100
)

// validate holds memory for the document and for the steps of its validation. If it has to wait for the latter, it
// starts again, because no holder of memory.Documents may wait for more.
func (s *jsonSchema) validate(ctx context.Context, payload []byte) (work int, err error) {
	values := 1
	for _, separator := range [...]string{",", "[", "{"} {
		values += bytes.Count(payload, []byte(separator))
	}
	document := documentByteCost*len(payload) + jsonValueCost*values
	for held := document; ; {
		if held > memory.MaxDecoded() {
			return work, fmt.Errorf("validating this JSON document takes about %d MiB, and the limit is %d MiB; raise sluice.memory.limit.bytes",
				held>>20, memory.MaxDecoded()>>20)
		}
		reserved, err := memory.Documents.ReserveFor(ctx, held)
		if err != nil {
			return work, err
		}
		var need int
		work, need, err = s.validateWith(ctx, payload, document, held)
		if reserved.Release(); need == 0 {
			return work, err
		}
		held = need
	}
}

// validateWith returns the memory that it needs in place of a verdict, if it cannot get that without waiting.
func (s *jsonSchema) validateWith(ctx context.Context, payload []byte, document, held int) (work, need int, err error) {
	d, err := parseDocument(payload, MaxDepth)
	if err != nil {
		return 0, 0, fieldErrorf("%v", err)
	}
	value, budget := d.generic(), min(jsonFreeSteps+jsonStepsPerByte*len(payload), maxJSONSteps)
	m := jsonMeter{anchored: s.anchored, steps: budget}
	failure := m.apply(s.root, value, 0)
	steps := budget - max(m.steps, 0)
	if work = jsonStepWork * steps; failure != nil {
		return work, 0, failure
	}
	check := validateJSON
	if need = document + explainedCost*max(steps-jsonFreeSteps, 0); need > memory.MaxDecoded() {
		check, need = validateJSONTersely, document+unexplainedCost*steps
	}
	if need > held {
		more, ok := memory.Documents.TryReserveFor(ctx, need-held)
		defer more.Release()
		if !ok || need > memory.MaxDecoded() {
			return work, need, nil
		}
	}
	return work, 0, check(s.root, value)
}

// emptySchema has the unexported state that the library expects of every schema.
var emptySchema = sync.OnceValue(func() *jsonschema.Schema {
	c := jsonschema.NewCompiler()
	_ = c.AddResource(jsonRoot, map[string]any{}) // MustCompile reports a failure.
	return c.MustCompile(jsonRoot)
})

// validateJSONTersely validates below the keyword "not", where the library does not describe its errors.
func validateJSONTersely(s *jsonschema.Schema, value any) (err error) {
	defer recoverTo(&err)
	negated := *emptySchema()
	negated.Bool, negated.Not = nil, s
	if negated.Validate(value) == nil {
		return fieldErrorf("the value does not match the schema; naming the field needs a smaller value, or a higher sluice.memory.limit.bytes")
	}
	return nil
}
