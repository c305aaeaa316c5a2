package store

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/cleaner"
	"github.com/sluicelog/sluice/log/internal/indexer"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/internal/tail"
	"github.com/sluicelog/sluice/log/iolock"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/vfs"
)

// Options are a data directory's surroundings.
type Options struct {
	FS     vfs.FS      // nil: the machine's
	Dir    string      // one directory
	Clock  clock.Clock // nil: the machine's
	Logger *slog.Logger
	// BootID names this run of the machine: while it is the same, the page cache has survived.
	BootID string
	// MaxOpenFiles bounds the handles of rolled segments, sealed or not (see sealBacklog); 0 means 4096.
	MaxOpenFiles int
	// MaxLogs is how many logs there may be before no more are made, as each holds a file open; 0: no bound.
	MaxLogs int
	// Reserve is the free space, in bytes, that is left to the journal and to internal logs.
	Reserve int64
	// PageCache is how many of the bytes written last stay in the memory of the operating system;
	// 0: the kernel decides.
	PageCache int64
	// RetentionInterval is log.retention.check.interval.ms; 0 means 5 minutes.
	RetentionInterval time.Duration
	// Gate decides every deletion of records. nil takes the settings as confirmed.
	Gate *gate.Gate
	// HoldsPending, if set, reports that the owners of expiry holds have not started. It then acts as a hold on every log.
	HoldsPending func() bool
	// DiskReads, if set, returns the bytes that the process has read from devices, past the page cache.
	DiskReads func() int64
	Cleaner   CleanerOptions
	Scrub     ScrubOptions
	Keys      KeyOptions
	// Schemas, if set, returns the schemas with which filters, lookups and indexes read the fields of a topic.
	Schemas func(topic string) selector.Schemas
	// Random is the source of directory names; nil means crypto/rand.
	Random io.Reader
	// Manual: nothing becomes durable, is sealed or removed by itself, only by Step and by calls that
	// wait for it. It is for simulations.
	Manual bool
	// Journal has the sizes of the journal's files; 0: its own. A simulation takes small ones.
	Journal journal.Options
	// CheckpointBytes is how much of all active segments a start after a crash should have to read. 0 means 128 MiB.
	CheckpointBytes int64
	// WALBytes limits the disk space of the write-ahead log. 0 sizes it by its load, and a negative value disables it.
	WALBytes int64
	// WALCompression is "always" or "never". Otherwise the write-ahead log is compressed while the disk lacks bandwidth.
	WALCompression string
	// WALDir is the absolute path of a directory for the write-ahead log; empty: Dir. It may change after a clean Close.
	WALDir string
	// KeepWALDir is for tools that do not know WALDir. The log is replayed wherever it is, and does not move.
	KeepWALDir bool
	// KeepOutage makes later opens report an Outage too, until ClearOutage is called.
	KeepOutage bool
	// KeepJournalLoss makes later opens report JournalLost too, until ClearJournalLoss is called. It needs feature level 6.
	KeepJournalLoss bool
	// OnFailed is told once that the whole directory has stopped (a sync failed, ruling 6).
	OnFailed func(error)
	// OnRemote receives a log's committed pointer: from OpenLog, after each change and after a snapshot, which removes the
	// remote sources. It receives the zero pointer when tiering ends or the log is closed. The calls for one log are
	// serial, and each returns before a segment is deleted because of its pointer. It must not block.
	OnRemote func(l *Log, p bucket.Pointer)
	// Uploaded records leave the disk and snapshots only while MayEvict holds, and below ConfirmedEnd. Neither may block.
	MayEvict     func() bool                    // the bucket can be relied on now; nil: never
	ConfirmedEnd func(l *Log) kafkaproto.Offset // of a committed manifest that was found there, or 0; nil: no bound

	knobs knobs
}

// ScrubOptions say how sealed segments are read through for damage at rest.
type ScrubOptions struct {
	// Interval is the rest between two passes, and before the first. It counts across restarts; 0: no scrubbing.
	Interval time.Duration
	// BytesPerSec bounds the reads; 0 means no bound.
	BytesPerSec int64
}

