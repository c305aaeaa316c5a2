package history

import "slices"

// readsAlone marks a session as that of a reader outside the group.
func (r *recorder) readsAlone(s *Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.alone = append(r.alone, s)
}

// Undelivered returns the places with a record that was acknowledged before a moment, and that the group or one of the
// readers has not received yet.
func (l *Load) Undelivered(moment int64) []Place {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()

	due := map[Place]int64{}
	for _, w := range l.r.history.Writes {
		if w.acked() && w.End < moment {
			due[w.Place] = max(due[w.Place], w.Offset+1)
		}
	}

	groupHas := map[Place]int64{}
	readersDone := map[Place]int{}
	for _, s := range l.r.history.Sessions {
		var next int64
		if len(s.Entries) > 0 {
			next = s.Entries[len(s.Entries)-1].Offset + 1
		}

		if !slices.Contains(l.r.alone, s) {
			groupHas[s.Place] = max(groupHas[s.Place], next)
		} else if next >= due[s.Place] {
			readersDone[s.Place]++
		}
	}

	return slices.DeleteFunc(slices.Clone(l.o.Places), func(p Place) bool {
		groupDone := l.o.Members == 0 || groupHas[p] >= due[p]
		return groupDone && readersDone[p] == l.o.Readers
	})
}
