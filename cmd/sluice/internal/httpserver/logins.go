package httpserver

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	maxLoginEntries = 50_000
	// knownFor is how long a user keeps an allowance of its own after a login.
	knownFor      = 24 * time.Hour
	sweepInterval = 10 * time.Second
)

// Logins limits the failed logins of each client address. A user who has logged in from an address has a separate
// allowance there, so that one client behind a proxy does not lock out the others. It is safe for concurrent use.
type Logins struct {
	perMinute int
	seed      maphash.Seed

	mu      sync.Mutex
	entries map[loginKey]*allowance
	swept   time.Time
}

// loginKey has the hash of a known user's name, or 0 for all other users of the address.
type loginKey struct {
	addr netip.Addr
	user uint64
}

type allowance struct {
	failures  *rate.Limiter
	lastLogin time.Time
}

// NewLogins allows perMinute failures at once and per minute. Zero means no limit.
func NewLogins(perMinute int) *Logins {
	return &Logins{perMinute: perMinute, seed: maphash.MakeSeed(), entries: map[loginKey]*allowance{}}
}

// Try calls verify unless the allowance is used up. If parallel attempts use it up meanwhile, the result of verify is
// discarded too, so that it reveals nothing. A positive wait means that the login is rejected for that long.
func (l *Logins) Try(addr netip.Addr, user string, verify func() error) (wait time.Duration, err error) {
	if l.perMinute == 0 {
		return 0, verify()
	}
	key := loginKey{addr, maphash.String(l.seed, user) | 1}
	l.mu.Lock()
	wait = l.find(key).wait()
	l.mu.Unlock()
	if wait > 0 {
		return wait, nil
	}
	err = verify()
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.find(key)
	if wait = a.wait(); wait > 0 {
		return wait, nil
	}
	switch {
	case err != nil && a == nil:
		l.addAddress(addr).failures.Allow()
	case err != nil:
		a.failures.Allow()
	case l.entries[key] != nil:
		a.lastLogin = time.Now()
	case l.hasRoom(maxLoginEntries / 2): // Known users leave half of the table to addresses.
		l.add(key).lastLogin = time.Now()
	}
	return 0, err
}

// find returns the allowance that applies, or nil if it is unused.
func (l *Logins) find(key loginKey) *allowance {
	if a := l.entries[key]; a != nil {
		return a
	}
	if a := l.entries[loginKey{addr: key.addr}]; a != nil || l.hasRoom(maxLoginEntries) {
		return a
	}
	return l.entries[loginKey{}]
}

// addAddress adds the allowance of an address. While the table is full, new addresses share one.
func (l *Logins) addAddress(addr netip.Addr) *allowance {
	if !l.hasRoom(maxLoginEntries) {
		addr = netip.Addr{}
	}
	return l.add(loginKey{addr: addr})
}

func (l *Logins) add(key loginKey) *allowance {
	a := &allowance{failures: rate.NewLimiter(rate.Limit(l.perMinute)/60, l.perMinute)}
	l.entries[key] = a
	return a
}

func (l *Logins) hasRoom(limit int) bool {
	if now := time.Now(); len(l.entries) >= limit && now.Sub(l.swept) >= sweepInterval {
		l.swept = now
		maps.DeleteFunc(l.entries, func(_ loginKey, a *allowance) bool {
			return now.Sub(a.lastLogin) > knownFor && a.failures.TokensAt(now) >= float64(l.perMinute)
		})
	}
	return len(l.entries) < limit
}

// wait returns the time until the next attempt is allowed.
func (a *allowance) wait() time.Duration {
	if a == nil {
		return 0
	}
	return time.Duration(max(1-a.failures.Tokens(), 0) / float64(a.failures.Limit()) * float64(time.Second))
}
