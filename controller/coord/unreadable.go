package coord

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// KeyClassifier is a Machine whose topic can also hold records that are not its state: Kafka lets an admin client
// produce anything to an internal topic, and an imported topic holds records of unsupported features.
type KeyClassifier interface {
	// ForeignKey reports whether key is known not to name state of this coordinator. A key that a newer release
	// could have written is not foreign.
	ForeignKey(key []byte) bool
}

// VersionOf returns the int16 version that starts every coordinator key and value. Versions 0 to 255 are reserved
// for coordinators. For any other prefix, such as text, ok is false: no release writes it.
func VersionOf(b []byte) (version int16, ok bool) {
	if len(b) < 2 || b[0] != 0 {
		return 0, false
	}
	return int16(b[1]), true
}

// SkipUnreadable wraps an Options.Open so that shards load without the unreadable records that the operator has
// given up. Each item has the form TOPIC-PARTITION:OFFSET and covers the records up to and including that offset.
func SkipUnreadable(items []string, topic string, open func(int32) (Log, error)) func(int32) (Log, error) {
	return func(partition int32) (Log, error) {
		log, err := open(partition)
		through := int64(-1)
		for _, item := range items {
			text, named := strings.CutPrefix(item, fmt.Sprintf("%s-%d:", topic, partition))
			if offset, err := strconv.ParseInt(text, 10, 64); named && err == nil {
				through = max(through, offset)
			}
		}
		if err != nil || through < 0 {
			return log, err
		}
		return skippingLog{log, kafkaproto.Offset(through)}, nil
	}
}

const skippedBySetting = "skipping unreadable records listed in sluice.coordinator.skip.unreadable; their state is lost; see `sluice docs develop/transactions`"

type skippingLog struct {
	Log
	through kafkaproto.Offset
}

// unreadableRecord is a record that the machine rejected during replay.
type unreadableRecord struct {
	offset kafkaproto.Offset
	err    error
}

// apply replays one record. An unreadable record fails the load unless a later record replaces its key: compaction
// removes such a record, and the result of a load must not depend on whether the cleaner has run.
func (s *shard[In, Out]) apply(offset kafkaproto.Offset, r *Record) {
	err := s.machine.Apply(r)
	switch {
	case err == nil, r.Value == nil: // a tombstone of an unknown key leaves no state to read
		if r.Producer == nil { // a transactional record may still be aborted
			delete(s.load.unreadable, string(r.Key))
		}
	case s.foreign(r):
		s.skip("ignoring records that are not coordinator state; no action is needed", offset, err)
	case s.givenUp(offset):
		s.skip(skippedBySetting, offset, err)
	default:
		if s.load.unreadable == nil {
			s.load.unreadable = make(map[string]unreadableRecord)
		}
		s.load.unreadable[string(r.Key)] = unreadableRecord{offset, err}
	}
}

func (s *shard[In, Out]) foreign(r *Record) bool {
	c, ok := s.machine.(KeyClassifier)
	_, versioned := VersionOf(r.Value)
	return ok && (!versioned || c.ForeignKey(r.Key))
}

func (s *shard[In, Out]) givenUp(offset kafkaproto.Offset) bool {
	l, ok := s.log.(skippingLog)
	return ok && offset <= l.through
}

// skip counts a record that replay leaves out, and logs the first one of each load.
func (s *shard[In, Out]) skip(message string, offset kafkaproto.Offset, err error) {
	s.load.skipped++
	s.r.Counters.Skipped.Add(1)
	if s.load.skipped == 1 && s.loud() {
		s.r.log.Warn(message, "partition", s.n, "offset", int64(offset), "error", err)
	}
}

// unreadableError describes the unreadable records that remain at the end of a replay. It is nil if there are none.
func (s *shard[In, Out]) unreadableError() error {
	if len(s.load.unreadable) == 0 {
		return nil
	}
	first, last := unreadableRecord{offset: math.MaxInt64}, kafkaproto.Offset(0)
	for _, r := range s.load.unreadable {
		if r.offset < first.offset {
			first = r
		}
		last = max(last, r.offset)
	}
	name := s.partitionName()
	return fmt.Errorf("%s has %d unreadable record(s), the first at offset %d (%w); run the release that wrote them, "+
		"or give up their state with sluice.coordinator.skip.unreadable=%s:%d",
		name, len(s.load.unreadable), first.offset, first.err, name, last)
}

// unreadableBatch reports a batch that cannot be decoded into records.
func (s *shard[In, Out]) unreadableBatch(b batch.Batch, cause error) error {
	err := fmt.Errorf("%s has an unreadable batch at offset %d: %w", s.partitionName(), b.BaseOffset(), cause)
	s.r.unreadable.set(s.n, err)
	return err
}

func (s *shard[In, Out]) partitionName() string {
	log := s.log
	if l, ok := log.(skippingLog); ok {
		log = l.Log
	}
	if p, ok := log.(partitionLog); ok {
		return p.TP().String()
	}
	return fmt.Sprintf("%s-%d", s.r.o.Name, s.n)
}

// loadErrors holds, by partition, why the last replay failed. It is safe for concurrent use.
type loadErrors struct {
	mu   sync.Mutex
	errs map[int32]error
}

// set records the result of a replay; nil clears it.
func (l *loadErrors) set(partition int32, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		delete(l.errs, partition)
		return
	}
	if l.errs == nil {
		l.errs = make(map[int32]error)
	}
	l.errs[partition] = err
}

// Unreadable reports the shards that cannot load because of an unreadable record, or nil. It does not block.
func (r *Runtime[In, Out]) Unreadable() error {
	r.unreadable.mu.Lock()
	defer r.unreadable.mu.Unlock()
	partitions := slices.Sorted(maps.Keys(r.unreadable.errs))
	if len(partitions) == 0 {
		return nil
	}
	err := r.unreadable.errs[partitions[0]]
	if len(partitions) > 1 {
		return fmt.Errorf("%w (partitions %v are also affected, see the log)", err, partitions[1:])
	}
	return err
}
