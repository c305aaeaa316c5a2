package store

// TrimWindow lets raft's window begin behind what a new replica is better given as files, when that is more
// than most bytes: at the last segment that begins with the entry behind to, or before it. Replicas that have
// everything up to to miss nothing. When too much is left, and lies in the active segment, a new one is begun,
// so that a later call can do better. enough tells that no more than most is left in the window.
func (l *Log) TrimWindow(to uint64, most int64) (enough bool, err error) {
	if err := l.Offline(); err != nil {
		return false, err
	}
	rollAbove := most
	if l.shipFrom(l.Remote()) > l.StartOffset() {
		// Entries would repeat what is uploaded. A new replica needs a snapshot as soon as the first entry is gone.
		if g := l.raft.view.Load(); g != nil && g.FirstIndex() > 1 {
			return true, nil
		}
		if most = 0; l.Segments() == 1 {
			rollAbove = 0
		}
	}
	left, err := l.trimWindow(to, most)
	if err != nil || left <= most {
		return err == nil, err
	}
	l.mu.Lock()
	roll := l.mu.shut == nil && l.mu.active.Size() > rollAbove
	l.mu.Unlock()
	if roll {
		err = l.rollFor(savesTime) // without it, a new replica receives this segment as entries
	}
	return false, err
}

// trimWindow moves the window, if more than most bytes are in it, and gives how many are left.
func (l *Log) trimWindow(to uint64, most int64) (left int64, err error) {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	l.mu.Lock()
	if l.mu.shut != nil || !l.raft.on.Load() {
		l.mu.Unlock()
		return 0, l.mu.shut
	}
	segs, at := l.list.Local(), 0
	for i, seg := range segs {
		first := seg.BaseIndex()
		if seg.Size() == 0 {
			first = l.mu.lastIndex + 1
		}
		if first > 0 && first <= to+1 {
			at = i
		}
	}
	inWindow := func(from int) (n int64) {
		for _, seg := range segs[from:] {
			if seg.BaseOffset() >= l.raft.view.Load().Window.FirstOffset {
				n += seg.Size()
			}
		}
		return n
	}
	have := inWindow(0)
	// Who is being sent files needs what follows them.
	if have <= most || l.list.Pinned() || segs[at].BaseOffset() <= l.raft.view.Load().Window.FirstOffset {
		l.mu.Unlock()
		return have, nil
	}
	recs := l.windowLocked(segs[at], 0)
	l.mu.Unlock()
	if recs == nil {
		return have, nil
	}
	if err := l.commitWindow(recs); err != nil {
		return 0, err
	}
	return inWindow(at), nil
}
