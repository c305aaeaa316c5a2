package console

import (
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"sync"
	"time"
)

const (
	sessionCookie   = "sluice_session"
	sessionLifetime = 12 * time.Hour
	maxSessions     = 1000
	maxUserSessions = 20
)

// sessions holds the logins of this broker. It stores neither passwords nor cookies.
type sessions struct {
	mu  sync.Mutex
	all []session // oldest first
}

type session struct {
	hash [sha256.Size]byte
	user User
}

func (s session) revoked() bool { return s.user.Revoked != nil && s.user.Revoked() }

// open returns the cookie of a new session. At a limit it closes the oldest session.
func (s *sessions) open(u User, now time.Time) string {
	if end := now.Add(sessionLifetime); u.Expires.IsZero() || u.Expires.After(end) {
		u.Expires = end
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(old session) bool { return !now.Before(old.user.Expires) })
	var own []int
	for i, old := range s.all {
		if old.user.Principal.String() == u.Principal.String() {
			own = append(own, i)
		}
	}
	if len(own) >= maxUserSessions {
		s.all = slices.Delete(s.all, own[0], own[0]+1)
	} else if len(s.all) >= maxSessions {
		s.all = slices.Delete(s.all, 0, 1)
	}
	cookie := rand.Text()
	s.all = append(s.all, session{sha256.Sum256([]byte(cookie)), u})
	return cookie
}

func withCookie(cookie string) func(session) bool {
	hash := sha256.Sum256([]byte(cookie))
	return func(s session) bool { return s.hash == hash }
}

func (s *sessions) find(cookie string, now time.Time) (User, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.all, withCookie(cookie))
	if i < 0 || !now.Before(s.all[i].user.Expires) || s.all[i].revoked() {
		return User{}, false
	}
	return s.all[i].user, true
}

func (s *sessions) close(cookie string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, withCookie(cookie))
}

// EndRevokedSessions forgets the sessions that are revoked now. The host calls it before each change that may undo a
// revocation, such as an unblock, so that no session comes back. A nil console has none.
func (c *Console) EndRevokedSessions() {
	if c == nil {
		return
	}

	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	c.sessions.all = slices.DeleteFunc(c.sessions.all, session.revoked)
}

// Users returns the user of each open session. A nil console has none.
func (c *Console) Users(now time.Time) (users []User) {
	if c == nil {
		return nil
	}

	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	for _, s := range c.sessions.all {
		if now.Before(s.user.Expires) && !s.revoked() {
			users = append(users, s.user)
		}
	}
	return users
}
