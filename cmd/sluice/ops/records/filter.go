package records

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
)

// Filter evaluates the filter language of views on consumed records. It is not safe for concurrent use.
type Filter struct {
	*selector.Filter
	Seen, Matched int64
	// Schemas reads field() and key_field(). It must be set before the first Match.
	Schemas   selector.Schemas
	Undecided Undecided
	matchers  map[int32]*selector.Matcher
}

// Undecided counts the records that a filter could not decide, because their schema was not available.
type Undecided struct {
	Records int64
	First   error
}

// Match applies a matcher, and counts the record if that cannot decide it.
func (u *Undecided) Match(m *selector.Matcher, r *batch.Record) bool {
	matches, err := m.Decide(r)
	if err != nil {
		u.Add(Undecided{1, err})
	}
	return matches
}

// Add adds another count.
func (u *Undecided) Add(other Undecided) {
	u.Records, u.First = u.Records+other.Records, cmp.Or(u.First, other.First)
}

// Err returns nil if the filter has decided every record.
func (u Undecided) Err() error {
	if u.Records == 0 {
		return nil
	}
	return ops.Errorf(ops.Unavailable, "the filter could not read %d record(s), which may match: %w", u.Records, u.First)
}

// NewFilter compiles a filter.
func NewFilter(text string) (*Filter, error) {
	f, err := selector.Compile(text)
	if err != nil {
		return nil, ops.Errorf(ops.Invalid, "filter %q: %w", text, err)
	}
	return &Filter{Filter: f, matchers: make(map[int32]*selector.Matcher)}, nil
}

// Match reports whether a view with this filter would show the record.
func (f *Filter) Match(r *kgo.Record) bool {
	m := f.matchers[r.Partition]
	if m == nil {
		m = f.Matcher(r.Partition, f.Schemas)
		f.matchers[r.Partition] = m
	}
	rec := batch.Record{Offset: kafkaproto.Offset(r.Offset), Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, batch.RecordHeader{Key: h.Key, Value: h.Value})
	}
	f.Seen++
	if !f.Undecided.Match(m, &rec) {
		return false
	}
	f.Matched++
	return true
}

// Errors returns the number of records whose value was needed and is not valid JSON, or does not follow its schema.
func (f *Filter) Errors() (n int64) {
	for _, m := range f.matchers {
		n += m.Errors
	}
	return n
}
