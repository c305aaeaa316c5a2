package api

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/log/store"
)

const (
	// maxSentRanges bounds the memory of a connection's sentRanges.
	maxSentRanges = 1024
	// sentRangesEvery is the interval of verifyStalled.
	sentRangesEvery = 5 * time.Second
	// maxStalledRuns leaves a range to the scrub if others keep the broker busy, so that closed connections cannot pile up.
	maxStalledRuns = 12
)

// sentRanges holds, for each partition, the range that a connection was sent unread and has not fetched beyond. A client
// cannot report a bad CRC: it fetches the batch again, stops fetching the partition, or exits. The broker therefore verifies
// each range that the client does not continue. Corruption takes the log offline.
type sentRanges struct {
	mu     sync.Mutex
	byPart map[fetchKey]sentRange
	armed  bool // verifyStalled will run
}

type sentRange struct {
	records store.Range // holds no file, and serves only for Recheck
	runs    int         // of verifyStalled that have seen it
}

// confirm forgets the ranges at whose end a request continues.
func (s *sentRanges) confirm(parts []*fetchPart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := 0; i < len(parts) && len(s.byPart) > 0; i++ {
		if sent, ok := s.byPart[parts[i].fetchKey]; ok && sent.records.Next == parts[i].offset {
			delete(s.byPart, parts[i].fetchKey)
		}
	}
}

// verifyRefetch verifies the partition's previous range unless this result follows it, and remembers one that is sent unread.
func (op *fetchOp) verifyRefetch(r *fetchResult, unread bool) error {
	s, key := &op.r.Info().sent, r.part.fetchKey
	s.mu.Lock()
	last, known := s.byPart[key]
	s.mu.Unlock()
	// In a compacted log, a client continues at an offset in the gap before Next.
	if next := last.records.Next; known && (r.part.offset > next || r.records.First < next) {
		if ran, err := op.b.recheck(&last.records); !ran || err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byPart, key)
	if unread && r.records.Local() && len(s.byPart) < maxSentRanges {
		if s.byPart == nil {
			s.byPart = make(map[fetchKey]sentRange)
		}
		s.byPart[key] = sentRange{records: r.records.Slice(0, r.records.Len)}
		s.armLocked(op.b)
	}
	return nil
}

// recheck verifies one range at a time, which bounds the memory. The caller tries again later if it has not run.
func (b *Broker) recheck(records *store.Range) (ran bool, err error) {
	if b.verifying.Swap(true) {
		return false, nil
	}
	defer b.verifying.Store(false)
	return true, records.Recheck()
}

func (s *sentRanges) armLocked(b *Broker) {
	if !s.armed && len(s.byPart) > 0 {
		s.armed = true
		b.Clock.AfterFunc(sentRangesEvery, func() { b.spawn(func() { s.verifyStalled(b) }) })
	}
}

// verifyStalled verifies the ranges that its last run has seen too. It also runs after the connection has closed.
func (s *sentRanges) verifyStalled(b *Broker) {
	due := make(map[fetchKey]sentRange)
	s.mu.Lock()
	for key, sent := range s.byPart {
		if sent.runs > 0 {
			due[key] = sent
		}
		s.byPart[key] = sentRange{sent.records, sent.runs + 1}
	}
	s.mu.Unlock()
	for key, sent := range due {
		if ran, _ := b.recheck(&sent.records); !ran && sent.runs < maxStalledRuns { // the log reports the error
			delete(due, key)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range due {
		if s.byPart[key].runs > 0 {
			delete(s.byPart, key)
		}
	}
	s.armed = false
	s.armLocked(b)
}
