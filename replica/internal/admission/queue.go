package admission

import (
	"slices"
	"sort"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// maxCredit is how far a writer or a user can be from its fair share. It covers the largest batch of a default client.
const maxCredit = 1<<20 + 128<<10

// share is a position in a fair queue. A queue's own position is the number of bytes that each member would have got if
// all had always been waiting. A member that is behind it has credit.
type share struct{ served int64 }

// catchUp limits the credit and the debt of a member.
func (s *share) catchUp(queue share) {
	s.served = min(max(s.served, queue.served-maxCredit), queue.served+maxCredit)
}

func (s *share) covers(size int64, queue share) bool { return s.served+size <= queue.served }

// Writer is a source of batches that has at most one ticket waiting, such as a connection. The zero value is ready.
type Writer struct {
	share share
	user  *user

	hasWritten bool
	grantedAt  time.Duration // of its last ticket
}

// user is the writers of one memory.Owner.
type user struct {
	share   share
	writers share     // the position of its own queue
	waiting []*Ticket // by Ticket.finish
	crowd   int       // the recent maximum of len(waiting), because a writer is absent between two tickets
	usedAt  time.Duration
}

// queue shares bytes equally between users, and a user's bytes between its writers. A memory.Ledger would share turns
// instead, because a waiting writer holds nothing, and a batch of 1 MB would count like one of 16 KB.
type queue struct {
	position share
	users    map[memory.Owner]*user
	waiting  []*user // those with tickets, in the order of their arrival
}

// enter finds the user of a ticket. A new user has full credit.
func (q *queue) enter(now time.Duration, t *Ticket) {
	u := q.users[t.Owner]
	if u == nil {
		u = &user{share: share{q.position.served - maxCredit}}
		q.users[t.Owner] = u
	}
	if t.Writer.user != u {
		t.Writer.user = u
		t.Writer.share = share{u.writers.served - t.Size}
	}

	u.usedAt = now
	u.share.catchUp(q.position)
	t.Writer.share.catchUp(u.writers)
	if t.Backlogged {
		t.Writer.share.served = max(t.Writer.share.served, u.writers.served)
	}
}

// spendCredit charges a ticket if it is sparse, or if its writer or its user has taken less than its share.
func (q *queue) spendCredit(t *Ticket) bool {
	u := t.Writer.user
	switch {
	case t.class == sparse, t.Writer.share.covers(t.Size, u.writers):
		t.Writer.share.served += t.Size
	case len(u.waiting) > 0 || !u.share.covers(t.Size, q.position):
		return false
	}

	u.share.served += t.Size
	return true
}

func (q *queue) push(t *Ticket) {
	u := t.Writer.user
	if len(u.waiting) == 0 {
		q.waiting = append(q.waiting, u)
	}

	t.finish = t.Writer.share.served + t.Size
	t.credit = max(u.writers.served-t.finish, 0)
	at := sort.Search(len(u.waiting), func(i int) bool { return u.waiting[i].finish > t.finish })
	u.waiting = slices.Insert(u.waiting, at, t)
	u.crowd = max(u.crowd, len(u.waiting))
}

// first returns the next ticket among those that are ready, or nil.
func (q *queue) first(ready func(*Ticket) bool) (first *Ticket) {
	for _, u := range q.waiting {
		if first != nil && first.Writer.user.share.served <= u.share.served {
			continue
		}
		if i := slices.IndexFunc(u.waiting, ready); i >= 0 {
			first = u.waiting[i]
		}
	}
	return first
}

// serve removes a ticket and charges it.
func (q *queue) serve(t *Ticket) {
	u := t.Writer.user
	q.position.served += t.Size / int64(len(q.waiting))
	u.writers.served = max(u.writers.served+t.Size/int64(u.crowd), t.finish-t.Size)
	u.share.served += t.Size
	u.share.catchUp(q.position)
	t.Writer.share.served = max(t.finish, u.writers.served-t.credit) // Waiting for a slow route earns no credit.

	i := slices.Index(u.waiting, t)
	u.waiting = slices.Delete(u.waiting, i, i+1)
	if len(u.waiting) == 0 {
		q.waiting = slices.DeleteFunc(q.waiting, func(other *user) bool { return other == u })
	}
}

// tick lets the crowds shrink.
func (q *queue) tick() {
	for _, u := range q.waiting {
		u.crowd = max(u.crowd-u.crowd/4-1, len(u.waiting))
	}
}

// matching returns the waiting tickets that satisfy a condition.
func (q *queue) matching(match func(*Ticket) bool) (found []*Ticket) {
	for _, u := range q.waiting {
		for _, t := range u.waiting {
			if match(t) {
				found = append(found, t)
			}
		}
	}
	return found
}

func (q *queue) isEmpty() bool { return len(q.waiting) == 0 }
