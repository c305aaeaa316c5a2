package indexer

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
)

// Source is a partition as the indexer sees it.
type Source interface {
	TP() kafkaproto.TopicPartition
	Offline() error
	// Fields is the index.keys setting.
	Fields() []keyindex.Field
	EndOffset() kafkaproto.Offset
	HighWatermark() kafkaproto.Offset
	SegmentList() []*segment.Segment
	// Active returns the active segment and when it was created.
	Active() (seg *segment.Segment, createdMs int64)
	// Position returns where the batch with an offset starts, or the size of the segment if it ends earlier.
	Position(*segment.Segment, kafkaproto.Offset) (int64, error)
	// ReadFailed takes the log offline if the error is corruption.
	ReadFailed(error) error
	// Roll returns an error that satisfies vfs.IsNoSpace if the disk cannot spare the files of a roll.
	Roll() error
}

// Env is the data directory that an indexer works in.
type Env struct {
	Clock    clock.Clock
	Logger   *slog.Logger
	Priority *pace.Priority
	// Err returns the reason if the directory has stopped.
	Err func() error
	// Admit, if set, returns an error that satisfies vfs.IsNoSpace if the disk cannot spare n more bytes.
	Admit func(n int64) error
	// Schemas, if set, returns the schemas for the records of a topic.
	Schemas func(topic string) selector.Schemas
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Options limit the cost of indexes, as documented by store.KeyOptions.
type Options struct {
	BytesPerSec, Memory, Part int64
}

// Log holds the indexes of one partition that are not on disk yet.
type Log struct {
	Source
	// HasFiles is set if index files may exist, even if no field is configured.
	HasFiles atomic.Bool

	indexer *Indexer
	noted   notedKeys

	mu      sync.Mutex        // held while batches are added, never while a file is written
	growing []*growingKeys    // one per segment, ascending
	since   kafkaproto.Offset // the log end when the indexer first saw the log
	known   bool              // since is set
}

// NewLog returns the state for one partition. Look starts its indexing.
func (k *Indexer) NewLog(source Source) *Log { return &Log{Source: source, indexer: k} }
