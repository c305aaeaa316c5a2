package records

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/selector"
)

// Filter evaluates the filter language of views on consumed records. It is not safe for concurrent use.
type Filter struct {
	*selector.Filter
	Seen, Matched int64
	matchers      map[int32]*selector.Matcher
}

// NewFilter compiles a filter.
func NewFilter(text string) (*Filter, error) {
	f, err := selector.Compile(text)
	if err != nil {
		return nil, service.Errorf(service.Invalid, "filter %q: %w", text, err)
	}
	return &Filter{Filter: f, matchers: make(map[int32]*selector.Matcher)}, nil
}

// Match reports whether a view with this filter would show the record.
func (f *Filter) Match(r *kgo.Record) bool {
	m := f.matchers[r.Partition]
	if m == nil {
		m = f.Matcher(r.Partition)
		f.matchers[r.Partition] = m
	}
	rec := batch.Record{Offset: kafkaproto.Offset(r.Offset), Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, batch.RecordHeader{Key: h.Key, Value: h.Value})
	}
	f.Seen++
	if !m.Match(&rec) {
		return false
	}
	f.Matched++
	return true
}

// Errors returns the number of records whose value was needed and is not valid JSON.
func (f *Filter) Errors() (n int64) {
	for _, m := range f.matchers {
		n += m.Errors
	}
	return n
}
