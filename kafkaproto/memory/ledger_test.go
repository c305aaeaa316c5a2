package memory

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func asUser(ctx context.Context, n int) context.Context {
	return WithOwner(ctx, OwnerOf(fmt.Sprint("User:", n), netip.Addr{}))
}

// TestFloodDelaysOthersByOneTurn has users flood a share with work of one second. However long their queues are,
// another user waits for about one turn of each, and not at all for small work beside a single flood.
func TestFloodDelaysOthersByOneTurn(t *testing.T) {
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			s, floods := &Share{capacity: 100}, 1+random.IntN(3)
			var wg sync.WaitGroup
			for i := range 50 * floods {
				n := 1 + random.IntN(150)
				wg.Go(func() {
					r, _ := s.ReserveContext(asUser(t.Context(), i%floods), n)
					time.Sleep(time.Second)
					r.Release()
				})
			}
			for range 10 {
				time.Sleep(time.Duration(1+random.IntN(999)) * time.Millisecond)
				n, allowed, started := 1+random.IntN(1<<random.IntN(9)), time.Duration(floods)*time.Second, time.Now()
				if floods == 1 && n <= 25 {
					allowed = 0
				}
				r, _ := s.ReserveContext(asUser(t.Context(), -1), n)
				if waited := time.Since(started); waited > allowed || s.Used() > 100 {
					t.Errorf("seed %d: %d bytes waited %v for %d floods, and %d are in use", seed, n, waited, floods, s.Used())
				}
				r.Release()
			}
			if wg.Wait(); s.Used() != 0 || len(s.ledger.accounts) != 0 {
				t.Errorf("seed %d: %d bytes and %d accounts are left", seed, s.Used(), len(s.ledger.accounts))
			}
		})
	}
}

func TestWaitOfRequestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSlots(1)
		held, started := s.Reserve(1), time.Now()
		if _, err := s.ReserveFor(asUser(t.Context(), 1), 1); !errors.Is(err, ErrFull) || time.Since(started) != longWait {
			t.Errorf("got %v after %v", err, time.Since(started))
		}
		if held.Release(); len(s.ledger.accounts) != 0 {
			t.Error("an account is left")
		}
	})
}

func TestUncontendedReservationDoesNotAllocate(t *testing.T) {
	s, ctx := NewSlots(4), asUser(t.Context(), 1)
	if n := testing.AllocsPerRun(100, func() {
		r, _ := s.ReserveFor(ctx, 1)
		r.Release()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
