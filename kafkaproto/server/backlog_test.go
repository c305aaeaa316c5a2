package server

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// sendInBackground writes frames until they are sent or the connection is closed.
func (c *client) sendInBackground(count int, body []byte) {
	go func() {
		for range count {
			if _, err := c.Write(frame(body)); err != nil {
				return
			}
		}
	}()
}

func TestEarliestSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var age atomic.Int64
		s := newServer(t, func(r *Request) {
			age.Store(int64(r.Received.Sub(r.EarliestSent())))
			held, _ := time.ParseDuration(string(r.Frame))
			time.Sleep(held)
			echo(r)
		}, Options{})
		c := pipe(t, s)

		for i, step := range []struct {
			pause time.Duration
			held  string
			want  time.Duration
		}{
			{time.Second, "3s", 0},
			{0, "2s", 3 * time.Second},
			{time.Second, "0s", 4 * time.Second},
			{5 * time.Second, "5m", 0},
			{0, "0s", maxBacklogAge},
		} {
			time.Sleep(step.pause)
			c.send([]byte(step.held))
			c.want(step.held)
			if got := time.Duration(age.Load()); got != step.want {
				t.Errorf("request %d may have waited for %v, want %v", i, got, step.want)
			}
		}
	})
}

func TestCatchUp(t *testing.T) {
	const frames = 100
	for name, c := range map[string]struct {
		oneWay       bool
		held, muted  time.Duration
		size         int
		served, left int
	}{
		"a slow handler":            {oneWay: true, held: 5 * time.Millisecond, size: 10, served: frames},
		"a quota":                   {oneWay: true, muted: time.Hour, size: 10, served: frames},
		"a client that never stops": {oneWay: true, muted: time.Hour, size: maxBacklogBytes / 36, served: 37},
		"too slow a handler":        {oneWay: true, held: 300 * time.Millisecond, size: 10, served: 4, left: 1},
		"a client that retries":     {muted: time.Hour, size: 10, served: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var served atomic.Int64
				s := newServer(t, func(r *Request) {
					served.Add(1)
					r.Conn.SetOneWay(c.oneWay)
					r.Conn.Mute(c.muted)
					time.Sleep(c.held)
					r.NoReply()
					r.Recycle()
				}, Options{})
				pipe(t, s).sendInBackground(frames, make([]byte, c.size))
				synctest.Wait()

				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				left := s.CatchUp(ctx)
				synctest.Wait()
				if left != c.left || served.Load() != int64(c.served) {
					t.Errorf("%d connections are behind after %d requests, want %d after %d", left, served.Load(), c.left, c.served)
				}
			})
		})
	}
}

func TestCatchUpDoesNotWaitForASteadyClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, func(r *Request) {
			r.Conn.SetOneWay(true)
			r.NoReply()
			r.Recycle()
		}, Options{})
		c := pipe(t, s)

		var sending sync.WaitGroup
		defer sending.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		sending.Go(func() {
			for ctx.Err() == nil {
				c.send([]byte("record"))
				time.Sleep(catchUpPoll * 3 / 7)
			}
		})
		synctest.Wait()

		if left := s.CatchUp(ctx); left > 0 {
			t.Error("a client without a backlog counts as behind")
		}
	})
}

func TestCatchUpWaitsWithinAFrameOnlyWhileBytesArrive(t *testing.T) {
	const size = 4 * smallFrame
	for name, c := range map[string]struct {
		pieces int
		served int64
	}{
		"a slow client":      {pieces: 4, served: 2},
		"a suspended client": {pieces: 2, served: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var served atomic.Int64
				s := newServer(t, func(r *Request) {
					served.Add(1)
					r.Conn.SetOneWay(true)
					r.NoReply()
					r.Recycle()
				}, Options{})
				client := pipe(t, s)
				client.send([]byte("record"))

				var sending sync.WaitGroup
				defer sending.Wait()
				sending.Go(func() {
					for _, piece := range slices.Collect(slices.Chunk(frame(make([]byte, size-4)), size/4))[:c.pieces] {
						if _, err := client.Write(piece); err != nil {
							t.Error(err)
						}
						time.Sleep(slowFrame / 2)
					}
				})
				synctest.Wait()

				ctx, cancel := context.WithTimeout(t.Context(), 3*slowFrame)
				defer cancel()
				if left := s.CatchUp(ctx); left > 0 || served.Load() != c.served {
					t.Errorf("%d connections are behind after %d requests, want none after %d", left, served.Load(), c.served)
				}
			})
		})
	}
}

func TestShutdownWarnsOfUnreadRecords(t *testing.T) {
	var log lines
	s := startServer(t, func(r *Request) {
		r.Conn.SetOneWay(true)
		r.Conn.Mute(time.Hour)
		echo(r)
	}, Options{Logger: log.logger()})

	c := dial(t, s)
	c.send([]byte("first"), make([]byte, 2*readMax))
	c.want("first")
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if all := strings.Join(log.all(), "\n"); !strings.Contains(all, "its last records are lost") {
		t.Errorf("the log has no warning: %s", all)
	}
}

// TestOneWayFramesPassThoseThatWait fills the budget with frames that stay in their handlers, as in a wait for admission.
func TestOneWayFramesPassThoseThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var served atomic.Int64
		s := newServer(t, func(r *Request) {
			if r.Frame[0] == 0 {
				r.Await(nil)
			} else {
				r.Conn.SetOneWay(true)
				served.Add(1)
			}
			r.NoReply()
			r.Recycle()
		}, Options{InflightBytes: 16 << 20})

		writer := pipe(t, s)
		writer.send([]byte{1})
		for range 40 {
			pipe(t, s).sendInBackground(1, make([]byte, 512<<10))
			synctest.Wait()
		}
		if !s.OpenConns()[0].BudgetExhausted() {
			t.Fatal("no frame waits for memory")
		}

		body := make([]byte, 100<<10)
		body[0] = 1
		writer.sendInBackground(10, body)
		synctest.Wait()
		if served.Load() != 11 {
			t.Errorf("%d of 11 requests have been served", served.Load())
		}
	})
}
