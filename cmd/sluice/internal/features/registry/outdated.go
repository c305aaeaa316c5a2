package registry

import (
	"hash/maphash"
	"net/netip"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/rules"
)

// maxReferred bounds the referrals that a broker remembers.
const maxReferred = 100_000

var errOutdated = rules.Errorf(rules.NoActiveController,
	"This broker cannot reach the active controller, so its latest version may be outdated. "+
		"Ask another broker, or repeat the request to accept that version.")

// referred holds the requests that have been rejected since the last refresh.
type referred struct {
	mu       sync.Mutex
	seed     maphash.Seed
	requests map[referral]struct{}
}

type referral struct {
	client      netip.Addr
	subjectHash uint64
}

// add reports whether a client's request for a subject is its first. A full table rejects nobody.
func (r *referred) add(client netip.Addr, subject string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.requests == nil {
		r.seed = maphash.MakeSeed()
		r.requests = make(map[referral]struct{})
	}

	key := referral{client: client, subjectHash: maphash.String(r.seed, subject)}
	if _, repeated := r.requests[key]; repeated || len(r.requests) >= maxReferred {
		return false
	}
	r.requests[key] = struct{}{}
	return true
}

func (r *referred) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.requests = nil
}

// refers reports whether a read that could not be refreshed is rejected, so that its client asks another broker (S5).
func (r *Registry) refers(c *call) bool {
	inProcess := c.http.RemoteAddr == "" // Such a client has no other broker.
	if inProcess || !c.readsLatest() || !r.isolated() || (r.o.Survivor != nil && r.o.Survivor()) {
		return false
	}
	return r.referred.add(c.actor.Addr, c.subject)
}

func (c *call) readsLatest() bool {
	version, _ := c.version() // The handler has accepted it.
	latest := version == rules.Latest || c.route.pattern == "GET /subjects/{subject}/metadata"
	return latest && strings.HasPrefix(c.route.pattern, "GET ")
}
