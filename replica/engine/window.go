package engine

import (
	"slices"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// sharedWindow is the backlog that all other brokers together leave unacknowledged on one. A volume of 125 MiB/s
	// syncs it in 64 ms.
	sharedWindow = 8 << 20
	// minWindow is the smallest share. Below it, the fixed cost of a sync would limit the rate.
	minWindow = 2 << 20
	// heldEntries is what the backlogs that wait for one window share. A held entry takes about 90 bytes.
	heldEntries = 64 << 10
	// windowRate is in bytes per second. The window grows by what a link of this rate holds in a round trip.
	windowRate = 128 << 20
	// flightTicks is after how long an unacknowledged piece counts as lost. It is far above any round trip.
	flightTicks = 20
)

// windows holds the window of each broker that has had a backlog.
type windows struct {
	mu  sync.Mutex
	e   *Engine
	all []*window
}

// lane is a follower of a group that this broker leads.
type lane struct {
	r  *replicated
	to uint64
}

// flight is a piece of a backlog that is not acknowledged yet.
type flight struct {
	lane  lane
	last  uint64 // the index of its last entry
	size  int64
	ticks int // since it was sent
}

// window bounds the unacknowledged bytes of all backlogs to one broker. Followers take turns when it is full. A piece
// expires, so a group that ends need not return anything.
type window struct {
	node kafkaproto.NodeID

	mu      sync.Mutex
	limit   int64
	maxHeld uint64 // entries
	used    int64
	flights []flight
	waiting []lane
	queued  map[lane]bool // those in waiting
}

func (ws *windows) of(n kafkaproto.NodeID) *window {
	limit := ws.e.windowLimit(n)
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if i := slices.IndexFunc(ws.all, func(w *window) bool { return w.node == n }); i >= 0 {
		return ws.all[i]
	}

	w := &window{node: n, limit: limit, maxHeld: heldEntries, queued: make(map[lane]bool)}
	ws.all = append(ws.all, w)
	return w
}

func (ws *windows) tick() {
	ws.mu.Lock()
	all := ws.all
	ws.mu.Unlock()
	for _, w := range all {
		w.tick(ws.e.windowLimit(w.node))
	}
}

// windowLimit returns the size of the window to a broker, for which every other one may lead partitions too.
func (e *Engine) windowLimit(n kafkaproto.NodeID) int64 {
	leaders := int64(1)
	e.brokers.mu.Lock()
	for other, up := range e.brokers.up {
		if up && other != n && other != e.self {
			leaders++
		}
	}
	e.brokers.mu.Unlock()

	onTheWire := int64(e.distances.of(n).Seconds() * windowRate)
	return max((sharedWindow+onTheWire)/leaders, minWindow)
}

// admit reports whether a follower may send a piece now, and queues it otherwise.
func (w *window) admit(l lane, hasTurn bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.used < w.limit && (hasTurn || len(w.waiting) == 0) {
		return true
	}

	if !w.queued[l] {
		w.queued[l] = true
		w.waiting = append(w.waiting, l)
	}
	return false
}

// heldShare returns how many entries one more backlog may hold.
func (w *window) heldShare() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.maxHeld / uint64(len(w.waiting)+1)
}

func (w *window) add(l lane, last uint64, size int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.used += size
	w.flights = append(w.flights, flight{lane: l, last: last, size: size})
}

// release frees the pieces of a follower up to an index.
func (w *window) release(l lane, index uint64) {
	w.mu.Lock()
	w.freeLocked(func(f flight) bool { return f.lane == l && f.last <= index })
	w.mu.Unlock()
	w.advance()
}

func (w *window) tick(limit int64) {
	w.mu.Lock()
	w.limit = limit
	for i := range w.flights {
		w.flights[i].ticks++
	}
	w.freeLocked(func(f flight) bool { return f.ticks > flightTicks })
	w.mu.Unlock()
	w.advance()
}

func (w *window) freeLocked(ended func(flight) bool) {
	w.flights = slices.DeleteFunc(w.flights, ended)
	w.used = 0
	for _, f := range w.flights {
		w.used += f.size
	}
}

// advance gives the next follower its turn, if there is room. That follower calls advance again. If its group is blocked
// or ends, the next acknowledgement or tick does.
func (w *window) advance() {
	if l, ok := w.next(); ok {
		l.takeTurn(w)
	}
}

func (w *window) next() (lane, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.used < w.limit && len(w.waiting) > 0 {
		l := w.waiting[0]
		w.waiting[0] = lane{}
		w.waiting = w.waiting[1:]
		delete(w.queued, l)
		if l.r.lead.Load().Leading {
			return l, true
		}
	}
	return lane{}, false
}
