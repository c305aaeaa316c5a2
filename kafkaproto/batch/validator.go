package batch

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Validator checks the contents of produced records.
type Validator interface {
	// Validate returns the reason to reject a record, or nil. It must not keep the record or decode another batch.
	// memory.ErrFull ends the validation without a verdict.
	Validate(*Record) error
	// Shortcut is called first, with the first record. It may describe records that need no call of Validate.
	Shortcut(first *Record) (Shortcut, bool)
}

// Shortcut describes valid records: they have no headers, and their key and value are null or begin with a prefix. A
// nil prefix allows any bytes. Checking it in the one pass over a batch costs far less than decoding each record.
type Shortcut struct {
	Key, Value *Prefix
	// Rest, if set, must also accept the bytes after each prefix.
	Rest RestChecker
}

// RestChecker checks a key or value without its prefix. If it rejects one, Validate gets all records of the batch.
type RestChecker interface {
	AcceptsRest(rest []byte, inKey bool) bool
}

// accepts reports whether the size bytes at a position are null, or begin with the prefix and have a valid rest.
func (s *Shortcut) accepts(want *Prefix, p []byte, at int, size int32, inKey bool) bool {
	return size < 0 || int(size) >= len(want) && Prefix(p[at:]) == *want &&
		(s.Rest == nil || s.Rest.AcceptsRest(p[at+len(want):at+int(size)], inKey))
}

// Prefix is the start of a key or value.
type Prefix [5]byte

// shortcut returns nil if every record must be validated, or none.
func (c *Check) shortcut(b Batch, payload []byte) *Shortcut {
	if c.Validator == nil {
		return nil
	}
	d := decoders.Get().(*decoder)
	defer d.free()
	if d.reset(b, payload); d.next() == nil {
		if s, ok := c.Validator.Shortcut(&d.rec); ok {
			return &s
		}
	}
	return nil
}

const (
	// maxInvalidRecords ends the validation of a batch that is rejected anyway.
	maxInvalidRecords = 100
	// maxReason bounds the text of a record error, which may quote the record.
	maxReason = 500
)

// validate passes the records of a well-formed payload to the Validator.
func (c *Check) validate(b Batch, payload []byte) ([]RecordError, error) {
	d := decoders.Get().(*decoder)
	defer d.free()
	d.reset(b, payload)
	var failed []RecordError
	for i := int32(0); i < b.Count() && len(failed) < maxInvalidRecords; i++ {
		if err := d.next(); err != nil {
			return nil, c.malformed(b, payload)
		}
		if err := c.Validator.Validate(&d.rec); errors.Is(err, memory.ErrFull) {
			return nil, memory.ErrFull
		} else if err != nil {
			reason := err.Error()
			if len(reason) > maxReason {
				reason = reason[:maxReason] + "..."
			}
			failed = append(failed, RecordError{Index: i, Message: strings.ToValidUTF8(reason, "?")})
		}
	}
	if failed == nil {
		return nil, nil
	}
	var shown []string
	for _, f := range failed[:min(len(failed), shownRecordErrors)] {
		shown = append(shown, fmt.Sprintf("record %d: %s", f.Index, f.Message))
	}
	return failed, kafkaproto.Faultf(kerr.InvalidRecord, "the batch failed schema validation and was not written: %s",
		strings.Join(shown, "; "))
}
