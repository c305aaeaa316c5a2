package memory

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var alice, bob = OwnerOf("User:alice", netip.Addr{}), OwnerOf("User:bob", netip.Addr{})

func holdOf(p *Pool, o Owner, n int) *Hold {
	h := p.NewHold()
	h.SetOwner(o)
	h.Set(n)
	return h
}

func TestSlowReadersGiveWayToAnotherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(testPool)
		var wg sync.WaitGroup
		for range 4 {
			slow := holdOf(p, alice, testPool/4)
			wg.Go(func() {
				for range 30 {
					slow.AwaitClient(slow.Release)
					time.Sleep(maxStall / 2)
				}
			})
		}
		if err := holdOf(p, alice, 0).Wait(t.Context(), testPool/4); !errors.Is(err, ErrFull) {
			t.Errorf("an owner displaced its own readers: %v", err)
		}
		for range 10 {
			wg.Go(func() { _ = holdOf(p, alice, 0).Wait(t.Context(), testPool/2) })
		}
		synctest.Wait()
		if err := holdOf(p, bob, 0).Wait(t.Context(), testPool/4); err != nil || p.Used() != testPool {
			t.Errorf("got %v with %d bytes in use, want one reader replaced", err, p.Used())
		}
		wg.Wait()
	})
}

func TestOneOwnerCannotOverdrawThePoolForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(testPool)
		for range 4 {
			holdOf(p, alice, testPool/2).AwaitClient(func() {})
		}
		for range 2 {
			if !p.Overdrawn(alice) || p.Overdrawn(bob) {
				t.Error("only the owner of the unread responses should lose further ones")
			}
			holdOf(p, bob, testPool/2).AwaitClient(func() {})
		}
		if !p.Overdrawn(bob) {
			t.Error("the other owners have no limit")
		}
	})
}

func TestWaitForShareEndsWithItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := &Share{capacity: 1}, newPool(testPool).NewHold()
		s.Reserve(1)
		ctx, cancel := context.WithCancel(WithHold(t.Context(), h))
		started := time.Now()
		err := h.Run(ctx, func(ctx context.Context) error {
			_, _ = s.ReserveFor(ctx, 1) // Run must fail even if the work hides the error.
			return nil
		})
		if !errors.Is(err, ErrFull) || time.Since(started) != maxWait {
			t.Errorf("got %v after %v", err, time.Since(started))
		}
		time.AfterFunc(time.Second, cancel)
		if _, err := s.ReserveFor(ctx, 1); !errors.Is(err, ErrFull) || time.Since(started) != maxWait+time.Second {
			t.Errorf("got %v after %v", err, time.Since(started))
		}
	})
}
