package remotetest

import (
	"sync"

	"github.com/sluicelog/sluice/log/internal/segments"
	"github.com/sluicelog/sluice/log/segment"
)

// Storage holds copies of segments. Each batch, list of aborted transactions and key index is loaded separately, and
// a load lasts until Finish is called. The zero value is ready to use.
type Storage struct {
	mu      sync.Mutex
	loaded  map[part]bool
	failed  map[part]error
	loading map[part]*load
}

// part is the unit of a load: a batch by its number, or one of the following.
type part struct {
	source *source
	n      int
}

const (
	abortedPart = -1 - iota
	indexPart
)

type load struct {
	ended bool
	ready []func()
}

// Offload makes the list's readers use copies of all its sealed segments. Their transactions must have ended.
func (s *Storage) Offload(list *segments.List) error {
	v := list.View().OnlyLocal()
	var aborted []segment.AbortedTxn
	for i := range v.Len() {
		more, err := v.At(i).Aborted()
		if err != nil {
			return err
		}
		aborted = append(aborted, more...)
	}
	var copies []segments.Source
	for i := range v.Len() - 1 {
		src, err := s.copyOf(v.At(i), aborted)
		if err != nil {
			return err
		}
		copies = append(copies, src)
	}
	list.SetRemote(copies)
	return nil
}

// Loading is the number of loads that have started and not ended.
func (s *Storage) Loading() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.loading)
}

// Finish ends the current loads. If err is not nil they fail, and reads of those parts return it until Evict.
func (s *Storage) Finish(err error) {
	var ready []func()
	s.mu.Lock()
	for p, l := range s.loading {
		s.loaded[p], s.failed[p] = err == nil, err
		l.ended, ready = true, append(ready, l.ready...)
	}
	clear(s.loading)
	s.mu.Unlock()
	for _, f := range ready {
		f()
	}
}

// Evict forgets the outcome of all loads, so that every read waits again.
func (s *Storage) Evict() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.loaded)
	clear(s.failed)
}

func (s *Storage) has(p part) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loaded[p]
}

// need returns nil if a part is loaded. Otherwise it returns the failure of its load, or starts one.
func (s *Storage) need(p part) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loaded[p] || s.failed[p] != nil {
		return s.failed[p]
	}
	if s.loading == nil {
		s.loaded, s.failed, s.loading = map[part]bool{}, map[part]error{}, map[part]*load{}
	}
	if s.loading[p] == nil {
		s.loading[p] = new(load)
	}
	l := s.loading[p]
	return &segment.PendingError{Notify: func(ready func()) {
		s.mu.Lock()
		ended := l.ended
		l.ready = append(l.ready, ready)
		s.mu.Unlock()
		if ended {
			ready()
		}
	}}
}
