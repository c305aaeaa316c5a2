package engine

// postponed holds back commit callbacks and watchers while a partition changes between its single-replica and
// replicated forms. The change locks out appends and waits for the store's committer, which runs those callbacks.
// With Options.Manual, coordinators have no workers and append from inside them, which would deadlock.
//
// It is nil without Options.Manual. It needs no lock: there, the committer runs only while the caller waits for it.
type postponed struct {
	holding bool
	calls   after
}

// hold postpones calls until release is called.
func (q *postponed) hold() (release func()) {
	if q == nil {
		return func() {}
	}
	q.holding = true
	return func() {
		calls := q.calls
		*q = postponed{}
		calls.run()
	}
}

func (q *postponed) active() bool { return q != nil && q.holding }

// add keeps the notifications of a partition whose high watermark has advanced.
func (q *postponed) add(p *Partition, due []commitWait) {
	for _, w := range due {
		q.calls.add(func() { w.fn(nil) })
	}
	q.calls.add(p.wake)
}
