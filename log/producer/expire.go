package producer

import "github.com/sluicelog/sluice/kafkaproto"

// Expire forgets producers that have not written for the expiration, unless a transaction is open
// or a batch is pending, and verifications as old; it gives how many producers went (row 16).
func (s *State) Expire(nowMs int64) int { return s.ExpireAt(nowMs, 0) }

// ExpireAt is Expire with a monotonic time, by which it also forgets the producers whose last write is in the future.
func (s *State) ExpireAt(nowMs, steadyMs int64) int {
	return s.ExpireInSteps(nowMs, steadyMs, func() {})
}

// ExpireInSteps is ExpireAt with a pause after every few thousand producers, during which the state may be used.
func (s *State) ExpireInSteps(nowMs, steadyMs int64, pause func()) int {
	expired := s.removeIdle(pause, func(id kafkaproto.ProducerID, p packed) bool {
		rest := p
		return nowMs-s.future.Limit(idleProducer{id, p}, rest.next(), nowMs, steadyMs) >= s.o.ExpirationMs
	})
	s.future.Sweep()

	for id, v := range s.verifications {
		if nowMs-v.at >= s.o.ExpirationMs {
			s.endVerification(id)
		}
	}
	s.freeSenders()
	return expired
}

// ExpireByTimestamp is Expire for a replay without a snapshot, which does not know when a producer last wrote. Like
// Kafka, it goes by the timestamp of the last batch. A client chooses that, so producers with a batch at or after the
// given offset stay.
func (s *State) ExpireByTimestamp(nowMs int64, before kafkaproto.Offset) {
	s.removeIdle(func() {}, func(_ kafkaproto.ProducerID, p packed) bool {
		e := p.unpack()
		last, _ := e.last()
		return last.lastOffset < before && e.timestamp >= 0 && nowMs-e.timestamp >= s.o.ExpirationMs
	})
}
