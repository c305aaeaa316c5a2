package server

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

const largestTestBuffer = 6 << 20

// fakeSocket has the largest buffer after any read while the kernel tunes it.
type fakeSocket struct {
	bytes, held int64
	demand      int // the bytes of each read
	locked      bool
	distance    time.Duration
	calls       int

	buffer receiveBuffer
}

func (s *fakeSocket) unread() int64 {
	s.calls++
	return s.held
}

func (s *fakeSocket) roundTrip() time.Duration {
	s.calls++
	return s.distance
}

func (s *fakeSocket) resize(size int64) bool {
	s.calls++
	s.bytes = size
	s.locked = true
	return true
}

func (s *fakeSocket) resumeTuning() { s.locked = false }

func (s *fakeSocket) read(b *bufferBudget, now time.Time) {
	b.noteRead(&s.buffer, s.demand, now)
	if !s.locked {
		s.bytes = largestTestBuffer
	}
}

func busySocket(b *bufferBudget, distance time.Duration, now time.Time) *fakeSocket {
	return socketWithDemand(b, distance, 8<<20, now)
}

func socketWithDemand(b *bufferBudget, distance time.Duration, demand int, now time.Time) *fakeSocket {
	s := &fakeSocket{bytes: initialBuffer, distance: distance, demand: demand}
	s.buffer.socket = s
	s.read(b, now)
	return s
}

// TestSocketsStayWithinTheirBudget has clients that fill their buffers at once, and a broker that seldom empties one.
func TestSocketsStayWithinTheirBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := newBufferBudget(rapid.Int64Range(16<<20, 128<<20).Draw(t, "limit"), largestTestBuffer)
		now := time.Unix(1e9, 0)
		var sockets []*fakeSocket

		for range 200 {
			now = now.Add(time.Duration(rapid.IntRange(0, 500).Draw(t, "ms")) * time.Millisecond)
			demand := smallFrame << rapid.IntRange(0, 8).Draw(t, "demand")
			if i := rapid.IntRange(0, 100).Draw(t, "connection"); i < len(sockets) {
				sockets[i].held = 0
				sockets[i].demand = demand
				sockets[i].read(b, now)
			} else {
				distance := time.Duration(rapid.IntRange(0, 150).Draw(t, "distance")) * time.Millisecond
				sockets = append(sockets, socketWithDemand(b, distance, demand, now))
			}

			var total int64
			for _, s := range sockets {
				s.held = max(s.held, s.bytes)
				total += s.held - initialBuffer
			}
			if total > b.limit*7/4 {
				t.Fatalf("the sockets hold %d bytes, with a budget of %d", total, b.limit)
			}
		}
	})
}

func TestDistantClientKeepsItsBuffer(t *testing.T) {
	for name, others := range map[string]struct {
		count    int
		distance time.Duration
		demand   int
	}{
		"beside heavy clients that are near":    {1000, 200 * time.Microsecond, 8 << 20},
		"beside light clients that are distant": {200, 80 * time.Millisecond, 100_000},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBufferBudget(64<<20, largestTestBuffer)
			now := time.Unix(1e9, 0)
			for range others.count {
				socketWithDemand(b, others.distance, others.demand, now)
			}

			distant := socketWithDemand(b, 80*time.Millisecond, smallFrame, now)
			for range 80 {
				distant.read(b, now)
			}
			if distant.locked {
				t.Errorf("the buffer is limited to %d bytes", distant.bytes)
			}
		})
	}
}

func TestBufferGrowsAgainWhenOthersAreQuiet(t *testing.T) {
	b := newBufferBudget(64<<20, largestTestBuffer)
	now := time.Unix(1e9, 0)
	s := busySocket(b, 80*time.Millisecond, now)
	for range 100 {
		busySocket(b, 80*time.Millisecond, now)
	}
	if s.bytes > 1<<20 {
		t.Errorf("among 100 equals, the buffer has %d bytes", s.bytes)
	}

	s.read(b, now.Add(idleAfter+time.Second))
	if s.locked {
		t.Errorf("among quiet clients, the buffer is limited to %d bytes", s.bytes)
	}
}

func TestBuffersThatFitCostNoSystemCalls(t *testing.T) {
	b := newBufferBudget(64<<20, largestTestBuffer)
	now := time.Unix(1e9, 0)
	s := busySocket(b, 0, now)

	s.calls = 0
	for range 10_000 {
		now = now.Add(time.Millisecond)
		s.read(b, now)
	}
	if s.calls > 0 || s.locked {
		t.Errorf("%d system calls, and the buffer is locked: %t", s.calls, s.locked)
	}
}
