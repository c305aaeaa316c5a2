package store

import "runtime"

// expireProducers removes idle producers.
//
// Replay after a crash treats every producer after the last producer snapshot as active, so expired producers
// would return and count against Config.MaxProducers for another expiration period. A new snapshot prevents that.
// It is written once the log has grown by an eighth of the number of producers, which keeps its cost proportional
// to the appends.
func (l *Log) expireProducers(nowMs int64) {
	l.prod.Lock()
	expired := l.prod.state.ExpireInSteps(nowMs, l.store.clock.Steady().Milliseconds(), func() {
		l.prod.Unlock()
		runtime.Gosched() // to a waiting append
		l.prod.Lock()
	})
	remaining := l.prod.state.Len()
	l.prod.Unlock()
	if expired > 0 && int64(l.EndOffset())-l.sidecarAt.Load() > int64(remaining/8) {
		l.writeSidecars()
	}
}
