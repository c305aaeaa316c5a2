package cleaner

import (
	"errors"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/internal/indexer"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// ErrSwapped marks an error after the commit point of a swap. The new files must stay, and the next
// Log.PrepareSwaps or start finishes the swap.
var ErrSwapped = errors.New("swap is not finished")

// Log is a partition as the cleaner sees it.
type Log interface {
	TP() kafkaproto.TopicPartition
	Dir() string
	Offline() error
	Policy() Policy
	State() *State

	StartOffset() kafkaproto.Offset
	EndOffset() kafkaproto.Offset
	// StableEnd is the last stable offset, or a lower bound that object storage sets.
	StableEnd() kafkaproto.Offset
	// SegmentList ends with the active segment.
	SegmentList() []*segment.Segment
	// WriteTimes dates the segments as retention does.
	WriteTimes() segments.WriteTimes
	// AbortedIn lists the aborted transactions of the segments that end at or after from and begin before to.
	AbortedIn(segs []*segment.Segment, from, to kafkaproto.Offset) ([]segment.AbortedTxn, error)
	// ReadFailed takes the log offline if the error is corruption.
	ReadFailed(error) error

	// RollIfAged closes the active segment if it has reached segment.ms or max.compaction.lag.ms.
	RollIfAged() error
	// Admit returns an error that satisfies vfs.IsNoSpace if the disk cannot spare n more bytes of an output
	// segment that has some bytes written.
	Admit(written int64, n int) error
	// PrepareSwaps makes durable the state that could not be rebuilt from compacted segments.
	PrepareSwaps() error
	// SyncOutput syncs the batches of a segment that is being written. A failure stops the directory.
	SyncOutput(out *segment.Segment) error
	// Swap durably replaces group with out. It returns pace.ErrStop if the log has changed meanwhile.
	Swap(group []*segment.Segment, out *segment.Segment) error
}

// Policy is the part of a log's configuration that concerns compaction.
type Policy struct {
	Compact                                             bool
	Pinned                                              bool // a snapshot is reading the segments
	Urgent                                              bool // an internal log on a disk with little free space
	MinCleanableRatio                                   float64
	MinCompactionLag, MaxCompactionLag, DeleteRetention time.Duration
	SegmentBytes, IndexBytes                            int
	Keys                                                []keyindex.Field
	Output                                              segment.Options // for new segments
}

// keepsMoreThan reports whether a pass that began under an earlier policy may remove records that must now stay.
func (p Policy) keepsMoreThan(earlier Policy) bool {
	return !p.Compact || p.MinCompactionLag > earlier.MinCompactionLag || p.DeleteRetention > earlier.DeleteRetention
}

// State is what the cleaner remembers about one log. Only its goroutine uses it, except for Replace.
type State struct {
	Failed   bool                       // a pass failed, so the log is skipped until Cleaner.retryAt
	PassEnd  kafkaproto.Offset          // the current pass reads the records below it
	verified int64                      // 1 + replaced, as of the last complete pass
	replaced atomic.Int64               // the number of calls of Replace
	resumeTo kafkaproto.Offset          // the checkpoint before the verifying pass moved it back
	unreadTo kafkaproto.Offset          // malformed batches below it were reported
	erases   bool                       // Policy.HasDeadline when horizons was filled
	keeps    time.Duration              // Policy.DeleteRetention at that time
	passedMs int64                      // when the last pass began
	horizons map[*segment.Segment]int64 // the earliest delete horizon of each clean segment
	nowMs    int64                      // when horizons was last used
	future   clock.Future[int64]        // by delete horizon
}

// Replace must be called before other segments take the place of the log's, and under the lock that Log.Swap takes.
func (s *State) Replace() { s.replaced.Add(1) }

func (s *State) generation() int64 { return 1 + s.replaced.Load() }

// trusted reports whether a pass has verified the checkpoint against the current segments.
func (s *State) trusted() bool { return s.verified == s.generation() }

// Env is the data directory that a cleaner works in.
type Env struct {
	FS       vfs.FS
	Dir      string
	Clock    clock.Clock
	Logger   *slog.Logger
	Indexer  *indexer.Indexer
	Logs     iter.Seq[Log]
	Priority *pace.Priority
	// Err returns the reason if the directory has stopped.
	Err func() error
	// NowMs and LateMs are the earliest and latest plausible time. They differ after the wall clock jumps.
	// NowMs is 0 while nothing may expire.
	NowMs, LateMs func() int64
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Options are the log.cleaner.* settings, as documented by store.CleanerOptions.
type Options struct {
	Enabled     bool
	Backoff     time.Duration
	BytesPerSec int64
	DedupeBytes int
}
