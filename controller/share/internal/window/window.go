package window

import (
	"github.com/sluicelog/sluice/kafkaproto"
)

// Policy holds the group settings that can change while a window is in use. Durations are in milliseconds.
type Policy struct {
	LockDuration        int64
	DeliveryLimit       int16
	MaxLocks            int
	Backoff, MaxBackoff int64
	DeadLetters         bool
	// HoldDead makes failed records wait for Archive even without DeadLetters.
	HoldDead bool
	// HoldKeys makes checkpoints store the end of each lock, so that the next leader waits for it (W6).
	HoldKeys bool
	// StoreCauses lets checkpoints store the causes Expired and Malformed, which need feature level 6.
	StoreCauses bool
}

// Window is the delivery state of one share partition. Create it with Restore.
type Window struct {
	Policy Policy
	// Reserve, unless it is 0, limits offers to the records that would have so many deliveries left.
	Reserve int16

	runs    runList
	end     kafkaproto.Offset // offsets from here on were never admitted
	scanned kafkaproto.Offset // offsets from here on were not admitted since Restore
	leases  leases
	keys    keyQueues
	holds   inheritedHolds
	dead    deadList
	unsaved unsaved

	suspects    suspectSets
	reasonBytes int // in dead
	redelivered int64
	expiries    expiries
}

// Start returns the lowest unfinished offset: Kafka's share-partition start offset.
func (w *Window) Start() kafkaproto.Offset { return w.unfinishedFrom(0) }

// NextScan returns the offset at which the caller continues to read the log for Admit.
func (w *Window) NextScan() kafkaproto.Offset { return w.unfinishedFrom(w.scanned) }

// Rescanning reports whether NextScan is an offset that the window already tracks.
func (w *Window) Rescanning() bool { return w.NextScan() < w.end }

func (w *Window) unfinishedFrom(off kafkaproto.Offset) kafkaproto.Offset {
	for r := range w.runs.all(Range{off, lastOffset}) {
		return r.First
	}
	return w.end
}

// Admit makes records deliverable from the wall time due on, unless they are finished. Calls must ascend; offsets
// that they leave out are finished, as by SkipTo. Records that are due Never count in Undated.
func (w *Window) Admit(records Range, due int64) { w.admit(records, due, NoKey) }

// AdmitKeyed is like Admit for one record that must wait for earlier records with the same key.
func (w *Window) AdmitKeyed(off kafkaproto.Offset, due int64, key Key) {
	w.admit(Range{off, off}, due, key)
}

func (w *Window) admit(records Range, due int64, key Key) {
	if records.First = max(records.First, w.scanned); records.First > records.Last {
		return
	}
	w.SkipTo(records.First)
	if due != Never {
		due = min(due, undated-1)
	}
	prepare := func(r run) run {
		if r.status == available {
			if key == NoKey && w.holds.covers(r) {
				r.value = 0
			}
			r.value = max(r.value, min(due, undated))
			if key != NoKey && w.keys.push(key, r.First) {
				r.status = blocked
			}
		}
		return r
	}
	w.runs.update(Range{records.First, min(records.Last, w.end-1)}, prepare)
	if records.Last >= w.end {
		added := Range{w.end, records.Last}
		w.runs.push(prepare(run{Range: added}))
		w.unsaved.touchPages(added)
		w.end = records.Last + 1
	}
	w.scanned = records.Last + 1
}

// undated is the due time of the records that were admitted with Never.
const undated = maxValue

// Undated counts the records that are never due, other than those that wait for their key. It takes linear time.
func (w *Window) Undated() (n int) {
	for r := range w.runs.all(Range{0, w.scanned - 1}) {
		if r.status == available && r.value == undated {
			n += r.Len()
		}
	}
	return n
}

// SkipTo finishes the offsets from NextScan up to off, exclusive: they hold nothing to deliver.
func (w *Window) SkipTo(off kafkaproto.Offset) {
	if off <= w.scanned {
		return
	}
	w.Discard(Range{w.scanned, off - 1})
	w.scanned = off
	if off > w.end {
		w.end, w.unsaved.changed = off, true
	}
}

// Discard finishes offsets whose records no longer exist. Acquired records can still be acknowledged, and pending
// dead letters are still written.
func (w *Window) Discard(gone Range) {
	w.runs.update(gone, func(r run) run {
		if r.status == available {
			w.keys.settle(r.Range)
		}
		if r.status == available || r.status == blocked {
			w.unsaved.touch(r.Range)
			r.status = finished
		}
		return r
	})
}

// Trim discards everything below the log start offset, and returns the number of unfinished offsets among them.
func (w *Window) Trim(logStart kafkaproto.Offset) int64 {
	if w.Start() >= logStart {
		return 0
	}
	before := w.Stats()
	w.Discard(Range{0, logStart - 1})
	w.SkipTo(logStart)
	return int64(before.Unfinished-w.Stats().Unfinished) + int64(w.end-before.End)
}

// Stats describes a window.
type Stats struct {
	End                                 kafkaproto.Offset
	Unfinished, Acquired, Blocked, Dead int // offsets below End
	Linked                              int // blocked records that are tracked one by one
	Parked                              int // dead records that Park has set aside
	Redelivered                         int64
	Bytes                               int // estimated memory
}

// Stats takes constant time.
func (w *Window) Stats() Stats {
	const runBytes, keyBytes, deadBytes = 17, 80, 24
	n := &w.runs.offsets
	dead := n[rejected] + n[exhausted]
	return Stats{
		End: w.end, Unfinished: n[available] + n[blocked] + n[acquired] + dead,
		Acquired: n[acquired], Blocked: n[blocked], Dead: dead, Redelivered: w.redelivered,
		Linked: len(w.keys.links) - len(w.keys.queues), Parked: len(w.dead.parked),
		Bytes: w.runs.size*runBytes + (len(w.keys.links)+len(w.keys.hot))*keyBytes + (len(w.dead.queue)+len(w.dead.parked))*deadBytes + w.reasonBytes,
	}
}
