package memory

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestOrderedReservationsFinish relies on synctest to detect a deadlock.
func TestOrderedReservationsFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 100
		shares := []*Share{{capacity: capacity, overtake: true}, {capacity: capacity}, {capacity: capacity}}
		var wg sync.WaitGroup
		for seed := range uint64(500) {
			wg.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				ctx := t.Context()
				if seed%3 == 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, time.Duration(random.IntN(500)))
					defer cancel()
				}
				for _, s := range shares[random.IntN(len(shares)):] {
					n := 1 + random.IntN(capacity*5/4)
					r, err := s.ReserveContext(ctx, n)
					if err != nil {
						return
					}
					defer r.Release()
					if used := s.Used(); used > int64(max(capacity, n)) {
						t.Errorf("%d bytes in use with a reservation of %d", used, n)
					}
					time.Sleep(time.Duration(random.IntN(5)))
					r.Shrink(random.Int64N(capacity))
				}
			})
		}
		wg.Wait()
		for i, s := range shares {
			if s.Used() != 0 || len(s.waiters) != 0 {
				t.Errorf("share %d: %d bytes and %d waiters left", i, s.Used(), len(s.waiters))
			}
		}
	})
}

func TestSmallReservationPassesOnlyIfAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, overtake := range []bool{false, true} {
			s := &Share{capacity: 10, overtake: overtake}
			first := s.Reserve(5)
			go s.Reserve(10)
			synctest.Wait()
			small, passed := s.TryReserve(1)
			small.Release()
			first.Release()
			if passed != overtake || s.Used() != 10 {
				t.Errorf("overtake %v: passed %v, %d bytes in use", overtake, passed, s.Used())
			}
		}
	})
}
