package producer

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

type namedSender string

func (n namedSender) LimitedUser() string { return string(n) }
func (namedSender) Rejected(error)        {}

func TestAUserLeavesProducersToOthers(t *testing.T) {
	for _, verifying := range []bool{false, true} {
		s, id, end := New(Options{MaxProducers: 100, ExpirationMs: 1000}), kafkaproto.ProducerID(0), kafkaproto.Offset(0)
		add := func(user namedSender) bool {
			if verifying {
				return s.BeginVerification(Batch{Producer: id, Transactional: true, Sender: user}, false, 0) != 0
			}
			if s.Admit(id, user) != nil {
				return false
			}
			s.Append(Batch{Producer: id, BaseOffset: end}, 0)
			end++
			s.Commit(end)
			return true
		}
		fill := func(user namedSender, want int) {
			t.Helper()
			n := 0
			for id++; n < 200 && add(user); id++ {
				n++
			}
			if n != want {
				t.Fatalf("verifying %t: %s added %d producers, want %d", verifying, user, n, want)
			}
		}
		fill("a", 75)
		if s.Admit(1, namedSender("a")) != nil || s.Admit(id, namedSender("")) != nil || s.Admit(id, nil) != nil {
			t.Error("a known producer or a user without a limit is rejected")
		}
		fill("b", 13)
		s.Expire(999)
		fill("a", 0)
		s.senders = senders{} // a failover
		fill("a", 6)
		s.Expire(1000)
		fill("a", 75)
	}
}
