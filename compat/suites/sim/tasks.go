package sim

import (
	"iter"
	"slices"
)

// tasks runs the background work of one run of a broker as coroutines. It implements task.Scheduler.
type tasks struct {
	all    []*task
	yield  func(ready func() bool) bool // suspends the task that is running
	closed bool
}

type task struct {
	ready  func() bool
	resume func() (func() bool, bool)
	stop   func()
}

// Go starts a task at the next poll.
func (s *tasks) Go(run func()) {
	t := &task{ready: func() bool { return true }}
	t.resume, t.stop = iter.Pull(func(yield func(func() bool) bool) {
		defer func() {
			if r := recover(); r != nil && r != any(errProcessEnded) {
				panic(r)
			}
		}()
		s.yield = yield
		run()
	})
	s.all = append(s.all, t)
	if s.closed {
		t.stop()
	}
}

// Wait suspends the calling task.
func (s *tasks) Wait(ready func() bool) {
	yield := s.yield
	if s.closed || !ready() && !yield(ready) {
		panic(errProcessEnded)
	}
	s.yield = yield
}

// poll resumes the tasks that are ready, and reports whether there were any.
func (s *tasks) poll() (worked bool) {
	for i := 0; i < len(s.all); i++ {
		t := s.all[i]
		if !t.ready() {
			continue
		}
		var suspended bool
		if t.ready, suspended = t.resume(); !suspended {
			s.all = slices.Delete(s.all, i, i+1)
			i--
		}
		worked = true
	}
	return worked
}

// close unwinds all tasks. One that has not started runs until its first wait, so that its deferred calls run.
func (s *tasks) close() {
	for len(s.all) > 0 {
		t := s.all[0]
		s.all = s.all[1:]
		if t.ready() {
			t.resume()
		}
		t.stop()
	}
	s.closed = true
}
