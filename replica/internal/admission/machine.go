package admission

import (
	"maps"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// TickEvery is the interval of Tick while the machine is not idle.
	TickEvery = 100 * time.Millisecond

	// The delay that a load may cause is a time and a number of syncs, so that the fixed cost of a sync does not limit
	// the rate. SetDelay replaces the time.
	defaultDelay, sharedSyncs = 40 * time.Millisecond, 6
	// aloneFactor multiplies both for a load that nobody else waits behind.
	aloneFactor = 5
	// maxSyncAllowance bounds what the syncs add beyond the two that a batch waits for in any case.
	maxSyncAllowance = 200 * time.Millisecond

	// bystanderAfter is how long a writer must go without a wait to count as a bystander.
	bystanderAfter = 2 * time.Second
	// bystanderMemory is how long the shorter delay applies after a bystander's write.
	bystanderMemory = 10 * time.Second
	// loadGap is the time without a waiting ticket that ends a load.
	loadGap = time.Second
	// forgetAfter is when an unused route or user is removed. It exceeds any deadline.
	forgetAfter = time.Minute
)

// Route identifies the followers on which a batch commits. The zero value is for a batch that waits only for this disk.
type Route struct {
	ID        uint64
	RoundTrip time.Duration
}

// Ticket is a request to append. The caller sets the exported fields.
type Ticket struct {
	Owner    memory.Owner
	Writer   *Writer
	Log      *Log
	Route    Route
	Size     int64
	Deadline time.Duration
	// Backlogged means that the writer has waited elsewhere since its last ticket, which earns it no credit.
	Backlogged bool
	// OneWay means acks=0 (burst.go).
	OneWay bool
	// Ready is for the caller, who finds the ticket in Granted.
	Ready func()

	route     *window // nil without a Route
	finish    int64   // its writer's position once it is served
	credit    int64   // what its writer has left then
	waiting   bool    // Request has returned false, and it is not granted yet
	granted   bool
	light     bool
	synced    bool // or dropped
	trailing  bool // counted in Machine.trailing
	class     class
	grantedAt time.Duration
	after     int64 // the bytes that the broker had appended then
	end       kafkaproto.Offset
}

// IsWaiting reports whether the ticket is in the queue.
func (t *Ticket) IsWaiting() bool { return t.waiting }

// Observation is what the driver reports with a tick.
type Observation struct {
	// SyncCost is the duration of a sync that has few bytes.
	SyncCost time.Duration
	// Appended counts the bytes of all appends on this broker, also of those without a ticket.
	Appended int64
	// OtherWork counts the bytes of its reads from the disk and of its copies.
	OtherWork int64
	// Bystander means that a writer for which Meter.IsBystander holds has written since the last tick.
	Bystander bool
	// Backlog is the committed bytes that running followers lack.
	Backlog int64
	// Rejoining means that a broker has come back lately, and has not caught up since.
	Rejoining bool
	// WallMs is the time since 1970.
	WallMs int64
}

// Slowed is for how long some writer has waited, by the cause.
type Slowed struct {
	Disk, Replication, CatchUp time.Duration
}

// Machine is the admission of one broker.
type Machine struct {
	disk     *window
	routes   map[uint64]*window
	queue    queue
	logs     []*Log // includes all that are not idle
	granted  []*Ticket
	yielding yielding

	comparison comparison
	burst      Burst
	flood      flood
	trailing   int64 // the one-way bytes that are committed, and not synced here
	earned     int64 // see earn

	disabled    bool
	delay       time.Duration
	syncCost    time.Duration
	loadSince   time.Duration // when tickets began to wait, without a loadGap since
	waitedAt    time.Duration // when a ticket was last seen waiting
	sharedUntil time.Duration
	sweptAt     time.Duration

	slowed Slowed
}

