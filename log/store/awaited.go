package store

import "sync/atomic"

// awaitedForMs is how long the syncs count as awaited after an append to a user's log that waits for one.
const awaitedForMs = 3000

// awaitedSyncs remembers whether producers wait for the syncs of this disk. Times are those of Store.steady.
type awaitedSyncs struct{ untilMs atomic.Int64 }

// note writes only four times a second, because every append calls it.
func (a *awaitedSyncs) note(nowMs int64) {
	if until := nowMs + awaitedForMs; until-a.untilMs.Load() > 250 {
		a.untilMs.Store(until)
	}
}

// SyncsAwaited reports whether an append to a user's log has waited for its sync in the last three seconds.
func (s *Store) SyncsAwaited() bool { return s.steady.Millis() < s.committer.awaited.untilMs.Load() }

// SyncRelaxed starts the sync of the relaxed logs now, instead of at its interval.
func (s *Store) SyncRelaxed() { s.committer.background() }
