package server

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCloseUnanswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		s := newServer(t, func(r *Request) {
			switch string(r.Frame) {
			case "parked":
				return
			case "blocked", "recent":
				<-release
			}
			echo(r)
		}, Options{})
		idle, parked, blocked, recent := pipe(t, s), pipe(t, s), pipe(t, s), pipe(t, s)
		idle.send([]byte("before"))
		idle.want("before")
		parked.send([]byte("parked"))
		blocked.send([]byte("blocked"))
		time.Sleep(time.Second)
		cutoff := time.Now()
		recent.send([]byte("recent"))
		synctest.Wait()

		s.CloseUnanswered(cutoff, "closed by the test")
		parked.wantEnd()
		blocked.wantEnd()
		if waited := time.Since(cutoff); waited > 0 {
			t.Errorf("the connections were closed after %s", waited)
		}
		close(release)
		recent.want("recent")
		idle.send([]byte("after"))
		idle.want("after")
	})
}
