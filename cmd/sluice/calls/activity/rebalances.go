package activity

import (
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	// MaxRebalances is the number of rebalances that are kept of a group.
	MaxRebalances = 10
	// A broker has room for the rebalances of at least minGroups groups, and of at most twice as many.
	minGroups = 1000
)

// Rebalance is a rebalance and the member that caused it, or a member that was removed during one.
type Rebalance struct {
	AtMs int64 `json:"at_ms"`
	// DurationMs is null while the rebalance runs, and if the coordinator changed before its end.
	DurationMs *int64 `json:"duration_ms"`
	Running    bool   `json:"running,omitempty"`
	Cause      string `json:"cause"`
	// Removed is true if the member did not choose to leave.
	Removed bool `json:"removed,omitempty"`
	// Overlaps is true if an earlier rebalance was still running.
	Overlaps bool `json:"overlaps,omitempty"`
	// OtherChanges counts the joins and departures that extended the rebalance.
	OtherChanges int    `json:"other_changes,omitempty"`
	ClientID     string `json:"client_id,omitempty"`
	InstanceID   string `json:"instance_id,omitempty"`
	Host         string `json:"host,omitempty"`
	Explanation  string `json:"explanation"`
	ClientReason string `json:"client_reason,omitempty"`
	Remedy       string `json:"remedy,omitempty"`
}

// Member returns the member as client@host, or "" if no member caused the rebalance.
func (r *Rebalance) Member() string {
	switch {
	case r.InstanceID != "":
		return r.ClientID + "@" + r.Host + " (instance " + r.InstanceID + ")"
	case r.ClientID+r.Host != "":
		return r.ClientID + "@" + r.Host
	}
	return ""
}

// Text returns the explanation with the member's own reason.
func (r *Rebalance) Text() string {
	if r.ClientReason == "" {
		return r.Explanation
	}
	return r.Explanation + " (client: " + r.ClientReason + ")"
}

// Rebalances holds the last rebalances of the groups that one broker has coordinated. The zero value is ready and safe
// for concurrent use.
type Rebalances struct {
	mu sync.Mutex
	// A group is in one of the maps. When recent is full, it replaces older.
	recent, older map[groupKey][]rebalance
}

// groupKey is the hash of a group id, which can have 32 KiB.
type groupKey [sha256.Size]byte

type rebalance struct {
	Rebalance
	start time.Duration // monotonic
}

func keyOf(group string) groupKey { return sha256.Sum256([]byte(group)) }

func (l *Rebalances) find(group string) (groupKey, []rebalance) {
	key := keyOf(group)
	if all := l.recent[key]; all != nil {
		return key, all
	}
	return key, l.older[key]
}

// Start records a rebalance, copies its texts and returns true. An overlapping one that removes no member is only counted.
func (l *Rebalances) Start(group string, r Rebalance, c clock.Clock) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	key, all := l.find(group)
	if r.Overlaps && !r.Removed && len(all) > 0 {
		all[len(all)-1].OtherChanges++
		return false
	}
	r.ClientID, r.InstanceID, r.ClientReason = clip(r.ClientID), clip(r.InstanceID), clip(r.ClientReason)
	r.AtMs, r.Running = c.Now().UnixMilli(), true
	if len(all) == MaxRebalances {
		all = slices.Delete(all, 0, 1)
	}
	if l.recent == nil || len(l.recent) >= minGroups && l.recent[key] == nil {
		l.recent, l.older = make(map[groupKey][]rebalance), l.recent
	}
	delete(l.older, key)
	l.recent[key] = append(all, rebalance{r, c.Steady()})
	return true
}

// End ends the running rebalances of a group. Only completed ones get a duration.
func (l *Rebalances) End(group string, completed bool, c clock.Clock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, all := l.find(group)
	for i := range all {
		r := &all[i]
		if r.Running && completed {
			r.DurationMs = new((c.Steady() - r.start).Milliseconds())
		}
		r.Running = false
	}
}

// Expire forgets the groups that are not among the coordinated ones, and whose last rebalance is older than retention.
// Such a group was deleted or has moved, and a former coordinator cannot tell which.
func (l *Rebalances) Expire(coordinated []string, retention time.Duration, c clock.Clock) {
	kept := make(map[groupKey]bool, len(coordinated))
	for _, group := range coordinated {
		kept[keyOf(group)] = true
	}
	now := c.Steady()
	expired := func(key groupKey, all []rebalance) bool { return !kept[key] && now-all[len(all)-1].start > retention }

	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.recent, expired)
	maps.DeleteFunc(l.older, expired)
}

// Of returns the rebalances of a group, newest first.
func (l *Rebalances) Of(group string) (out []Rebalance) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, all := l.find(group)
	for _, r := range slices.Backward(all) {
		out = append(out, r.Rebalance)
	}
	return out
}
