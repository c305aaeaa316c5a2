package memory

import "cmp"

// Ledger counts what each owner holds of one resource, and so decides whose turn it is. Every queue of the budget uses
// one. The zero value is ready. The resource's lock must guard the Ledger and its accounts.
type Ledger struct {
	accounts map[Owner]*Account
	spare    []*Account // reused, so that work that need not wait does not allocate
	turns    uint64
}

// Account is one owner's entry in a Ledger. It is valid until it is closed and holds nothing.
type Account struct {
	ledger *Ledger
	owner  Owner
	held   int64
	turn   uint64 // when held last changed
	opened int
}

// Open returns the account of an owner. The caller must Close it.
func (l *Ledger) Open(o Owner) *Account {
	a := l.accounts[o]
	if a == nil {
		if last := len(l.spare) - 1; last >= 0 {
			a, l.spare = l.spare[last], l.spare[:last]
		} else {
			a = new(Account)
		}
		if l.accounts == nil {
			l.accounts = make(map[Owner]*Account)
		}
		l.turns++
		*a, l.accounts[o] = Account{ledger: l, owner: o, turn: l.turns}, a
	}
	a.opened++
	return a
}

// Close ends one Open.
func (a *Account) Close() {
	a.opened--
	a.dropIfUnused()
}

// Add records that the owner has taken n, or returned -n. Either sends it to the end of the line.
func (a *Account) Add(n int64) {
	if n != 0 {
		a.ledger.turns++
		a.held, a.turn = a.held+n, a.ledger.turns
		a.dropIfUnused()
	}
}

func (a *Account) dropIfUnused() {
	if l := a.ledger; a.opened == 0 && a.held == 0 {
		delete(l.accounts, a.owner)
		l.spare = append(l.spare, a)
	}
}

// Held returns what the owner holds.
func (a *Account) Held() int64 { return a.held }

// Compare is negative if a is served before b. The owner that holds less is first, and equals take turns.
func (a *Account) Compare(b *Account) int {
	return cmp.Or(cmp.Compare(a.held, b.held), cmp.Compare(a.turn, b.turn))
}

// OwnerLimit returns how much of a capacity one client may hold. The rest lets other clients start without waiting.
func OwnerLimit(capacity int64) int64 { return capacity - capacity/4 }