// ErrClosed is the answer of a store, or a log, that was closed or deleted.
var ErrClosed = errors.New("log is closed")

// Store is an open data directory.
type Store struct {
	o       Options
	fs      vfs.FS
	clock   clock.Clock
	steady  clock.Ages // since Open; see age.go
	log     *slog.Logger
	lock    io.Closer
	journal *journal.Journal
	files   *segment.FileCache
	fds     *descriptorWait
	tails   *tail.Pool

	jobs      *jobs.Tracker
	priority  *pace.Priority
	wal       *writeAhead
	home      *walHome
	committer *committer
	janitor   *janitor
	cleaner   *cleaner.Cleaner
	keyer     *indexer.Indexer
	scrubber  *scrubber
	pages     *pages
	stalls    *stalls
	space     space
	ballast   ballast
	overdraft overdraft
	format    atomic.Int32 // the durable feature level of the directory
	aside     aside
	outage    bool
	unclean   bool // the last run did not close the store
	failed    atomic.Pointer[error]

	lostJournal bool
	termFloor   uint64      // of a log whose terms are unknown; 0 unless the journal was lost
	unhandled   atomic.Bool // the outage awaits ClearOutage

	mu struct {
		iolock.Mutex
		closed bool
		logs   map[kafkaproto.PartitionID]*Log
		names  map[kafkaproto.TopicPartition]*Log
		sorted []*Log // of Logs; nil: to be made anew
		// leaving are the logs whose deletion is being retried.
		leaving []*Log
		// absent are the groups of the journal that have no directory: why they cannot be used, or nil
		// when nothing was in them.
		absent map[kafkaproto.PartitionID]error
	}
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Manual {
		o.knobs.manual = true
	}
	if o.Clock == nil {
		o.Clock = clock.System
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MaxOpenFiles <= 0 {
		o.MaxOpenFiles = 4096
	}
	if o.RetentionInterval <= 0 {
		o.RetentionInterval = 5 * time.Minute
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	return o
}

// Open locks the directory, recovers every log in it and starts the committer, the janitor
// (retention, sealing, deletion) and the cleaner.
func Open(o Options) (*Store, error) {
	o = o.withDefaults()
	tails, fds := tail.NewPool(memory.WriteBufferBytes()), newDescriptorWait(&o)
	fds.FS = tails.FS(fds.FS)
	s := &Store{o: o, fs: fds, fds: fds, tails: tails, clock: o.Clock, steady: clock.NewAges(o.Clock), log: o.Logger,
		files: segment.NewFileCache(o.MaxOpenFiles - o.MaxOpenFiles/backlogShare), priority: newPriority(&o), jobs: jobs.NewTracker(o.Clock)}
	s.mu.logs = make(map[kafkaproto.PartitionID]*Log)
	s.mu.names = make(map[kafkaproto.TopicPartition]*Log)
	s.mu.absent = make(map[kafkaproto.PartitionID]error)
	s.committer, s.janitor, s.keyer = newCommitter(s), newJanitor(s), newKeyer(s)
	s.scrubber, s.pages, s.cleaner = newScrubber(s), newPages(s), newCleaner(s)
	s.stalls = newStalls(s)
	if err := s.open(); err != nil {
		return nil, fmt.Errorf("open data directory %s: %w", o.Dir, errors.Join(err, s.closeFiles()))
	}
	fds.started = true
	s.pages.start()
	s.committer.start()
	s.stalls.start()
	s.home.start()
	s.space.refresh(s, s.clock.Now()) // a disk that is full already takes no first records
	s.janitor.start()
	if !o.Manual {
		s.cleaner.Start()
	}
	s.scrubber.start()
	if !o.knobs.manual && !o.knobs.keysByHand {
		s.keyer.Start()
	}
	return s, nil
}

func (s *Store) open() error {
	if err := checkOneDir(s.o.Dir); err != nil {
		return err
	}
	if err := s.fs.MkdirAll(s.o.Dir, 0o755); err != nil {
		return err
	}
	var err error
	if s.lock, err = s.fs.Lock(path.Join(s.o.Dir, lockFile)); err != nil {
		return err
	}
	if s.home, err = openWALHome(s); err != nil {
		return err
	}
	s.wal = newWriteAhead(s)
	if err := s.recover(); err != nil {
		return err
	}
	return s.home.attach()
}

// Outage tells whether the machine may have stopped since the directory was written to last: what was not synced
// then may be gone.
func (s *Store) Outage() bool { return s.outage }

// ClearOutage durably records that the effects of an outage have been dealt with (Options.KeepOutage).
func (s *Store) ClearOutage() error {
	if !s.unhandled.Swap(false) {
		return nil
	}
	return s.journalCommit([]journal.Record{s.openedRecord()})
}

// openedRecord names no boot while an outage is unhandled, so that the next open cannot rule one out.
func (s *Store) openedRecord() journal.Record {
	if s.unhandled.Load() {
		return journal.Record{Body: journal.Opened{}}
	}
	return journal.Record{Body: journal.Opened{BootID: s.o.BootID}}
}

// Logs lists the open logs, by name. The list is not to be changed: it is kept, as several look at it every few seconds.
func (s *Store) Logs() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logsLocked()
}

func (s *Store) logsLocked() []*Log {
	if s.mu.sorted == nil {
		s.mu.sorted = slices.SortedFunc(maps.Values(s.mu.logs), func(a, b *Log) int { return compareTP(a.tp, b.tp) })
	}
	return s.mu.sorted
}

func compareTP(a, b kafkaproto.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// OpenLog gives the log of a partition, recovered or made new. A log that recovery found damaged
// is given too: Offline says why it cannot be used. A new log is durable, and takes appends, after
// StartSolo.
func (s *Store) OpenLog(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition, c Config) (*Log, error) {
	l, err := s.openLog(id, tp, c)
	if err == nil {
		l.announceRemote(false)
	}
	return l, err
}

func (s *Store) openLog(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition, c Config) (*Log, error) {
	if err := s.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil, ErrClosed
	}
	if l := s.mu.logs[id]; l != nil {
		l.SetConfig(c)
		return l, nil
	}
	if other := s.mu.names[tp]; other != nil {
		return nil, fmt.Errorf("open log %s with topic id %s: its directory belongs to topic id %s",
			tp, id.Topic, other.id.Topic)
	}
	if err := s.checkLeavingLocked(id, tp); err != nil {
		return nil, err
	}
	if s.atMaxLogsLocked() {
		return nil, fmt.Errorf("create log %s: this broker has %d partitions, and the open file limit allows no "+
			"more (ulimit -n)", tp, len(s.mu.logs))
	}
	create := s.createLog
	if _, ok := s.mu.absent[id]; ok {
		create = s.openAbsentLocked
	}
	l, err := create(id, tp, c)
	if err != nil {
		return nil, fmt.Errorf("create log %s: %w", tp, err)
	}
	s.mu.logs[id], s.mu.names[tp], s.mu.sorted = l, l, nil
	s.keyer.Look(l.keys)
	return l, nil
}

// createLog makes the directory of a new log. Nothing of it is synced: StartSolo does that for
// many logs at once.
func (s *Store) createLog(id kafkaproto.PartitionID, tp kafkaproto.TopicPartition, c Config) (*Log,
	error) {
	l := newLog(s, id, tp)
	l.SetConfig(c)
	if _, err := s.fs.Stat(l.dir); err == nil {
		return nil, s.occupiedLocked(l)
	}
	if err := errors.Join(l.releaseWALLocked(), s.wal.kept.makeWayForNewLog(l)); err != nil { // of an earlier replica; nothing else can reach l yet
		return nil, err
	}
	if err := s.fs.MkdirAll(l.dir, 0o755); err != nil {
		return nil, err
	}
	err := segment.WriteMetadata(unsynced{s.fs}, l.dir, id.Topic)
	if err == nil {
		err = l.createFirst(0, 1)
	}
	if err != nil {
		return nil, errors.Join(err, s.removeEmptyDir(l.dir))
	}
	return l, nil
}

// occupiedLocked explains why the directory of a new log exists. A user may remove a directory that is called foreign.
func (s *Store) occupiedLocked(l *Log) error {
	if topic, err := segment.ReadMetadata(s.fs, l.dir); err == nil {
		owner := s.mu.logs[kafkaproto.PartitionID{Topic: topic, Partition: l.tp.Partition}]
		if owner != nil && strings.EqualFold(owner.tp.Topic, l.tp.Topic) {
			return fmt.Errorf("directory %s holds the records of topic %s, because the file system ignores case; do not "+
				`remove it; run "sluice topic delete %s" and choose another name`, l.dir, owner.tp.Topic, l.tp.Topic)
		}
	}
	return fmt.Errorf("directory %s already exists and is not a Sluice log", l.dir)
}

// AtMaxLogs reports whether Options.MaxLogs prevents new logs.
func (s *Store) AtMaxLogs() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.atMaxLogsLocked()
}

