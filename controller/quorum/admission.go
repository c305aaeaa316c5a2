package quorum

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// maxAdmitted is how many commands of this broker's clients are in progress at once.
const maxAdmitted = 16

// admission holds the commands of clients until their owner's turn. The broker's own commands bypass it.
type admission struct {
	mu       sync.Mutex
	ledger   memory.Ledger
	admitted int
	lines    map[*memory.Account][]heldCommand // each has its account open
}

type heldCommand struct {
	request
	until time.Time
}

// SubmitFor is Submit for a client. Owners take turns, and the commands of one owner keep their order.
func (c *Controller) SubmitFor(owner memory.Owner, cmd meta.Command, reply func(meta.Result, error)) {
	a := &c.admission
	a.mu.Lock()
	if a.lines == nil {
		a.lines = make(map[*memory.Account][]heldCommand)
	}
	account := a.ledger.Open(owner)
	a.lines[account] = append(a.lines[account], heldCommand{request{command: withOwnFeatures(cmd), reply: reply}, c.o.Clock.Now().Add(commandTimeout)})
	c.admitAndUnlock()
}

// admitAndUnlock enqueues commands while there is room, and rejects those that have waited too long.
func (c *Controller) admitAndUnlock() {
	a := &c.admission
	var late, closed []heldCommand
	for account := a.next(); account != nil; account = a.next() {
		q := a.lines[account][0]
		if a.lines[account][0], a.lines[account] = (heldCommand{}), a.lines[account][1:]; len(a.lines[account]) == 0 {
			delete(a.lines, account)
		}
		finish := func(result meta.Result, err error) {
			q.reply(result, err)
			a.mu.Lock()
			a.admitted--
			account.Add(-1)
			c.admitAndUnlock()
		}
		switch {
		case !c.o.Clock.Now().Before(q.until):
			late = append(late, q)
		case c.enqueue(request{command: q.command, reply: finish}):
			a.admitted++
			account.Add(1)
		default:
			closed = append(closed, q)
		}
		account.Close()
	}
	a.mu.Unlock()
	for _, q := range late {
		q.reply(nil, kafkaproto.Faultf(kerr.RequestTimedOut, "the request was not applied, because the controller was busy or unavailable for %v", commandTimeout))
	}
	for _, q := range closed {
		q.reply(nil, errClosed())
	}
}

// next returns the account whose turn it is, or nil.
func (a *admission) next() (first *memory.Account) {
	if a.admitted == maxAdmitted {
		return nil
	}
	for account := range a.lines {
		if account.Held() < memory.OwnerLimit(maxAdmitted) && (first == nil || account.Compare(first) < 0) {
			first = account
		}
	}
	return first
}
