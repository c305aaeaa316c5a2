package memory

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testPool = 64 << 20

func TestFullPoolDisconnectsOnlyStalledClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(testPool)
		stalled, reading, next := p.NewHold(), p.NewHold(), p.NewHold()
		stalled.Set(testPool / 2)
		stalled.AwaitClient(stalled.Release)
		time.Sleep(time.Minute)
		reading.Set(testPool / 4)
		if stalled.Bytes() == 0 {
			t.Fatal("a client was disconnected although the pool had room")
		}
		reading.AwaitClient(func() { t.Error("a client that reads was disconnected") })
		if err := next.Wait(t.Context(), testPool/2); err != nil || stalled.Bytes() != 0 {
			t.Errorf("got %v with %d bytes still stalled", err, stalled.Bytes())
		}
	})
}

func TestFullPoolRejectsLargeAndAdmitsSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(testPool)
		p.NewHold().Set(10 * testPool)
		var wg sync.WaitGroup
		started := time.Now()
		wg.Go(func() {
			if err := p.NewHold().Wait(t.Context(), testPool); !errors.Is(err, ErrFull) || time.Since(started) != maxWait {
				t.Errorf("large hold: %v after %v", err, time.Since(started))
			}
		})
		synctest.Wait()
		if err := p.NewHold().Wait(t.Context(), smallHold); err != nil || time.Since(started) != 0 {
			t.Errorf("small hold: %v after %v", err, time.Since(started))
		}
		wg.Wait()
	})
}

func TestGrowingHoldsAllFinishWithinThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(testPool)
		var wg sync.WaitGroup
		var inUse atomic.Int64
		for range 20 {
			wg.Go(func() {
				h := p.NewHold()
				defer h.Release()
				err := h.Run(t.Context(), func(context.Context) error {
					for range 5 {
						if err := h.Grow(testPool / 8); err != nil {
							return err
						}
						defer inUse.Add(-testPool / 8)
						if n := inUse.Add(testPool / 8); n > testPool {
							t.Errorf("%d bytes are in use", n)
						}
						time.Sleep(time.Millisecond)
					}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if p.Used() != 0 {
			t.Errorf("%d bytes are still charged", p.Used())
		}
	})
}

func TestCeilingCancelsTheWork(t *testing.T) {
	h := newPool(testPool).NewHold()
	h.SetCeiling(100)
	err := h.Run(t.Context(), func(ctx context.Context) error {
		if h.Grow(100) != nil || h.Grow(1) == nil || ctx.Err() == nil {
			t.Error("the ceiling did not end the attempt at 101 bytes")
		}
		return nil
	})
	if !errors.Is(err, ErrFull) || h.Bytes() != 0 {
		t.Errorf("got %v with %d bytes", err, h.Bytes())
	}
}
