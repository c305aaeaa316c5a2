package barrier

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
)

// maxWaiting bounds the offers that wait. A dropped offer is superseded by a later one.
const maxWaiting = 8

// Unknown is the End of a partition whose leader did not respond.
const Unknown kafkaproto.Offset = -1

// Progress describes the copy of one partition. All Copied must be read before any End.
type Progress struct {
	// Copied is the offset below which each record is copied or was deleted.
	Copied kafkaproto.Offset
	// End is the high watermark of the original.
	End kafkaproto.Offset
	// Skipped is the end of the last offsets that were deleted before they were copied, or 0 if none is known.
	Skipped kafkaproto.Offset
}

// Partitions has every partition that is to be copied.
type Partitions map[kafkaproto.TopicPartition]Progress

// Barrier holds back a set of positions or log starts. Its zero value has released nothing. Only one goroutine at a
// time may offer values, and nobody may change a map that was offered or released.
type Barrier[K, V comparable] struct {
	mu       sync.Mutex
	released map[K]V
	readAt   *time.Duration // when released was offered; nil after a Reset
	waiting  []*offer[K, V] // oldest first
}

type offer[K, V comparable] struct {
	values map[K]V
	at     time.Duration
	rounds int // that may still begin without a known skip
	// behind has the partitions that have not reached their End of this round.
	behind          Partitions
	waited, skipped bool // in this round
}

// Released returns the latest values that the copy may use.
func (b *Barrier[K, V]) Released() map[K]V {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.released
}

// ReadAt returns the time of the latest offer of the released values. It reports false if they come from Reset.
func (b *Barrier[K, V]) ReadAt() (time.Duration, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.readAt == nil {
		return 0, false
	}
	return *b.readAt, true
}

// Reset releases values that are known to be safe, and forgets all others.
func (b *Barrier[K, V]) Reset(values map[K]V) { b.release(values, nil) }

func (b *Barrier[K, V]) release(values map[K]V, readAt *time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released, b.readAt, b.waiting = values, readAt, nil
}

// Rewind lowers the released and the waiting values to the current ones, where those have moved back. The records in between
// are processed again, and get new successors.
func (b *Barrier[K, V]) Rewind(current map[K]V, offset func(V) kafkaproto.Offset) {
	lowered := func(values map[K]V) map[K]V {
		values = maps.Clone(values)
		for key, old := range values {
			if now, exists := current[key]; exists && offset(now) < offset(old) {
				values[key] = now
			}
		}
		return values
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released = lowered(b.released)
	for _, o := range b.waiting {
		o.values = lowered(o.values)
	}
}

// Offer adds the current values at a monotonic time, and releases the latest ones that the copy has caught up with. They wait
// for the given number of rounds, and then until one has no skip. It calls read unless they are released already, and returns its error.
func (b *Barrier[K, V]) Offer(values map[K]V, at time.Duration, rounds int, read func() (Partitions, error)) error {
	if len(values) == 0 || maps.Equal(values, b.Released()) {
		b.release(values, &at)
		return nil
	}
	now, err := read()
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, &offer[K, V]{values: values, at: at, rounds: rounds - 1, behind: maps.Clone(now)})
	for i, o := range slices.Backward(b.waiting) {
		if o.advance(now) {
			b.released, b.readAt, b.waiting = o.values, new(o.at), slices.Clone(b.waiting[i+1:])
			break
		}
	}
	b.waiting = b.waiting[:min(len(b.waiting), maxWaiting)]
	return nil
}

// advance reports whether the offer's last round is complete.
func (o *offer[K, V]) advance(now Partitions) bool {
	for tp, then := range o.behind {
		p, exists := now[tp]
		if p.End != Unknown && (then.End == Unknown || p.End < then.End) { // a recovery can shorten a log
			then.End = p.End
		}
		o.skipped = o.skipped || p.Skipped > then.Copied
		if o.behind[tp] = then; !exists || then.End != Unknown && p.Copied >= then.End {
			delete(o.behind, tp)
		}
	}
	if o.waited = o.waited || len(o.behind) > 0; len(o.behind) == 0 && o.waited && (o.rounds > 0 || o.skipped) {
		o.rounds, o.behind, o.waited, o.skipped = o.rounds-1, maps.Clone(now), false, false
		return o.advance(now)
	}
	return len(o.behind) == 0
}

// Problems reports values that have waited for longer than limit, with the partitions that they wait for.
func (b *Barrier[K, V]) Problems(now, limit time.Duration, subject, remedy string) []health.Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 || now-b.waiting[0].at < limit {
		return nil
	}
	p := health.Problem{Kind: "copy_behind", Remedy: remedy,
		Text: fmt.Sprintf("%s has kept finished jobs and old positions for over %v, because these partitions are behind", subject, limit)}
	for tp := range b.waiting[0].behind {
		p.Topics = append(p.Topics, fmt.Sprintf("%s/%d", tp.Topic, tp.Partition))
	}
	return health.Merge([]health.Problem{p})
}
