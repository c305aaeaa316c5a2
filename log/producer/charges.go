package producer

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Payer is a Sender whose producers are limited by their memory, summed over all partitions (P9).
type Payer interface {
	// Allowance returns the user and its bytes, which are 0 for no limit. A user that borrows may also use memory.StateRoom.
	Allowance() (user string, bytes int64, borrows bool)
}

// assuredPart is the part of the memory that a user gets even if the producers of followers have taken all that was free.
const assuredPart = 1024

// The charges of all counted States. Like the memory budget, they belong to the process.
var (
	total  = memory.NewState("producers")
	byUser = struct {
		sync.Mutex
		bytes map[string]*userBytes
	}{bytes: map[string]*userBytes{}}
)

// userBytes is what one user's producers take in the process. It needs no lock, because any write may pack a producer.
type userBytes struct {
	atomic.Int64
	name    string
	limited bool // at its last new producer; byUser guards it
}

// account is what one user's producers take in a State.
type account struct {
	user  *userBytes
	bytes int64
}

func (a account) post() {
	if total.Add(a.bytes); a.user == nil || a.user.Add(a.bytes) != 0 {
		return
	}
	byUser.Lock()
	defer byUser.Unlock()
	if byUser.bytes[a.user.name] == a.user { // A producer that was admitted meanwhile counts only towards the total.
		delete(byUser.bytes, a.user.name)
	}
}

// charges is the accounts of a State. A payer is an index into them. Payer 0 is nobody: a batch does not name its user, so
// a follower and a replay do not know it.
type charges struct {
	accounts []account
	counted  bool
	admitted kafkaproto.ProducerID // the last new producer that passed Admit
	payer    int32                 // of admitted
}

func (c *charges) charge(payer int32, bytes int64) {
	if c.accounts[payer].bytes += bytes; c.counted {
		account{c.accounts[payer].user, bytes}.post()
	}
}

// SetCounted adds the memory of the state to that of the process, or removes it. A log counts its state until it is closed.
func (s *State) SetCounted(counted bool) {
	if counted == s.counted {
		return
	}
	s.counted = counted
	for _, a := range s.accounts {
		if !counted {
			a.bytes = -a.bytes
		}
		a.post()
	}
}

// Replaces counts the state instead of old, if that was counted, and returns it.
func (s *State) Replaces(old *State) *State {
	counted := old.counted
	old.SetCounted(false)
	s.SetCounted(counted)
	return s
}

// admitBytes applies P9 to a new producer, and notes its payer.
func (c *charges) admitBytes(id kafkaproto.ProducerID, from Payer) error {
	const remedy = "reuse producers, lower producer.id.expiration.ms or raise"
	user, limit, borrows := from.Allowance()
	byUser.Lock()
	sum := cmp.Or(byUser.bytes[user], &userBytes{name: user})
	byUser.bytes[user] = sum
	sum.limited = limit > 0
	byUser.Unlock()
	used, crowded := sum.Load(), memory.StateRoom() <= 0
	if limit > 0 && used >= limit && (crowded || !borrows) {
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s has reached its limit for producer ids on this broker: %s "+
			"sluice.user.max.bytes (%d; 0 is no limit)", user, remedy, limit)
	}
	if free := memory.Limit()/2 - total.Bytes(); crowded && used >= max(free, memory.Limit()/assuredPart) {
		return kafkaproto.Faultf(kerr.PolicyViolation, "%s has its share of the memory that is left for producer ids on this broker: %s "+
			"sluice.memory.limit.bytes (%d)", user, remedy, memory.Limit())
	}
	i := slices.IndexFunc(c.accounts, func(a account) bool { return a.user == sum })
	if i < 0 {
		if i = 1 + slices.IndexFunc(c.accounts[1:], func(a account) bool { return a.bytes == 0 }); i == 0 {
			i, c.accounts = len(c.accounts), append(c.accounts, account{})
		}
		c.accounts[i].user = sum
	}
	c.admitted, c.payer = id, int32(i)
	return nil
}

// payerOf returns the payer of a producer's next entry or verification.
func (s *State) payerOf(id kafkaproto.ProducerID) int32 {
	if e, ok := s.get(id); ok {
		return e.payer
	}
	if id == s.admitted {
		return s.payer
	}
	return s.verifications[id].payer
}

func (s *State) endVerification(id kafkaproto.ProducerID) {
	if v, ok := s.verifications[id]; ok {
		delete(s.verifications, id)
		s.charge(v.payer, -verificationBytes)
	}
}
