package quorum

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// delayedStream waits before each read.
type delayedStream struct {
	io.ReadCloser
	cancelled <-chan struct{}
	delay     time.Duration
}

func (s delayedStream) Read(b []byte) (int, error) {
	select {
	case <-s.cancelled:
		return 0, context.Canceled
	case <-time.After(s.delay):
		return s.ReadCloser.Read(b)
	}
}

func TestOnlyASilentTransferOfAnImageIsRepeated(t *testing.T) {
	for delay, transfers := range map[time.Duration]int{time.Hour: 2, commandTimeout - time.Second: 1} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric(t, 3)
				defer f.close()
				f.values["metadata.log.max.record.bytes.between.snapshots"], f.firstImageDelay = "3000", delay
				f.startAll()
				f.voters(3, 0)
				away := f.brokers[2]
				away.stop()
				c := f.leader().controller()
				for i := range 60 {
					if err := made(c.Do(createCmd(fmt.Sprint("t", i)))); err != nil {
						t.Fatal(err)
					}
					time.Sleep(100 * time.Millisecond)
				}
				f.until("the log start has moved", func() bool { return c.rep.p.LogStart() > 20 })

				away.start()
				time.Sleep(10 * time.Minute)
				if topics, n := away.controller().Image().TopicCount(), f.callCount(MethodImage); topics != 60 || n != transfers {
					t.Errorf("the broker knows %d topics after %d transfers, want 60 after %d", topics, n, transfers)
				}
			})
		})
	}
}
