package store

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/indexer"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
)

// KeyOptions bound what key indexes cost.
type KeyOptions struct {
	// BytesPerSec is how fast segments are read whose index is missing; 0 means 50 MiB, negative: no bound.
	BytesPerSec int64
	// Memory is what the indexes of active segments may take together; above it the oldest is ended early
	// (ruling 28). 0 means 128 MiB. An eighth of it may be used beside, for keys on their way into an index.
	Memory int64

	part int64 // the memory of the table that a file is made with; a larger index has several parts
}

func newKeyer(s *Store) *indexer.Indexer {
	o := s.o.Keys
	env := indexer.Env{Clock: s.clock, Logger: s.log, Err: s.Err, Schemas: s.o.Schemas, Priority: s.priority, Admit: s.admitKeyIndex}
	env.Jobs = s.jobs
	return indexer.New(env, indexer.Options{BytesPerSec: o.BytesPerSec, Memory: o.Memory, Part: o.part})
}

// KeyIndexes tells how much memory the indexes of active segments take, in bytes, and how many sealed segments
// still lack the index that is asked for.
func (s *Store) KeyIndexes() (memory, missing int64) { return s.keyer.Usage() }

// segmentReader has the methods that the cleaner and the indexer share and that Log does not export.
type segmentReader struct{ *Log }

func (l segmentReader) SegmentList() []*segment.Segment { return l.list.Local() }
func (l segmentReader) ReadFailed(err error) error      { return l.readFailed(err) }

// indexerLog implements indexer.Source.
type indexerLog struct{ segmentReader }

func (l indexerLog) Fields() []keyindex.Field { return l.config.Load().Keys }

func (l indexerLog) Roll() error { return l.rollFor(savesTime) }

func (l indexerLog) Active() (*segment.Segment, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.active, l.mu.createdMs
}

func (l indexerLog) Position(seg *segment.Segment, off kafkaproto.Offset) (int64, error) {
	return segments.Position(seg, off)
}
