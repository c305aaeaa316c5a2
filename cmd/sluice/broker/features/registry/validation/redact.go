package validation

import (
	"fmt"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/schema/field"
)

// redact hides the text of an error about a schema that the producer may not read. With TopicNameStrategy only the topic's
// own schemas are parsed.
func (b *Batch) redact(r *batch.Record, inKey bool, err error) error {
	frame, _, invalid := field.FrameOf(r, inKey)
	if b.MayRead == nil || invalid != nil || inKey && b.Rules.Key == config.TopicName || !inKey && b.Rules.Value == config.TopicName {
		return err
	}
	if ref := field.RefOf(&frame); b.definition(ref) != nil && !b.MayRead(b.definition(ref)) {
		return redactedError{ref, err}
	}
	return err
}

type redactedError struct {
	ref   field.Ref
	cause error
}

func (e redactedError) Error() string {
	return fmt.Sprintf("the topic does not accept this record with schema %v; the reason needs the Describe permission on a subject of that schema", e.ref)
}

func (e redactedError) Unwrap() error { return e.cause }
