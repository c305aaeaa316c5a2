package roundtrip

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func at(ctx context.Context, distance time.Duration) context.Context {
	ctx = Measuring(ctx)
	Note(ctx, distance)
	return ctx
}

func TestMapEndsLikeALoop(t *testing.T) {
	for _, distance := range []time.Duration{0, far, 100 * time.Millisecond, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			items := []int{0, 1, 2, 3, 4, 5, 6, 7}
			got, err := Map(at(t.Context(), distance), items, func(_ context.Context, n int) (int, error) {
				time.Sleep(time.Duration(len(items)-n) * time.Second) // Later items end first.
				if n >= 3 {
					return 0, fmt.Errorf("item %d", n)
				}
				return 10 * n, nil
			})
			if !slices.Equal(got, []int{0, 10, 20}) || err == nil || err.Error() != "item 3" {
				t.Errorf("at %v: %v, %v", distance, got, err)
			}
		})
	}
}

func TestWidthFollowsTheDistance(t *testing.T) {
	for distance, waves := range map[time.Duration]time.Duration{time.Millisecond: 100, 100 * time.Millisecond: 2, time.Minute: 2} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			Each(at(t.Context(), distance), make([]int, 100), func(ctx context.Context, _ *int) {
				if Width(ctx) != 1 {
					t.Errorf("at %v, a nested width is %d", distance, Width(ctx))
				}
				time.Sleep(time.Second)
			})
			if took := time.Since(began); took != waves*time.Second {
				t.Errorf("at %v: %v, want %d s", distance, took, waves)
			}
		})
	}
}

func TestMapFinishesInTurnUnderALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slot := make(chan struct{}, 1)
		items := []int{0, 1, 2, 3, 4, 5, 6, 7}
		got, err := Map(at(t.Context(), 100*time.Millisecond), items, func(_ context.Context, n int) (int, error) {
			select {
			case slot <- struct{}{}:
			default:
				return 0, fmt.Errorf("item %d: too many requests", n)
			}
			time.Sleep(time.Second)
			<-slot
			return n, nil
		})
		if !slices.Equal(got, items) || err != nil {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
