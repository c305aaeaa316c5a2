package authn

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestAddressesTakeTurnsAtHashing(t *testing.T) {
	s := newService(t, plainJAAS+PlainModule+` required user_pat="p";`, `sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a]`)
	from := func(addr string) context.Context {
		return memory.WithOwner(context.Background(), memory.OwnerOf(Anonymous.String(), netip.MustParseAddr(addr)))
	}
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

func TestWaitForHashingEnds(t *testing.T) {
	s := newService(t, plainJAAS+PlainModule+` required user_pat="p";`, `sluice.bootstrap.scram=SCRAM-SHA-256=[name=admin,password=a]`)
	synctest.Test(t, func(t *testing.T) {
		s.hashing = memory.NewSlots(1)
		s.hashing.Reserve(1)
		for cancelAfter, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: 25 * time.Second} {
			ctx, cancel := context.WithCancel(t.Context())
			timer, started := time.AfterFunc(cancelAfter, cancel), time.Now()
			if _, err := s.VerifyPassword(ctx, "admin", "a"); !errors.Is(err, memory.ErrFull) || time.Since(started) != want {
				t.Errorf("got %v after %v, want a full pool after %v", err, time.Since(started), want)
			}
			timer.Stop()
			cancel()
		}
	})
}
