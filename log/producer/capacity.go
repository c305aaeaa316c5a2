package producer

import (
	"github.com/sluicelog/sluice/kafkaproto/capacity"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Capacity returns the use of Options.MaxProducers.
func (s *State) Capacity() capacity.Use {
	tracked := max(s.Len(), len(s.verifications))
	use := capacity.Use{Limit: capacity.PartitionProducers, Used: int64(tracked), Max: int64(s.o.MaxProducers)}

	// Admit stops a limited user before the table is full, once it has added as many producers as are free.
	free := s.o.MaxProducers - tracked
	for _, added := range s.senders.count {
		if added > 0 {
			use.Max = min(use.Max, int64(tracked+max(free-added+1, 0)/2))
		}
	}

	if use.Near() {
		use.User = s.largestPayer()
	}
	return use
}

// largestPayer returns "" if the producers of unknown users, as after a failover, far outweigh those of any known one.
func (c *charges) largestPayer() string {
	payers := capacity.Tally{}
	for _, a := range c.accounts[1:] {
		payers[a.user.name] += a.bytes
	}

	user, bytes := payers.Largest()
	if bytes < c.accounts[0].bytes/10 {
		return ""
	}
	return user
}

// UserCapacity reports the memory of each user's producers in the process. allowance returns the bytes at which a
// limited user is rejected, or 0 for no limit.
func UserCapacity(allowance func(used int64) int64, sink capacity.Sink) {
	room := memory.StateRoom()
	free := memory.Limit()/2 - total.Bytes()

	byUser.Lock()
	defer byUser.Unlock()
	for name, user := range byUser.bytes {
		used := user.Load()
		most := max(used+room, (used+free)/2, memory.Limit()/assuredPart) // where admitBytes rejects any user
		if own := allowance(used); own > 0 && user.limited {
			most = min(most, own)
		}
		sink(capacity.Use{Limit: capacity.UserProducers, Used: used, Max: most, User: name})
	}
}
