package authn

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestAddressesTakeTurnsAtHashing(t *testing.T) {
	s := newService(t, plainJAAS+PlainModule+` required user_pat="p";`, `sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a]`)
	from := func(addr string) memory.Owner { return memory.OwnerOf(Anonymous.String(), netip.MustParseAddr(addr)) }
	synctest.Test(t, func(t *testing.T) {
		const guesses = 100
		s.hashing = memory.NewSlots(1)
		busy := s.hashing.Reserve(1)
		var wg sync.WaitGroup
		var rejected atomic.Int32
		for range guesses {
			wg.Go(func() {
				if _, err := s.VerifyPassword(from("192.0.2.1"), "admin", "x"); err != nil {
					rejected.Add(1)
				}
			})
		}
		synctest.Wait()
		wg.Go(func() {
			if _, err := s.VerifyPassword(from("192.0.2.2"), "admin", "a"); err != nil || rejected.Load() == guesses {
				t.Errorf("the login ended with %v after %d guesses from another address", err, rejected.Load())
			}
		})
		synctest.Wait()
		busy.Release()
		wg.Wait()
	})
}