// New returns a machine that has measured nothing.
func New(now time.Duration) *Machine {
	return &Machine{
		disk:   newWindow(now, 0),
		routes: make(map[uint64]*window),
		queue:  queue{users: make(map[memory.Owner]*user)},
		flood:  flood{waitedAt: now - 2*loadGap},

		delay:       defaultDelay,
		waitedAt:    now - 2*loadGap,
		sharedUntil: now,
		sweptAt:     now,
	}
}

// SetDelay sets the time that a load may add to the writes of others. The windows follow with their next measurements.
func (m *Machine) SetDelay(delay time.Duration) { m.delay = delay }

// SetDisabled lets all but one-way tickets pass. Those that wait follow with the next tick.
func (m *Machine) SetDisabled(disabled bool) { m.disabled = disabled }

// SetBurst applies to the tickets that wait from the next tick on.
func (m *Machine) SetBurst(b Burst) { m.burst = b }

// Request reports whether a ticket is granted at once. Otherwise Granted returns it later. The caller must end each granted
// ticket with Appended or Cancel.
func (m *Machine) Request(now time.Duration, t *Ticket) bool {
	t.route = m.windowOf(now, t.Route)
	t.class = classOf(now, t)
	overtakesNobody := m.queue.isEmpty() || (t.OneWay && m.flood.waiting == 0)
	if overtakesNobody && m.isReady(now, t) {
		m.take(now, t)
		return true
	}

	m.queue.enter(now, t)
	if m.hasRoomForLight(t) && m.queue.spendCredit(t) {
		t.light = true
		m.take(now, t)
		return true
	}

	if m.queue.isEmpty() {
		m.beginWaiting(now)
	}
	if t.OneWay {
		m.flood.count(now, 1)
	}
	m.queue.push(t)
	m.grant(now) // Those that wait may all need another route.
	t.waiting = !t.granted
	return t.granted
}

// Granted returns the tickets that have stopped waiting since the last call.
func (m *Machine) Granted() []*Ticket {
	granted := m.granted
	m.granted = nil
	return granted
}

// Expedite grants a ticket at once if it is waiting.
func (m *Machine) Expedite(now time.Duration, t *Ticket) {
	if t.waiting {
		m.countWait(now)
		m.serve(now, t)
	}
}

// Tick ends the waits that have lasted too long, and takes the driver's measurements.
func (m *Machine) Tick(now time.Duration, o Observation) {
	m.countWait(now)
	m.syncCost = o.SyncCost
	slowed := now-m.waitedAt < loadGap
	lasted := now - m.loadSince
	if o.Bystander && slowed && lasted > bystanderAfter { // Earlier, heavy writers may not have waited yet either.
		m.sharedUntil = now + bystanderMemory
	}

	m.yielding.tick(now, o, slowed && lasted > loadGap)
	m.queue.tick()
	m.isolateStuck(now)
	m.compare(now, o)
	m.earn(now)
	m.force(now, func(t *Ticket) bool { return now >= t.Deadline })
	m.grant(now)

	if now-m.sweptAt > forgetAfter {
		m.sweptAt = now
		maps.DeleteFunc(m.routes, func(_ uint64, w *window) bool { return w.used == 0 && now-w.usedAt > forgetAfter })
		maps.DeleteFunc(m.queue.users, func(_ memory.Owner, u *user) bool { return now-u.usedAt > forgetAfter })
	}
}

// IsIdle reports whether the machine needs no ticks until the next Request.
func (m *Machine) IsIdle() bool {
	return m.disk.used == 0 && len(m.logs) == 0 && m.queue.isEmpty() && !m.yielding.active
}

// Slowed returns the totals since New.
func (m *Machine) Slowed() Slowed { return m.slowed }

// Windows returns the window of the disk, and that of the route whose window is fullest.
func (m *Machine) Windows() (disk, route Window) {
	var fullest float64
	for _, w := range m.routes {
		if fill := float64(w.used) / float64(w.limit); fill >= fullest {
			fullest = fill
			route = w.state()
		}
	}
	return m.disk.state(), route
}

