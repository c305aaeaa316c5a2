package share

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
)

// The session epochs with a special meaning.
const (
	openEpoch  = 0
	closeEpoch = -1
)

// sessionPartitionBytes is charged for each partition of a session.
const sessionPartitionBytes = 20

// maxUnknownPartitions bounds the partitions of a session that do not exist.
const maxUnknownPartitions = 1000

// Clients close a connection that is idle while the application works, franz-go after 30 s. A session with longer locks
// therefore outlives a connection that ends after a quiet period, until its member holds no locks.
const (
	clientIdleTimeout = 30 * time.Second
	quietMs           = 10_000
)

type sessionKey struct{ group, member string }

func (k sessionKey) thing() usage.Thing { return usage.Thing{ID: k.group, Name: k.member} }

type session struct {
	sessionKey
	conn       uint64
	detached   bool  // conn has ended
	heard      int64 // monotonic time of the latest request
	nextEpoch  int32
	fetches    int
	partitions []kafkaproto.PartitionID // sorted; replaced, never modified
	fetch      *exchange                // the latest, which may still wait
	deferrals  *deferrals
	ending     *ending // set when the end of conn removes it
}

// ending is a session that has ended with its connection, until its records are released. Locks name only the member, so a
// new session of that member takes the release over. A later release would include the new session's records.
type ending struct {
	fetch     *exchange
	takenOver atomic.Bool
}

// sessions is the share sessions of a broker.
type sessions struct {
	mu      sync.Mutex
	byKey   map[sessionKey]*session
	byConn  map[uint64][]*session
	endings map[sessionKey]*ending
	closed  bool
	charges usage.Book
}

// sessionRequest is the part of a request that concerns its session.
type sessionRequest struct {
	sessionKey
	conn             uint64
	now              int64 // monotonic
	epoch            int32
	fetch            *exchange // nil for ShareAcknowledge
	added, forgotten []kafkaproto.PartitionID
	exists           func(kafkaproto.PartitionID) bool
}

// sessionStep is the result of a request for its session.
type sessionStep struct {
	before, after []kafkaproto.PartitionID
	fetches       int       // earlier ShareFetch requests of the session
	superseded    *exchange // a fetch that must stop waiting, or nil
	reconnected   bool      // the session replaces one from another connection
	deferrals     *deferrals
}

// step opens, advances or closes a session. It changes nothing if it fails.
func (ss *sessions) step(r sessionRequest, limit int) (sessionStep, error) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	s := ss.byKey[r.sessionKey]
	var step sessionStep
	switch {
	case ss.closed, s == nil && r.epoch != openEpoch:
		return step, kerr.ShareSessionNotFound
	case s == nil && len(ss.byKey) >= limit:
		return step, kafkaproto.Faultf(kerr.ShareSessionLimitReached, "this broker has reached group.share.max.share.sessions (%d)", limit)
	case r.epoch == closeEpoch:
		ss.remove(s)
		return sessionStep{superseded: s.fetch}, nil
	case r.epoch == openEpoch:
	case r.epoch != s.nextEpoch:
		return step, kerr.InvalidShareSessionEpoch
	default:
		step.before = s.partitions
	}
	var err error
	if step.after, err = r.apply(step.before); err != nil {
		return step, err
	}
	if r.fetch != nil && (r.epoch == openEpoch || len(step.after) > len(step.before)) {
		bytes := sessionPartitionBytes * len(step.after)
		if err := ss.charges.Charge(r.fetch.user.InTable(limit), usage.ShareSession, r.thing(), bytes, s != nil); err != nil {
			return step, kafkaproto.Faultf(kerr.ShareSessionLimitReached, "%s", *kafkaproto.Message(err))
		}
	}
	if s != nil && r.fetch != nil {
		step.superseded = s.fetch
	}
	if r.epoch == openEpoch {
		if s != nil {
			step.reconnected = s.conn != r.conn
			ss.unlink(s)
		} else if e := ss.endings[r.sessionKey]; e != nil {
			e.takenOver.Store(true)
			delete(ss.endings, r.sessionKey)
			step.superseded = e.fetch
			step.reconnected = true
		}
		s = &session{sessionKey: r.sessionKey, deferrals: new(deferrals)}
		ss.add(s, r.conn)
	} else if r.fetch != nil && s.conn != r.conn && (s.detached || s.quiet(r.now)) {
		// Only a fetch names its connection. The end of the old connection may not have arrived yet.
		ss.unlink(s)
		ss.add(s, r.conn)
	}
	s.heard = r.now
	if s.nextEpoch = max(1, r.epoch+1); r.fetch != nil {
		step.fetches, step.deferrals = s.fetches, s.deferrals
		s.partitions, s.fetch, s.fetches = step.after, r.fetch, s.fetches+1
	}
	return step, nil
}