func (s *Store) atMaxLogsLocked() bool { return s.o.MaxLogs > 0 && len(s.mu.logs) >= s.o.MaxLogs }

// StartSolo begins a leadership over each log with one voter: a no-op with the next term for each
// log that was written to since its last no-op, in one commit of the journal (ruling 7). A log that
// is offline is passed over.
func (s *Store) StartSolo(logs ...*Log) error {
	if err := s.Err(); err != nil {
		return err
	}
	logs = distinct(logs)
	if err := s.syncNewDirs(logs); err != nil {
		return err
	}
	var recs []journal.Record
	var begun []*Log
	for _, l := range logs {
		l.mu.Lock()
		if r := l.startSoloLocked(); r != nil {
			recs = append(recs, r...)
			begun = append(begun, l)
		}
	}
	// R1: the no-ops are durable before a batch behind them is written, so the logs stay locked.
	err := s.journalCommit(recs)
	for _, l := range begun {
		l.soloStartedLocked(err)
	}
	for _, l := range logs {
		l.mu.Unlock()
	}
	if err != nil {
		return fmt.Errorf("begin terms of %d logs: %w", len(begun), err)
	}
	return nil
}

// distinct drops repeated logs, and orders them by name: their locks are taken in that order.
func distinct(logs []*Log) []*Log {
	logs = slices.Clone(logs)
	slices.SortFunc(logs, func(a, b *Log) int { return compareTP(a.tp, b.tp) })
	return slices.Compact(logs)
}

