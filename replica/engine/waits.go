package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
)

// commitWait is who waits for what was appended:
//
//	waits ── high watermark ──► few ── enough replicas have it ──► nil
//	  │                          │ the lead is lost
//	  │ cut off                  ▼
//	  └────► NOT_LEADER          NOT_ENOUGH_REPLICAS_AFTER_APPEND ◄── too few in sync, from both
//
// few is for acks=all with min.insync.replicas above a majority; nobody else goes there.
type commitWait struct {
	end      kafkaproto.Offset
	index    uint64 // as in mark
	majority bool   // as in mark
	fn       func(error)

	observer syncObserver // nil once notified
}

// WhenAppended calls fn once what was appended is committed (E3), at once when it is; with an error once it
// is known that it was cut off, or will not be committed here. What was appended with AppendOptions.All is
// to be on as many replicas as min.insync.replicas asks for besides.
func (p *Partition) WhenAppended(a AppendResult, fn func(error)) {
	p.wait(commitWait{end: a.End, index: a.at.index, majority: a.at.majority, fn: fn, observer: a.observer}, a.at.cuts)
}

// WhenCommitted calls fn once the log up to end, as it is now, is committed (E3).
func (p *Partition) WhenCommitted(end kafkaproto.Offset, fn func(error)) {
	p.WhenPassed(end, p.cuts.Load(), fn)
}

// Cuts is how often a tail of the log was cut off since it was opened.
func (p *Partition) Cuts() uint64 { return p.cuts.Load() }

// WhenPassed is WhenCommitted for who saw the log up to end when it had been cut off cuts times (Cuts):
// that the high watermark has passed an offset says nothing of records that another leader has replaced.
func (p *Partition) WhenPassed(end kafkaproto.Offset, cuts uint64, fn func(error)) {
	p.wait(commitWait{end: end, fn: fn}, cuts)
}

func (p *Partition) wait(w commitWait, cuts uint64) {
	// The high watermark is asked first: it passes what replaces a tail only after the cut is counted.
	if p.HighWatermark() >= w.end && p.cuts.Load() == cuts && p.spread.Load() >= w.index {
		w.endSyncWait()
		w.fn(nil)
		return
	}
	if done, err := p.list(w, cuts); done {
		w.fn(err)
		return
	}
	if err := p.log.Offline(); err != nil {
		p.fail(errOffline(p.tp, err))
	}
}

// list puts w among those who wait, unless its fate is known. All that decides it is asked again under the
// lock: who changes it takes the lock before he looks at the waits.
func (p *Partition) list(w commitWait, cuts uint64) (done bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cutSinceLocked(cuts) < w.end {
		return true, p.errCutLocked(cuts, w.end)
	}
	passed, gone := p.HighWatermark() >= w.end, p.gone.Load()
	if (passed && p.spread.Load() >= w.index) || p.log.SyncedOffset() >= w.end {
		w.endSyncWait()
	}
	switch {
	case passed && p.spread.Load() >= w.index:
		return true, nil
	case gone != nil:
		return true, *gone
	case passed && !p.Leadership().Leading:
		return true, errDeposed(p.tp)
	case passed:
		p.mu.few = append(p.mu.few, w)
		return false, nil
	}
	i := len(p.mu.waits)
	for i > 0 && p.mu.waits[i-1].end > w.end { // appends arrive in order, so this seldom moves
		i--
	}
	p.mu.waits = slices.Insert(p.mu.waits, i, w)
	return false, nil
}

// committed shows a new high watermark and answers who waited for it.
func (p *Partition) committed(hw kafkaproto.Offset, after *after) {
	if int64(hw) <= p.hw.Load() {
		return
	}
	p.hw.Store(int64(hw))
	p.noteDurable()
	var few [8]commitWait
	for _, w := range p.takeDue(hw, few[:0]) {
		fn := w.fn // The closure would copy all of w.
		after.add(func() { fn(nil) })
	}
	if p.watched() { // a later watcher reads the new high watermark (E4)
		after.add(p.wake)
	}
}

// takeDue appends to due the waits that a high watermark of hw ends, and forgets them.
func (p *Partition) takeDue(hw kafkaproto.Offset, due []commitWait) []commitWait {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, spread := 0, p.spread.Load()
	for ; n < len(p.mu.waits) && p.mu.waits[n].end <= hw; n++ {
		if w := p.mu.waits[n]; w.index <= spread {
			w.endSyncWait()
			due = append(due, w)
		} else {
			p.mu.few = append(p.mu.few, w)
		}
	}
	p.mu.waits = slices.Delete(p.mu.waits, 0, n) // clears what it leaves behind
	return due
}

// takeFew answers those whose write was on too few replicas and is on enough, or whose leader this broker
// is no more: it does not know then how far the write has come.
func (p *Partition) takeFew(after *after) {
	p.mu.Lock()
	defer p.mu.Unlock()
	spread, leading := p.spread.Load(), p.Leadership().Leading
	p.mu.few = slices.DeleteFunc(p.mu.few, func(w commitWait) bool {
		fn := w.fn // Capturing w would move each wait to the heap, also one that stays.
		switch {
		case w.index <= spread:
			w.endSyncWait()
			after.add(func() { fn(nil) })
		case !leading:
			after.add(func() { fn(errDeposed(p.tp)) })
		default:
			return false
		}
		return true
	})
}

// AwaitsMinInSync returns the end of the oldest write that a majority has committed, but that still waits for
// min.insync.replicas.
func (p *Partition) AwaitsMinInSync() (end kafkaproto.Offset, waits bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.mu.few) == 0 {
		return 0, false
	}
	return p.mu.few[0].end, true
}

// failAll ends the waits of AppendOptions.All with err, and if noMajority is true those of AppendOptions.Majority too.
func (p *Partition) failAll(err error, noMajority bool, after *after) {
	p.mu.Lock()
	defer p.mu.Unlock()
	take := func(w commitWait) bool {
		fails := w.index > 0 || (w.majority && noMajority)
		if fails {
			after.add(func() { w.fn(err) })
		}
		return fails
	}
	p.mu.few = slices.DeleteFunc(p.mu.few, take)
	p.mu.waits = slices.DeleteFunc(p.mu.waits, take)
}

// fail answers every pending wait with err; the log itself may serve again later (a full disk).
func (p *Partition) fail(err error) {
	p.mu.Lock()
	due := slices.Concat(p.mu.few, p.mu.waits)
	p.mu.few, p.mu.waits = nil, nil
	p.mu.Unlock()
	for _, w := range due {
		w.fn(err)
	}
	p.wake()
}

func errDeposed(tp kafkaproto.TopicPartition) error {
	return kafkaproto.Faultf(kerr.NotEnoughReplicasAfterAppend,
		"this broker no longer leads %s and cannot confirm that the records reached min.insync.replicas", tp)
}
