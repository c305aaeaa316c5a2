package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parked := make(chan *Request, 1)
		s := newServer(t, func(r *Request) {
			if err := r.Reserve(int64(memory.MaxDecoded())); err != nil {
				r.Fail(err.Error())
			} else if string(r.Frame) == "park" {
				parked <- r
			} else {
				echo(r)
			}
		}, Options{StallTimeout: time.Second})
		holder, late, patient := pipe(t, s), pipe(t, s), pipe(t, s)
		holder.send([]byte("first"), []byte("park")) // the second needs the memory of the first response
		holder.want("first")
		r := <-parked
		late.send([]byte("times out"))
		late.wantEnd()
		patient.send([]byte("waits"))
		synctest.Wait()
		r.Conn.Close()
		echo(r) // dropped
		patient.want("waits")
		synctest.Wait()
		if n := memory.Requests.Used(); n != 0 {
			t.Errorf("%d bytes are still reserved", n)
		}
	})
}

func TestLoggedClientTextIsTruncated(t *testing.T) {
	var logged lines
	c := pipe(t, newServer(t, func(r *Request) {
		r.Conn.Warn("kind", "rejected", "client_id", string(r.Frame))
		r.Fail(string(r.Frame))
	}, Options{Logger: logged.logger()}))
	c.send([]byte(strings.Repeat("€", 10_000)))
	c.wantEnd()
	if text := strings.Join(logged.all(), "\n"); len(text) > 1500 || strings.Count(text, "€... (30000 bytes)") != 2 {
		t.Errorf("logged %d bytes: %.1500s", len(text), text)
	}
}

func TestResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		aside := make(chan *Request, 2)
		c := pipe(t, newServer(t, func(r *Request) { aside <- r }, Options{}))
		c.send([]byte("first"), []byte("second"))
		first, second := <-aside, <-aside

		first.Conn.Mute(time.Second)
		began := time.Now()
		if !first.Resume() || time.Since(began) != time.Second {
			t.Errorf("on a connection that is muted for 1s, the request resumed after %v", time.Since(began))
		}
		echo(first)
		c.want("first")

		second.Conn.Close()
		if second.Resume() {
			t.Error("a request of a closed connection resumed")
		}
		echo(second)
	})
}
