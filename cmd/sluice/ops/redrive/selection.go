package redrive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// ErrNoLetter marks a selected partition or offset that the dead-letter topic has not reached.
var ErrNoLetter = errors.New("no such dead letter")

// Selection restricts the pending dead letters. The zero value selects all.
type Selection struct {
	// Offsets selects partitions, and offsets in them. An empty set selects the whole partition.
	Offsets map[int32]finished.Ranges
	Match   func(*kgo.Record) bool
	// Ends is Result.Ends of a preview. It excludes the dead letters that have arrived since.
	Ends []int64
}

// offsets returns the offsets to examine in each partition.
func (s Selection) offsets(topic string, progress []Progress) ([]finished.Ranges, error) {
	for _, n := range slices.Sorted(maps.Keys(s.Offsets)) {
		if n < 0 || int(n) >= len(progress) {
			return nil, fmt.Errorf("%w: topic %s has no partition %d", ErrNoLetter, topic, n)
		}
		if ranges := s.Offsets[n]; len(ranges) > 0 && ranges[len(ranges)-1].To > progress[n].End {
			return nil, fmt.Errorf("%w: the end offset of %s/%d is %d", ErrNoLetter, topic, n, progress[n].End)
		}
	}
	all := make([]finished.Ranges, len(progress))
	for n, p := range progress {
		chosen, listed := s.Offsets[int32(n)]
		if s.Offsets != nil && !listed || s.Ends != nil && n >= len(s.Ends) {
			continue
		}
		if all[n] = p.Pending(); len(chosen) > 0 {
			all[n] = all[n].Within(chosen)
		}
		if s.Ends != nil {
			all[n] = all[n].Within(finished.Below(s.Ends[n]))
		}
	}
	return all, nil
}

func (s Selection) matches(letter *kgo.Record) bool { return s.Match == nil || s.Match(letter) }

// letters reads from the first offset of a set. It returns the dead letters of the set that precede next.
func (l *logs) letters(ctx context.Context, o Options, partition int32, set finished.Ranges) (found []*kgo.Record, next int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	w, err := l.fetch(ctx, o.Topic, partition, set[0].From)
	if err == nil && w.next <= set[0].From {
		err = kerr.OffsetNotAvailable
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read %s/%d@%d: %w", o.Topic, partition, set[0].From, err)
	}
	return slices.DeleteFunc(w.records, func(r *kgo.Record) bool { return !set.Has(r.Offset) }), w.next, nil
}

// Letter is a pending dead letter. Key and Value are null without a copy of the record.
type Letter struct {
	Partition  int32     `json:"partition"`
	Offset     int64     `json:"offset"`
	Time       time.Time `json:"time"`
	Origin     string    `json:"origin"` // topic/partition@offset
	Group      string    `json:"group"`
	Deliveries string    `json:"deliveries"`
	Reason     string    `json:"reason"`
	// WorkerError is what the worker has said of its last attempt, if anything.
	WorkerError string `json:"worker_error,omitempty"`
	// FromBroker is true if a broker of this cluster marked the dead letter. Otherwise its headers may be forged.
	FromBroker bool   `json:"from_broker"`
	Key        []byte `json:"-"`
	Value      []byte `json:"-"`
	// Headers may name the schemas of Key and Value.
	Headers []kgo.RecordHeader `json:"-"`
}

// LetterOf describes a record of a dead-letter topic. The last of repeated headers counts.
func LetterOf(r *kgo.Record) Letter {
	about := make(map[string]string)
	for _, h := range r.Headers {
		if name, ok := strings.CutPrefix(h.Key, headerPrefix); ok {
			about[name] = string(h.Value)
		}
	}
	return Letter{
		Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC(), Group: about["group"],
		Origin:     about["topic"] + "/" + about["partition"] + "@" + about["offset"],
		Deliveries: about["delivery.count"], Reason: about["message"], Key: r.Key, Value: r.Value, FromBroker: fromBroker(r),
		WorkerError: about["worker.error"], Headers: r.Headers,
	}
}

// List passes the selected pending dead letters to visit, by partition and offset, until it returns false. It skips
// those before a position. Key, Value and Headers hold on to a whole fetch response.
func List(ctx context.Context, cl retry.Client, o Options, partition int32, offset int64, visit func(Letter) bool) error {
	start, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	l := newLogs(cl.Client)
	progress, err := readProgress(start, cl, l, o, false)
	if err != nil {
		return err
	}
	sets, err := o.offsets(o.Topic, progress)
	if err != nil {
		return err
	}
	for n := partition; int(n) < len(sets); n, offset = n+1, 0 {
		for set := sets[n].Without(finished.Below(offset)); len(set) > 0; {
			found, next, err := l.letters(ctx, o, n, set)
			if err != nil {
				return err
			}
			for _, r := range found {
				if o.matches(r) && !visit(LetterOf(r)) {
					return nil
				}
			}
			set = set.Without(finished.Below(next))
		}
	}
	return nil
}
