package store

const (
	// plentifulShare is the inverse of the share of a disk that must be spare for preallocation to be harmless. The
	// balancer's watermarks are lower.
	plentifulShare = 3
	// stopsPerRefresh bounds how long a measurement takes.
	stopsPerRefresh = 1000
)

// measureFree returns the free disk space. If that is getting low, it first takes back what the file system has
// preallocated for the active segments.
func (s *Store) measureFree() (int64, error) {
	free, err := s.fs.Free(s.o.Dir)
	if err != nil || !s.preallocationMatters(free) {
		return free, err
	}

	stopped := 0
	for _, l := range s.Logs() {
		if stopped < stopsPerRefresh && l.stopPreallocation() {
			stopped++
		}
	}
	if stopped == 0 {
		return free, nil
	}
	return s.fs.Free(s.o.Dir)
}

// preallocationMatters reports whether the spare space is low, and within what XFS may preallocate: twice the size of
// the active segments.
func (s *Store) preallocationMatters(free int64) bool {
	if free/2 < s.o.Reserve {
		return true
	}
	spare := free - 2*s.o.Reserve
	if total, err := s.fs.Capacity(s.o.Dir); err != nil || spare > total/plentifulShare {
		return false
	}

	var active int64
	for _, l := range s.Logs() {
		if local := l.list.Local(); len(local) > 0 {
			active += local[len(local)-1].Size()
		}
	}
	return spare < 2*active
}

// stopPreallocation holds mu, so that no truncation or snapshot replaces the active segment meanwhile.
func (l *Log) stopPreallocation() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Offline() == nil && l.mu.active != nil && l.mu.active.StopPreallocation()
}