func contains(sorted []kafkaproto.PartitionID, id kafkaproto.PartitionID) bool {
	_, found := slices.BinarySearchFunc(sorted, id, state.CompareIDs)
	return found
}

// apply returns the partitions of the session after the request.
func (r *sessionRequest) apply(before []kafkaproto.PartitionID) ([]kafkaproto.PartitionID, error) {
	if len(r.forgotten) == 0 && !slices.ContainsFunc(r.added, func(id kafkaproto.PartitionID) bool { return !contains(before, id) }) {
		return before, nil
	}
	after := slices.Concat(before, r.added)
	slices.SortFunc(after, state.CompareIDs)
	slices.SortFunc(r.forgotten, state.CompareIDs)
	after = slices.DeleteFunc(slices.Compact(after), func(id kafkaproto.PartitionID) bool { return contains(r.forgotten, id) })
	if unknown := len(slices.DeleteFunc(slices.Clone(after), r.exists)); unknown > maxUnknownPartitions && len(after) > len(before) {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest,
			"the share session would hold %d unknown partitions; the limit is %d", unknown, maxUnknownPartitions)
	}
	return slices.Clone(after), nil
}

func (s *session) quiet(now int64) bool { return now-s.heard >= quietMs }

func (ss *sessions) add(s *session, conn uint64) {
	if ss.byKey == nil {
		ss.byKey, ss.byConn = make(map[sessionKey]*session), make(map[uint64][]*session)
		ss.endings = make(map[sessionKey]*ending)
	}
	s.conn, s.detached = conn, false
	ss.byKey[s.sessionKey], ss.byConn[conn] = s, append(ss.byConn[conn], s)
}

func (ss *sessions) remove(s *session) {
	ss.unlink(s)
	ss.charges.Free(usage.ShareSession, s.thing())
}

// unlink removes a session that the caller replaces.
func (ss *sessions) unlink(s *session) {
	delete(ss.byKey, s.sessionKey)
	if ss.byConn[s.conn] = slices.DeleteFunc(ss.byConn[s.conn], func(other *session) bool { return other == s }); len(ss.byConn[s.conn]) == 0 {
		delete(ss.byConn, s.conn)
	}
}

// disconnect removes or detaches the sessions of a connection, and returns copies of them.
func (ss *sessions) disconnect(conn uint64, now int64, longLocks func(group string) bool) (all []session) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for _, s := range slices.Clone(ss.byConn[conn]) {
		if s.detached = s.quiet(now) && longLocks(s.group); !s.detached {
			ss.remove(s)
			s.ending = &ending{fetch: s.fetch}
			ss.endings[s.sessionKey] = s.ending
		}
		all = append(all, *s)
	}
	return all
}

// forget drops an ending whose records have been released.
func (ss *sessions) forget(key sessionKey, e *ending) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.endings[key] == e {
		delete(ss.endings, key)
	}
}

// sweep removes the detached sessions whose members hold no locks. It calls holdsLocks without the mutex.
func (ss *sessions) sweep(holdsLocks func(sessionKey) bool) {
	var detached []*session
	ss.mu.Lock()
	for _, s := range ss.byKey {
		if s.detached {
			detached = append(detached, s)
		}
	}
	ss.mu.Unlock()
	detached = slices.DeleteFunc(detached, func(s *session) bool { return holdsLocks(s.sessionKey) })
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for _, s := range detached {
		if s.detached && ss.byKey[s.sessionKey] == s {
			ss.remove(s)
		}
	}
}

// close rejects further requests and returns the fetches that may still wait.
func (ss *sessions) close() (fetches []*exchange) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	ss.closed = true
	ss.charges.Close()
	for _, conn := range slices.Sorted(maps.Keys(ss.byConn)) {
		for _, s := range ss.byConn[conn] {
			fetches = append(fetches, s.fetch)
		}
	}
	return fetches
}

// Disconnected ends the sessions of a connection and releases their records. A session with long locks can continue on
// another connection if its client has closed this one as idle.
func (s *Service) Disconnected(conn uint64) {
	longLocks := func(group string) bool { return s.settings(group).LockDuration > clientIdleTimeout }
	for _, ended := range s.sessions.disconnect(conn, s.now().Steady, longLocks) {
		if ended.fetch.stop(); !ended.detached {
			s.release(ended.sessionKey, ended.ending)
			s.sessions.forget(ended.sessionKey, ended.ending)
		}
	}
}

func (s *Service) holdsLocks(key sessionKey) bool {
	return slices.ContainsFunc(s.partitions.ofGroup(key.group), func(p *partition) (holds bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.window != nil {
			_, holds = p.window.HeldSince(key.member)
		}
		return holds
	})
}

// release frees a member's records. If it does so for an ending, it stops once a new session has taken that over.
func (s *Service) release(key sessionKey, e *ending) {
	for _, p := range s.partitions.ofGroup(key.group) {
		p.releaseMember(key.member, e)
	}
}
