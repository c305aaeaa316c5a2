package server

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowSenderGivesWay has one user send the beginnings of large frames, and then a little each second.
func TestSlowSenderGivesWay(t *testing.T) {
	for _, c := range []struct {
		name            string
		perSecond, size int
		within          time.Duration
	}{
		{"room is left for others", 4 << 10, 100 << 10, 0},
		{"stalled", 4 << 10, 3 << 20, 2 * slowFrame},
		{"slow", 100 << 10, 1 << 20, 2 * slowFrame},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, func(r *Request) {
				if len(r.Frame) == 1 {
					r.Conn.ChargeTo(user(int(r.Frame[0])))
				}
				r.ReplyBuf([]byte("done"), nil)
			}, Options{InflightBytes: 1 << 20})
			login := func(user byte) *client {
				conn := pipe(t, s)
				conn.send([]byte{user})
				conn.want("done")
				return conn
			}
			var senders sync.WaitGroup
			for range 3 {
				slow := login(1)
				senders.Go(func() {
					_, err := slow.Write(frame(make([]byte, 16<<20))[:5<<20])
					for i := 0; i < 10 && err == nil; i++ {
						time.Sleep(time.Second)
						_, err = slow.Write(make([]byte, c.perSecond))
					}
				})
				synctest.Wait()
			}
			other, started := login(2), time.Now()
			other.send(make([]byte, c.size))
			if other.want("done"); time.Since(started) > c.within {
				t.Errorf("%s: another user waited %v", c.name, time.Since(started))
			}
			senders.Wait()
		})
	}
}

func TestFrameWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parked := make(chan *Request, 1)
		s := newServer(t, func(r *Request) { parked <- r }, Options{InflightBytes: 100 << 10, StallTimeout: time.Second})
		pipe(t, s).send(make([]byte, 1<<20))
		defer (<-parked).NoReply()
		late, started := pipe(t, s), time.Now()
		if _, err := late.Write(frame(make([]byte, 1<<20))); err == nil || time.Since(started) > (frameWaits+1)*time.Second {
			t.Errorf("got %v after %v", err, time.Since(started))
		}
	})
}

func TestContextEndsWhileHandlerRuns(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports the state of a socket")
	}
	serving, release := make(chan *Request), make(chan struct{})
	c := dial(t, startServer(t, func(r *Request) {
		serving <- r
		<-release
		r.NoReply()
	}, Options{}))
	defer close(release)
	c.send([]byte("slow"), []byte("unread"))
	ctx := (<-serving).Conn.Context()
	if ctx.Err() != nil {
		t.Fatal("the context has ended before the connection")
	}
	c.Close()
	eventually(t, "canceled", func() bool { return ctx.Err() != nil })
}
