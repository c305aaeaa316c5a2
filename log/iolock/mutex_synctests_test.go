//go:build synctests

package iolock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestClockAdvancesWhileGoroutinesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const holders = 20
		var m Mutex
		m.Lock() // A lock may be held during the switch.
		BlockDurably()

		began := time.Now()
		var running sync.WaitGroup
		for range holders {
			running.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Second)
			})
		}

		synctest.Wait()
		m.Unlock()
		running.Wait()
		if took := time.Since(began); took != holders*time.Second {
			t.Errorf("%d holders of a second each took %v", holders, took)
		}
	})
}
