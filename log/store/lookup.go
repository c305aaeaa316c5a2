package store

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// FindRecords looks for records below the high watermark hw, newest first.
func (l *Log) FindRecords(hw kafkaproto.Offset, q lookup.Question) (ask.Found, error) {
	q.Schemas = l.Schemas()
	return l.lookup(func(r lookup.Log) (ask.Found, error) { return lookup.Find(r, q) }, hw)
}

// Schemas returns the schemas with which the fields of the log's records are read, or nil if there are none.
func (l *Log) Schemas() selector.Schemas {
	if l.store.o.Schemas == nil {
		return nil
	}
	return l.store.o.Schemas(l.TP().Topic)
}

// Candidates returns the batches from an offset on that may hold one of the values in a field; see lookup.Candidates.
func (l *Log) Candidates(f keyindex.Field, values [][]byte, from kafkaproto.Offset, most int) (
	batches []ask.Range, to kafkaproto.Offset, known bool, pending *segment.PendingError,
) {
	hw := l.HighWatermark()
	return lookup.Candidates(l.reader().Records(hw, l.LastStable(hw)), f, values, from, most)
}

func (l *Log) lookup(find func(lookup.Log) (ask.Found, error), hw kafkaproto.Offset) (ask.Found, error) {
	if err := l.unreadable(); err != nil {
		return ask.Found{}, err
	}
	f, err := retryRead(l, func() (ask.Found, error) { return find(l.reader().Records(hw, l.LastStable(hw))) })
	if errors.Is(err, lookup.ErrMoved) && l.unreadable() != nil {
		return f, l.unreadable()
	}
	return f, err
}
