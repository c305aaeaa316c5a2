package hostwatch

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/network"
)

// link is a network whose dials take a set time and have a set result.
type link struct {
	network.Network
	takes time.Duration
	err   error
	fars  chan net.Conn
}

const never = 24 * time.Hour

func (l *link) Dial(ctx context.Context, dialer net.Dialer, _ string) (net.Conn, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(cmp.Or(dialer.Timeout, 2*never)):
		return nil, os.ErrDeadlineExceeded
	case <-time.After(l.takes):
	}
	if l.err != nil {
		return nil, l.err
	}

	near, far := net.Pipe()
	select {
	case l.fars <- far:
	default:
	}
	return near, nil
}

type fixture struct {
	t       *testing.T
	link    *link
	watched *watcher
}

func inBubble(t *testing.T, name string, body func(*testing.T, fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := &link{takes: time.Millisecond, fars: make(chan net.Conn, 1)}
			body(t, fixture{t: t, link: l, watched: new(Memory).Watch(l).(*watcher)})
		})
	})
}

func (f fixture) setDials(takes time.Duration, err error) {
	f.watched.mu.Lock() // A probe takes this lock before it dials.
	defer f.watched.mu.Unlock()

	f.link.takes = takes
	f.link.err = err
}

func (f fixture) dial(address string) (near, far net.Conn) {
	near, err := f.watched.Dial(f.t.Context(), net.Dialer{}, address)
	must(f.t, err)
	f.t.Cleanup(func() { _ = near.Close() })
	return near, <-f.link.fars
}

func (f fixture) dialFails(address string, within time.Duration) {
	began := time.Now()
	if _, err := f.watched.Dial(f.t.Context(), net.Dialer{}, address); err == nil || time.Since(began) > within {
		f.t.Fatalf("the dial returned %v after %v", err, time.Since(began))
	}
}

func (f fixture) timesOut(transfer func([]byte) (int, error), least, most time.Duration) {
	began := time.Now()
	_, err := transfer(make([]byte, 1))
	if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took < least || took > most {
		f.t.Fatalf("got %v after %v, want a timeout after %v to %v", err, took, least, most)
	}
}

// receive reads a response whose bytes arrive at an interval.
func (f fixture) receive(near, far net.Conn, bytes int, interval time.Duration) {
	go func() {
		for range bytes {
			time.Sleep(interval)
			_, _ = far.Write([]byte{0}) // The reader reports a failure.
		}
	}()

	_, err := io.ReadFull(near, make([]byte, bytes))
	must(f.t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestVanishedMachine(t *testing.T) {
	inBubble(t, "all connections fail", func(_ *testing.T, f fixture) {
		busy, _ := f.dial("broker")
		idle, _ := f.dial("seed")
		f.setDials(never, nil)

		f.timesOut(busy.Read, 4*time.Second, 6*time.Second)
		f.timesOut(idle.Write, 0, 0)
		f.dialFails("seed", time.Second)
	})

	inBubble(t, "no route during a write", func(_ *testing.T, f fixture) {
		c, _ := f.dial("broker")
		f.setDials(0, syscall.EHOSTUNREACH)
		f.timesOut(c.Write, 4*time.Second, 6*time.Second)
	})

	inBubble(t, "first connection", func(_ *testing.T, f fixture) {
		f.dial("seed")
		f.setDials(20*time.Second, nil)
		f.dialFails("broker", 7*time.Second)
		f.dialFails("broker", time.Second)

		time.Sleep(avoidFor)
		f.dial("broker")
	})

	inBubble(t, "bootstrap server", func(t *testing.T, f fixture) {
		f.setDials(never, nil)
		if _, err := f.watched.Dial(t.Context(), net.Dialer{Timeout: 5 * time.Second}, "seed"); err == nil {
			t.Fatal("the dial succeeded")
		}
		f.dialFails("seed", 2*time.Second)
	})

	inBubble(t, "a retry has its whole timeout", func(_ *testing.T, f fixture) {
		first, _ := f.dial("broker")
		f.setDials(never, nil)
		f.timesOut(first.Read, 4*time.Second, 6*time.Second)

		f.setDials(time.Millisecond, nil)
		near, far := f.dial("broker")
		f.setDials(never, nil)
		f.receive(near, far, 1, 50*time.Second)
		f.timesOut(near.Read, 4*time.Second, 20*time.Second)
	})
}

func TestLiveBrokerKeepsItsConnections(t *testing.T) {
	inBubble(t, "long request", func(_ *testing.T, f fixture) {
		near, far := f.dial("broker")
		f.receive(near, far, 1, 5*time.Minute)
	})

	inBubble(t, "throttled writer", func(t *testing.T, f fixture) {
		near, far := f.dial("broker")
		time.AfterFunc(time.Minute, func() { _, _ = io.Copy(io.Discard, far) })
		_, err := near.Write(make([]byte, 1<<20))
		must(t, err)
	})

	inBubble(t, "slow dials", func(_ *testing.T, f fixture) {
		f.setDials(8*time.Second, nil)
		f.dial("seed")
		near, far := f.dial("broker")
		f.receive(near, far, 1, time.Minute)
	})

	inBubble(t, "a large response fills the link", func(_ *testing.T, f fixture) {
		near, far := f.dial("broker")
		f.setDials(never, nil)
		f.receive(near, far, 30, 4*time.Second)
	})

	inBubble(t, "outage while idle", func(_ *testing.T, f fixture) {
		near, far := f.dial("broker")
		f.setDials(never, nil)
		time.Sleep(time.Minute)
		f.receive(near, far, 1, time.Second)
	})

	for _, failure := range []error{syscall.ECONNREFUSED, syscall.EMFILE} {
		inBubble(t, failure.Error(), func(_ *testing.T, f fixture) {
			near, far := f.dial("broker")
			f.setDials(time.Millisecond, failure)
			f.receive(near, far, 1, time.Minute)
		})
	}
}

func TestClusterDecidesOnASilentProcess(t *testing.T) {
	inBubble(t, "listed", func(_ *testing.T, f fixture) {
		f.watched.dropped = func(context.Context, string) bool { return false }
		near, far := f.dial("broker")
		f.receive(near, far, 1, 5*time.Minute)
	})

	inBubble(t, "dropped late", func(_ *testing.T, f fixture) {
		began := time.Now()
		f.watched.dropped = func(_ context.Context, address string) bool {
			return address == "broker" && time.Since(began) > 9*time.Second
		}
		near, _ := f.dial("broker")
		f.timesOut(near.Read, 9*time.Second, 12*time.Second)
	})
}
