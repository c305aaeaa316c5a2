package server

import (
	"math/bits"
	"sort"
	"sync"
	"time"
)

const (
	// initialBuffer is the receive buffer with which Linux starts a socket. The budget counts only what exceeds it.
	initialBuffer = 128 << 10
	// maxBufferRate is the most bytes of buffer for each millisecond of a round trip. It allows a client over 2 GB/s.
	maxBufferRate = 4 << 20
	// busyPeriod is the time within which a busy connection delivers smallFrame bytes, and for which a division is valid.
	busyPeriod = time.Second
)

// tunedSocket is a socket whose receive buffer the kernel enlarges automatically.
type tunedSocket interface {
	unread() int64
	roundTrip() time.Duration
	// resize ends the kernel's tuning. It returns false if the buffer cannot shrink yet, and must then be repeated.
	resize(size int64) bool
	resumeTuning()
}

// bufferBudget bounds the receive buffers of all sockets together. A connection that is not read fills its buffer, which is
// memory outside the process. A window that the kernel has offered cannot be taken back, so the budget acts before buffers grow.
//
// The kernel tunes the buffers of busy connections while all could have the largest size. Otherwise each gets a share in
// proportion to its round trip, which allows near and distant clients the same rate. A round trip counts with at most a
// millisecond for each smallFrame that the connection delivers in a busyPeriod, so light clients leave their shares to others.
type bufferBudget struct {
	limit   int64
	largest int64 // to which the kernel enlarges a buffer

	mu        sync.Mutex
	busy      map[*receiveBuffer]struct{}
	rate      int64 // bytes of buffer for each millisecond of a round trip
	granted   int64 // to new and growing connections since dividedAt
	dividedAt time.Time
}

func newBufferBudget(limit, largest int64) *bufferBudget {
	return &bufferBudget{limit: limit, largest: largest, busy: make(map[*receiveBuffer]struct{})}
}

// receiveBuffer is the buffer of one socket.
type receiveBuffer struct {
	socket tunedSocket // nil if the budget does not apply

	// The reader alone uses these.
	periodAt               time.Time
	periodBytes, lastBytes int

	// bufferBudget.mu guards these.
	size        int64 // 0 while the kernel tunes it
	shrinking   bool  // it has not reached size yet
	unread      int64 // at the last division
	roundTripMs int64
	weight      int64 // the part of roundTripMs that counts
	busyAt      time.Time
}

// noteRead follows each read. It takes the lock only when the bytes of a busyPeriod have doubled, as a sender's window does.
func (b *bufferBudget) noteRead(r *receiveBuffer, n int, now time.Time) {
	if now.Sub(r.periodAt) > busyPeriod {
		r.periodAt = now
		r.lastBytes = r.periodBytes
		r.periodBytes = 0
	}

	before := bits.Len(uint(r.periodBytes / smallFrame))
	r.periodBytes += n
	if r.socket != nil && bits.Len(uint(r.periodBytes/smallFrame)) > before {
		b.noteBusy(r, int64(max(r.lastBytes, 2*r.periodBytes)), now)
	}
}

// noteBusy takes the bytes that the connection is expected to deliver in this busyPeriod.
func (b *bufferBudget) noteBusy(r *receiveBuffer, demand int64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	r.busyAt = now
	if _, known := b.busy[r]; !known {
		b.busy[r] = struct{}{}
		r.roundTripMs = max(r.socket.roundTrip().Milliseconds(), 1)
		r.weight = 0
	}

	before := b.share(r, b.rate)
	r.weight = min(r.roundTripMs, demand/smallFrame)
	b.granted += max(b.share(r, b.rate)-before, 0)

	if b.granted > b.limit/4 || now.Sub(b.dividedAt) > busyPeriod {
		b.divideLocked(now)
	} else {
		b.fit(r, b.share(r, b.rate))
	}
}

func (b *bufferBudget) divideLocked(now time.Time) {
	b.dividedAt = now
	b.granted = 0
	b.rate = b.findRateLocked(now)
	for r := range b.busy {
		b.fit(r, b.share(r, b.rate))
	}
}

// findRateLocked returns the highest rate that the limit allows. A buffer that has shrunk counts with what it still holds,
// and a quiet connection gives up its share.
func (b *bufferBudget) findRateLocked(now time.Time) int64 {
	if int64(len(b.busy))*b.largest <= b.limit {
		return b.largest
	}

	for r := range b.busy {
		r.unread = r.socket.unread()
		if r.unread == 0 && now.Sub(r.busyAt) > idleAfter {
			b.fit(r, initialBuffer)
			delete(b.busy, r)
		}
	}

	return int64(sort.Search(maxBufferRate, func(rate int) bool {
		var total int64
		for r := range b.busy {
			total += max(b.share(r, int64(rate)+1), r.unread) - initialBuffer
		}
		return total > b.limit
	}))
}

func (b *bufferBudget) share(r *receiveBuffer, rate int64) int64 {
	return max(min(rate*r.weight, b.largest), initialBuffer)
}

// fit leaves a buffer to the kernel if it may have the largest size, and otherwise resizes it if it is an eighth off.
func (b *bufferBudget) fit(r *receiveBuffer, size int64) {
	switch {
	case size < b.largest:
		if r.shrinking || size > r.size+r.size/8 || size < r.size-r.size/8 {
			r.shrinking = !r.socket.resize(size)
			r.size = size
		}
	case r.size > 0:
		r.socket.resize(b.largest) // The kernel enlarges a buffer only for a higher rate than it has seen before.
		r.socket.resumeTuning()
		r.size = 0
	}
}

// release ends the count of a closed socket.
func (b *bufferBudget) release(r *receiveBuffer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.busy, r)
}