// Backlog returns the longest time that the bytes of a window need at its rate, up to a limit.
func (m *Machine) Backlog(limit time.Duration) time.Duration {
	longest := m.disk.drain.timeFor(m.disk.used, limit)
	for _, w := range m.routes {
		longest = max(longest, w.drain.timeFor(w.used, limit))
	}
	return longest
}

// goal returns the delay at which a window holds its resource. Raft's own window can add a second round trip.
func (m *Machine) goal(now time.Duration, w *window) time.Duration {
	factor := time.Duration(aloneFactor)
	if now < m.sharedUntil || m.yielding.active {
		factor = 1
	}
	return factor*m.delay + min(factor*sharedSyncs*m.syncCost, 2*m.syncCost+maxSyncAllowance) + 2*w.roundTrip
}

func (m *Machine) windowOf(now time.Duration, r Route) *window {
	if r.ID == 0 {
		return nil
	}

	w := m.routes[r.ID]
	if w == nil {
		w = newWindow(now, r.RoundTrip)
		m.routes[r.ID] = w
	}
	w.roundTrip = r.RoundTrip
	w.usedAt = now
	return w
}

func (m *Machine) isReady(now time.Duration, t *Ticket) bool {
	switch {
	case t.OneWay:
		return m.isOneWayReady(now, t)
	case m.disabled:
		return true
	case m.yielding.paused && t.route != nil, !m.disk.hasRoom() && !m.comparison.covers(now, t):
		return false
	case t.route == nil:
		return true
	case t.Log.isolated:
		return t.Log.isAbandoned(now)
	}
	return t.route.hasRoom()
}

func (m *Machine) hasRoomForLight(t *Ticket) bool {
	return m.disk.hasRoomForLight(t) && (t.route == nil || t.route.hasRoomForLight(t))
}

func (m *Machine) take(now time.Duration, t *Ticket) {
	t.granted = true
	t.grantedAt = now
	t.after = m.comparison.appended
	t.Writer.hasWritten = true
	t.Writer.grantedAt = now
	m.yielding.written += t.Size
	m.disk.add(now, t)
	if t.route != nil {
		t.route.add(now, t)
	}
}

// grant serves the queue while there is room.
func (m *Machine) grant(now time.Duration) {
	m.countWait(now)
	for !m.queue.isEmpty() && (m.disk.hasRoom() || m.comparison.route != nil || m.flood.waiting > 0 || m.disabled) {
		t := m.queue.first(func(t *Ticket) bool { return m.isReady(now, t) })
		if t == nil {
			return
		}
		m.serve(now, t)
	}
}

// force grants some tickets whether there is room or not.
func (m *Machine) force(now time.Duration, match func(*Ticket) bool) {
	m.countWait(now)
	for _, t := range m.queue.matching(match) {
		m.serve(now, t)
	}
}

func (m *Machine) serve(now time.Duration, t *Ticket) {
	if t.OneWay {
		m.flood.count(now, -1)
	}
	m.queue.serve(t)
	m.take(now, t)
	if t.waiting {
		t.waiting = false
		m.granted = append(m.granted, t)
	}
}

// beginWaiting notes that the queue is no longer empty. A new load gets the shorter delay until bystanders could show.
func (m *Machine) beginWaiting(now time.Duration) {
	if now-m.waitedAt > loadGap {
		m.loadSince = now
		m.sharedUntil = max(m.sharedUntil, now+bystanderAfter+loadGap/2)
	}
	m.waitedAt = now
}

// countWait attributes the time since the last call, if tickets have been waiting. Followers take as long as this disk
// if theirs are as busy, so replication is the cause only if it takes much longer.
func (m *Machine) countWait(now time.Duration) {
	if m.queue.isEmpty() {
		return
	}

	cause := &m.slowed.Disk
	switch t := m.queue.waiting[0].waiting[0]; {
	case t.route == nil:
	case m.yielding.paused:
		cause = &m.slowed.CatchUp
	case t.Log.isolated, t.route.delay > 2*m.disk.delay:
		cause = &m.slowed.Replication
	}

	*cause += now - m.waitedAt
	m.waitedAt = now
}