// syncNewDirs makes the directories of new logs durable.
func (s *Store) syncNewDirs(logs []*Log) error {
	var fresh []*Log
	for _, l := range logs {
		l.mu.Lock()
		if l.mu.fresh {
			fresh = append(fresh, l)
		}
		l.mu.Unlock()
	}
	if len(fresh) == 0 {
		return nil
	}
	if err := s.syncNew(fresh); err != nil {
		return s.fail(fmt.Errorf("sync new logs: %w", err))
	}
	for _, l := range fresh {
		l.mu.Lock()
		l.mu.fresh = false
		l.mu.Unlock()
	}
	return nil
}

// journalCommit appends records and makes them durable. A failed append that is undone changes nothing; any other
// failure stops the directory.
func (s *Store) journalCommit(recs []journal.Record) error {
	if len(recs) == 0 {
		return nil
	}
	if _, err := s.journal.Append(recs...); err != nil {
		return err
	}
	if err := s.journal.Sync(); err != nil {
		return s.fail(fmt.Errorf("sync journal: %w", err))
	}
	return nil
}

// Err is why the whole directory has stopped, or nil.
func (s *Store) Err() error {
	if p := s.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// fail stops the whole directory (rulings 5, 6): after a failed sync nothing is known of what is on
// disk, and nobody may try again. It gives err back. The caller may hold the lock of one log, so
// observers are told by another goroutine: the janitor's.
func (s *Store) fail(err error) error {
	err = fmt.Errorf("data directory %s is offline: %w", s.o.Dir, withoutCorruption(err))
	if !s.failed.CompareAndSwap(nil, &err) {
		return s.Err()
	}
	s.log.Error("data directory is offline; check the disk and restart the broker", "error",
		err)
	s.janitor.post(func() {
		for _, l := range s.Logs() {
			l.goOffline(err)
		}
		if s.o.OnFailed != nil {
			s.o.OnFailed(err)
		}
	})
	return err
}
