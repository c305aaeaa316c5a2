package transactions

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestTheMinuteBeginsWithTheLastFault: what clients wait for does not put it off, and what is open again counts.
func TestTheMinuteBeginsWithTheLastFault(t *testing.T) {
	for _, c := range []struct {
		name         string
		writers      time.Duration // when they have ended
		opened, free time.Duration // from when to when a transaction is open
		good         bool
	}{
		{"soon free", 5 * time.Second, 0, 20 * time.Second, true},
		{"writers have patience", 3 * time.Minute, 0, 20 * time.Second, true},
		{"free when the writers have ended, and too late", 85 * time.Second, 0, 80 * time.Second, false},
		{"free at first", 85 * time.Second, time.Second, 80 * time.Second, false},
		{"never free", time.Second, 0, time.Hour, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				healed := time.Now()
				var writers sync.WaitGroup
				writers.Go(func() { time.Sleep(c.writers) })
				err := until("free", healed, ended(&writers), func(context.Context) error {
					if at := time.Since(healed); at >= c.opened && at < c.free {
						return errors.New("held back")
					}
					return nil
				})
				if took := time.Since(healed); (err == nil) != c.good || c.good && took < c.writers {
					t.Errorf("%v after %s", err, took)
				}
				writers.Wait()
			})
		})
	}
}
