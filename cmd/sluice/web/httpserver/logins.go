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
	// knownFor is how long a user is exempt from the allowance of its address after a login.
	knownFor      = 24 * time.Hour
	sweepInterval = 10 * time.Second
	// namesPerAddress is the allowance of an address as a multiple of that of one name.
	namesPerAddress = 4
)

// Logins limits the failed logins of each pair of client address and claimed name, so that one client behind a proxy does
// not lock out the others. A larger allowance of the address limits guesses over many names. It is safe for concurrent use.
type Logins struct {
	perMinute int
	seed      maphash.Seed

	mu      sync.Mutex
	entries map[loginKey]*allowance
	swept   time.Time
}

// loginKey has the hash of a name, or 0 for the whole address.
type loginKey struct {
	addr netip.Addr
	user uint64
}

type allowance struct {
	failures  *rate.Limiter
	lastLogin time.Time
	lastWrong uint64 // the hash of the last wrong password
}

// NewLogins allows a name perMinute failures at once and per minute. Zero means no limit.
func NewLogins(perMinute int) *Logins {
	return &Logins{perMinute: perMinute, seed: maphash.MakeSeed(), entries: map[loginKey]*allowance{}}
}

// Try calls verify unless an allowance is used up. If parallel attempts use it up meanwhile, the result of verify is
// discarded too, so that it reveals nothing. A positive wait means that the login is rejected for that long.
func (l *Logins) Try(addr netip.Addr, user, password string, verify func() error) (wait time.Duration, err error) {
	if l.perMinute == 0 {
		return 0, verify()
	}
	key := loginKey{addr, maphash.String(l.seed, user) | 1}
	l.mu.Lock()
	wait = l.wait(key)
	l.mu.Unlock()
	if wait > 0 {
		return wait, nil
	}
	err = verify()
	l.mu.Lock()
	defer l.mu.Unlock()
	if wait = l.wait(key); wait > 0 {
		return wait, nil
	}
	name := l.entries[key]
	// Known users leave a quarter of the table to failing names, and those leave half of it to addresses.
	if name == nil && (err != nil && l.hasRoom(maxLoginEntries/2) || l.hasRoom(maxLoginEntries/4)) {
		name = l.add(key, l.perMinute)
	}
	switch wrong := maphash.String(l.seed, password) | 1; {
	case err == nil && name != nil:
		name.lastLogin = time.Now()
	case err == nil:
	case name == nil:
		l.chargeAddress(addr)
	default:
		if name.failures.Allow(); !name.known() && name.lastWrong != wrong { // A stale password is one guess, however often it is sent.
			l.chargeAddress(addr)
		}
		name.lastWrong = wrong
	}
	return 0, err
}

func (l *Logins) wait(key loginKey) time.Duration {
	name := l.entries[key]
	if name.known() {
		return name.wait()
	}
	return max(name.wait(), l.entries[l.addressKey(key.addr)].wait())
}

// addressKey returns the key of an address. While the table is full, new addresses share one.
func (l *Logins) addressKey(addr netip.Addr) loginKey {
	if key := (loginKey{addr: addr}); l.entries[key] != nil || l.hasRoom(maxLoginEntries) {
		return key
	}
	return loginKey{}
}

func (l *Logins) chargeAddress(addr netip.Addr) {
	key := l.addressKey(addr)
	if l.entries[key] == nil {
		l.add(key, namesPerAddress*l.perMinute)
	}
	l.entries[key].failures.Allow()
}

func (l *Logins) add(key loginKey, perMinute int) *allowance {
	a := &allowance{failures: rate.NewLimiter(rate.Limit(perMinute)/60, perMinute)}
	l.entries[key] = a
	return a
}

func (l *Logins) hasRoom(limit int) bool {
	if now := time.Now(); len(l.entries) >= limit && now.Sub(l.swept) >= sweepInterval {
		l.swept = now
		maps.DeleteFunc(l.entries, func(_ loginKey, a *allowance) bool {
			return !a.known() && a.failures.TokensAt(now) >= float64(a.failures.Burst())
		})
	}
	return len(l.entries) < limit
}

func (a *allowance) known() bool { return a != nil && time.Since(a.lastLogin) <= knownFor }

// wait returns the time until the next attempt is allowed.
func (a *allowance) wait() time.Duration {
	if a == nil {
		return 0
	}
	return time.Duration(max(1-a.failures.Tokens(), 0) / float64(a.failures.Limit()) * float64(time.Second))
}
