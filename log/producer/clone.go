package producer

import "slices"

// Clone returns an independent copy of the producers and transactions, without verifications and senders. It takes
// no time for idle producers, so a log can clone under its lock, and encode outside it. The clone is not counted.
func (s *State) Clone() *State {
	c := New(s.o)
	for id, e := range s.producers {
		c.producers[id] = new(*e)
	}
	c.packed = s.packed.clone()
	c.pending = slices.Clone(s.pending[s.head:])
	c.open = slices.Clone(s.open)
	c.committed = s.committed
	c.end = s.end
	c.forgotten = forgotten{bounded: s.forgotten.bounded, ranges: slices.Clone(s.forgotten.ranges)}
	c.accounts = slices.Clone(s.accounts)
	return c
}
