package clienthistory

import "github.com/sluicelog/sluice/cmd/sluice/calls/uses"

// Describe fills in the clients of a listener that have come in the way that it still permits.
func (r *Recorder) Describe(l *uses.OpenListener) {
	if r == nil {
		return
	}
	now := r.follow()
	latest := make(map[*client]int64)
	r.each(func(row *row) {
		c := row.client
		open := (l.Anonymous && c.Anonymous) || (l.Cleartext && c.Cleartext)
		if !open || c.Listener != l.Name {
			return
		}
		if at, seen := latest[c]; !seen || row.at > at {
			latest[c] = row.at
		}
	})

	visitors := make([]uses.Visitor, 0, len(latest))
	for c, at := range latest {
		v := uses.Visitor{Principal: c.Principal.String(), ClientID: c.ClientID, IdleMs: max(now-at, 0)}
		if c.Merged && c.ClientID != "" {
			v.ClientID += "*"
		}
		if c.Host.IsValid() {
			v.Host = c.Host.String()
		}
		visitors = append(visitors, v)
	}
	l.Add(visitors...)

	r.mu.Lock()
	defer r.mu.Unlock()
	l.WatchedMs = r.coverage.watched(now)
}
