package server

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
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

func TestCatchUpWaitsOnlyBrieflyForTheNetwork(t *testing.T) {
	const size = 4 * smallFrame
	for name, c := range map[string]struct {
		pieces int
		pause  time.Duration
		served int64
	}{
		"a distant client":   {pieces: 4, pause: slowClient / 4, served: 2},
		"a slow client":      {pieces: 4, pause: slowClient * 3 / 4, served: 1},
		"a suspended client": {pieces: 2, pause: slowClient / 4, served: 1},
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
						time.Sleep(c.pause)
					}
				})
				synctest.Wait()

				ctx, cancel := context.WithTimeout(t.Context(), slowClient+time.Second)
				defer cancel()
				if left := s.CatchUp(ctx); left > 0 || served.Load() != c.served {
					t.Errorf("%d connections are behind after %d requests, want none after %d", left, served.Load(), c.served)
				}
			})
		})
	}
}

// A client that keeps writing has more records than it had at the call.
func TestCatchUpOwesOnlyWhatTheSocketsHeld(t *testing.T) {
	const size = 1 << 20
	for within, want := range map[time.Duration]int{3 * time.Second: 1, 20 * time.Second: 0} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t, func(r *Request) {
				r.Conn.SetOneWay(true)
				time.Sleep(time.Second)
				r.NoReply()
				r.Recycle()
			}, Options{})

			network := memnet.New()
			ln, err := network.Host("broker").Listen(net.ListenConfig{}, "127.0.0.1:1")
			if err != nil {
				t.Fatal(err)
			}
			client, err := network.Host("client").Dial(t.Context(), net.Dialer{}, "127.0.0.1:1")
			if err != nil {
				t.Fatal(err)
			}
			accepted, err := ln.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if err := s.ServeConn("plain", accepted); err != nil {
				t.Fatal(err)
			}

			var sending sync.WaitGroup
			defer sending.Wait()
			defer func() { _ = client.Close() }()
			sending.Go(func() {
				for failed := error(nil); failed == nil; {
					_, failed = client.Write(frame(make([]byte, size)))
				}
			})
			time.Sleep(time.Second / 2)

			ctx, cancel := context.WithTimeout(t.Context(), within)
			defer cancel()
			if left := s.CatchUp(ctx); left != want {
				t.Errorf("%d connections are behind after %v, want %d", left, within, want)
			}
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
