package kerberos

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	maxRemembered    = 1 << 17 // authenticators
	maxRecentClients = 1 << 15
	sweepInterval    = time.Minute
)

// Replays remembers verified authenticators for as long as their time is acceptable. When it is full, the client with
// the most logins loses its older half, and can no longer use those times. With too many clients, the same happens to
// the older half of them. A flood therefore permits no replay, and admits clients with a correct clock. The zero
// value is ready, and it is safe for concurrent use.
type Replays struct {
	mu        sync.Mutex
	clients   map[digest]*recentLogins
	count     int
	swept     time.Time
	forgotten int64 // the latest time of a client that was dropped early
}

type digest [16]byte

func digestOf(data []byte) digest {
	sum := sha256.Sum256(data)
	return digest(sum[:])
}

// recentLogins has the times of one client's authenticators, in seconds.
type recentLogins struct {
	times     map[digest]int64
	forgotten int64 // the latest time that was dropped early
}

func (l *recentLogins) latest() int64 {
	latest := l.forgotten
	for _, created := range l.times {
		latest = max(latest, created)
	}
	return latest
}

// add identifies an authenticator by its ciphertext, so two logins in the same microsecond differ.
func (r *Replays) add(client Principal, authenticator []byte, created, now time.Time) error {
	owner := digestOf([]byte(client.String()))
	id := digestOf(authenticator)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.clients == nil || now.Sub(r.swept).Abs() >= sweepInterval {
		r.sweep(now)
	}
	if r.count >= maxRemembered {
		r.halveLargest()
	}

	logins := r.clients[owner]
	if logins == nil {
		if len(r.clients) >= maxRecentClients && !r.halveClients(now) {
			return fmt.Errorf("%d other principals have logged in with the current or a later time, which is the limit", maxRecentClients)
		}
		logins = &recentLogins{times: make(map[digest]int64), forgotten: r.forgotten}
		r.clients[owner] = logins
	}

	if _, seen := logins.times[id]; seen {
		return errors.New("the authenticator is a replay")
	}
	if created.Unix() <= logins.forgotten {
		return errors.New("there are too many logins to rule out a replay: reuse connections, and check the clocks")
	}
	logins.times[id] = created.Unix()
	r.count++
	return nil
}

// sweep leaves a margin for the logins in progress, which have read the clock earlier.
func (r *Replays) sweep(now time.Time) {
	expired := now.Add(-maxSkew - sweepInterval).Unix()
	unlessFuture := func(forgotten int64) int64 {
		if forgotten > now.Add(maxSkew+sweepInterval).Unix() { // The clock was set back.
			return 0
		}
		return forgotten
	}

	kept := make(map[digest]*recentLogins)
	for owner, logins := range r.clients {
		r.forget(logins, expired)
		logins.forgotten = unlessFuture(logins.forgotten)
		if len(logins.times) > 0 || logins.forgotten > expired {
			kept[owner] = logins
		}
	}

	r.clients = kept
	r.forgotten = unlessFuture(r.forgotten)
	r.swept = now
}

func (r *Replays) halveLargest() {
	largest := &recentLogins{}
	for _, logins := range r.clients {
		if len(logins.times) > len(largest.times) {
			largest = logins
		}
	}

	times := slices.Sorted(maps.Values(largest.times))
	largest.forgotten = times[len(times)/2]
	r.forget(largest, largest.forgotten)
}

// halveClients reports whether it has made room. It keeps the times from now on, which new clients will use.
func (r *Replays) halveClients(now time.Time) bool {
	var times []int64
	for _, logins := range r.clients {
		times = append(times, logins.latest())
	}
	slices.Sort(times)
	upTo := min(times[len(times)/2], now.Unix()-1)

	for owner, logins := range r.clients {
		if latest := logins.latest(); latest <= upTo {
			r.forgotten = max(r.forgotten, latest)
			r.count -= len(logins.times)
			delete(r.clients, owner)
		}
	}
	return len(r.clients) < maxRecentClients
}

// forget builds a new map, because a map keeps the memory of deleted entries.
func (r *Replays) forget(logins *recentLogins, upTo int64) {
	kept := make(map[digest]int64)
	for id, created := range logins.times {
		if created > upTo {
			kept[id] = created
		}
	}

	r.count -= len(logins.times) - len(kept)
	logins.times = kept
}
