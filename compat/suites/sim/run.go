package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// Run lets a world live for a number of steps, heals it, and checks it.
func (w *World) Run(steps int) {
	defer func() {
		if r := recover(); r != nil { // a broken invariant of a broker, which may hold its locks
			panic(fmt.Sprintf("seed %d (%s): %v\n%s", w.seed, w.mood.Name, r, strings.Join(w.history[max(0, len(w.history)-40):], "\n")))
		}
		w.close()
	}()
	if w.scripted() {
		w.crashDuringReassignment(w.parts[0])
	}
	if w.hasPairs() && !w.balancing {
		w.failPairs()
	}
	if w.hasOutage() {
		w.endure()
		steps = 0
	} else if q := w.queue; q != nil && w.chance(500) {
		w.staleLeader([]*Part{q.source, q.source, q.letters, q.state}[w.rng.IntN(4)])
		steps -= staleLeaderSteps
	}
	w.steps(steps)
	w.Heal()
	w.stopBalancing()
	if w.bucket != nil {
		w.bucket.drain()
	}
	w.available()
	w.starters.finish()
	w.check.final()
	w.check.atomic()
	for _, c := range w.viewers {
		c.check()
	}
	if w.queue != nil {
		w.queue.drain()
	}
	w.check.bytes()
	w.quiet()
	if w.isDistant() || w.unwell() != "" { // A follower may not know of the last commit yet.
		w.settle(10 * time.Millisecond)
	}
	w.check.bytes()
	w.rebuilt()
}

func (w *World) steps(n int) {
	for range n {
		w.Step()
	}
}

// Step is some milliseconds of the world's life.
func (w *World) Step() {
	m := &w.mood
	for _, p := range w.parts {
		if w.chance(m.Produce) {
			p.client.step()
		}
		if p.client.pid > 0 && w.chance(50) {
			w.stranger(p)
		}
		if b := w.brokers[w.rng.IntN(len(w.brokers))]; p.client.pid > 0 && b.serving() && w.chance(50) {
			w.visit(b, p, int16(w.rng.IntN(3)-1), func(error) {})
		}
	}
	for _, r := range w.readers {
		if w.chance(100) {
			r.step()
		}
	}
	if w.groups != nil && w.chance(m.Produce) {
		w.groups.step()
	}
	w.starters.step()
	for _, t := range w.producers {
		if w.chance(m.Produce) {
			t.step()
		}
	}
	for _, c := range w.viewers {
		if w.chance(100) {
			c.step()
		}
	}
	if w.queue != nil {
		w.queue.step()
	}
	if w.bucket != nil {
		w.bucket.step()
	}
	w.admins.step()
	b := w.brokers[w.rng.IntN(len(w.brokers))]
	if !w.hasOutage() {
		w.faults(b)
	}
	if w.chance(m.Move) {
		w.move()
	}
	if w.chance(m.Delete) {
		w.deleteRecords()
	}
	if w.chance(8 + m.Again) {
		w.changeSetting()
	}
	w.disks()
	w.pass(time.Duration(1+w.rng.IntN(20)) * time.Millisecond)
}

// faults draws what befalls a broker.
func (w *World) faults(b *Broker) {
	m := &w.mood
	switch {
	case b.up && w.chance(m.Kill):
		b.crash(vfs.KillCrash)
	case b.up && w.chance(m.Power):
		b.crash(vfs.PowerCrash)
	case b.up && b.crashIn == 0 && w.chance(m.MidWrite) && b.crashed == nil: // A disk crashes only once.
		b.crashIn, b.crashHow = 1+w.rng.IntN(20), []vfs.CrashKind{vfs.KillCrash, vfs.PowerCrash}[w.rng.IntN(2)]
		w.note("%d will crash in %d operations", b.node, b.crashIn)
	case !b.up && w.chance(m.Restart):
		b.start()
	case b.up && w.chance(m.Stall):
		b.stalled = true
		w.note("the disk of %d hangs", b.node)
	case b.stalled && w.chance(100):
		b.stalled = false
	}
	w.diskFaults(b)
	if b.up && w.chance(m.Deaf) {
		d := time.Duration(w.rng.IntN(3000)) * time.Millisecond
		w.note("%d hears of no metadata for %v", b.node, d)
		w.Stats.Deaf++
		b.deaf = w.clock.Now().Add(d)
	}
	if w.chance(m.Slow) {
		if w.slow = b.node; w.rng.IntN(2) == 0 {
			w.slow = 0
		}
		w.note("slow is %d", w.slow)
	}
	if b.up && w.chance(m.HandOver) {
		w.note("%d hands over", b.node)
		b.engine.HandOver(func(*engine.Partition) bool { return false })
	}
	if w.chance(m.Isolate) {
		w.isolate(b)
	}
	if w.chance(m.Cut) {
		to := w.brokers[w.rng.IntN(len(w.brokers))]
		if to != b {
			w.Stats.Cuts++
			w.note("cut %d to %d", b.node, to.node)
			w.cut(b.node, to.node)
			if w.rng.IntN(2) == 0 {
				w.net.Cut(to.node, b.node)
			}
		}
	}
	if w.chance(m.Heal) {
		w.joinAll()
	}
}

// diskFaults draws what befalls a broker's disk while it runs.
func (w *World) diskFaults(b *Broker) {
	b.wal.faults(b)
	switch m := &w.mood; {
	case !b.up || b.crashed != nil:
	case w.chance(m.SyncError):
		w.note("a sync of %d will fail", b.node)
		w.Stats.Broken++
		b.disk.FailSync(1)
	case b.syncTime > 0 && w.chance(20):
		w.slowDisk(b, 0)
	case b.syncTime == 0 && w.chance(m.SlowSync):
		w.slowDisk(b, slowestSync>>w.rng.IntN(7))
	case b.full && w.chance(50):
		w.makeRoom(b)
	case !b.full && w.chance(m.Full):
		w.fill(b, w.rng.Int64N(8<<10))
	}
}

// fill leaves n bytes free on a broker's disk.
func (w *World) fill(b *Broker, n int64) {
	w.note("the disk of %d has %d bytes left", b.node, n)
	w.Stats.Full++
	b.full = true
	b.inject.SetBudget(n)
}

// slowestSync is just below the time after which a disk counts as stalled.
const slowestSync = 4500 * time.Millisecond

// slowDisk makes each commit round of a broker take d. A write waits for the running round and then for its own.
func (w *World) slowDisk(b *Broker, d time.Duration) {
	w.note("the syncs of %d take %v", b.node, d)
	b.syncTime, b.syncEnds = d, time.Time{}
}

// makeRoom ends a disk's being full.
func (w *World) makeRoom(b *Broker) {
	w.note("the disk of %d has room", b.node)
	b.full = false
	b.inject.SetBudget(1 << 40)
}

// joinAll ends all cuts.
func (w *World) joinAll() {
	for _, a := range w.brokers {
		for _, b := range w.brokers {
			if a != b {
				w.net.Heal(a.node, b.node)
			}
		}
	}
}

// disks lets some of the disks finish what they were given.
func (w *World) disks() {
	for _, b := range w.brokers {
		if !b.up || b.paused() || b.stalled && !w.healing {
			continue
		}
		switch {
		case b.syncTime > 0:
			if now := b.clock.Now(); !now.Before(b.syncEnds) {
				b.syncEnds = now.Add(b.syncTime)
				b.store.StepSlowSync()
				b.member.DiskAnswered()
				w.Stats.SlowSyncs++
			}
		case w.healing || w.chance(w.mood.Upkeep):
			b.store.Step()
		case w.chance(100): // writes and truncations arrive during this round
			b.store.StepSlowSync()
		case w.chance(w.mood.Sync):
			b.store.StepSync()
		}
		b.run()
	}
}

// deleteRecords moves a log start, as a client of the leader.
func (w *World) deleteRecords() {
	p := w.parts[w.rng.IntN(len(w.parts))]
	at := p.client.leader()
	if at == nil || p.client.pid == 0 || w.queue != nil && p == w.queue.source {
		return
	}
	ep := at.engine.Get(p.tp.Topic, 0)
	hw, start := ep.HighWatermark(), ep.LogStart()
	if hw-start < 20 {
		return
	}
	to := start + kafkaproto.Offset(w.rng.Int64N(int64(hw-start)))
	w.note("log start of %s to %d", p.tp, to)
	ep.MoveLogStart(to)
}

// healTime is the bound of the invariant "heals".
const healTime = 30 * time.Second

// Heal ends all faults and waits until everything is well.
func (w *World) Heal() {
	w.note("heal")
	w.healing = true
	for _, b := range w.brokers {
		b.run() // one may be about to crash
		b.crashIn, b.stalled, b.syncTime, b.deaf = 0, false, 0, time.Time{}
		if !b.up {
			b.start()
		}
		if b.full {
			w.makeRoom(b)
		}
		b.disk.FailSync(0)
		b.wal.heal()
	}
	w.joinAll()
	w.settle(10 * time.Millisecond)
}

// settle waits until everything is well.
func (w *World) settle(step time.Duration) {
	why := ""
	for end := w.clock.Now().Add(healTime); w.clock.Now().Before(end); {
		for _, p := range w.parts {
			p.client.step()
		}
		for _, t := range w.producers {
			t.step()
		}
		w.disks()
		w.pass(step)
		w.restart()
		if why = w.unwell(); why == "" {
			return
		}
	}
	w.fail("heals", "%s\n%s", why, w.state())
}

// restart starts who has stopped by itself.
func (w *World) restart() {
	for _, b := range w.brokers {
		if !b.up {
			b.start()
		}
	}
}

// unwell says what is not as it should be.
func (w *World) unwell() string {
	for _, b := range w.brokers {
		if !b.up || b.image.Version() != w.newest.Version() {
			return fmt.Sprint(b, " lacks metadata")
		}
		if n := w.newest.Node(b.node); n != nil && n.Fenced {
			return fmt.Sprint(b, " is fenced")
		}
	}
	for _, p := range w.all() {
		if p.client != nil && len(p.client.open) > 0 {
			return p.tp.String() + " has writes without an answer"
		}
		nodes, settled := w.on(p)
		if !settled {
			return p.tp.String() + " is being moved, or not made"
		}
		if why := w.singleCopy(p); why != "" {
			return why
		}
		leaders, hw := 0, kafkaproto.Offset(-1)
		for _, n := range nodes {
			ep := w.broker(n).engine.ByID(p.id)
			if ep == nil || ep.Offline() != nil {
				return p.tp.String() + " is not open"
			}
			if ep.Leadership().Ready {
				leaders++
			}
			if hw >= 0 && ep.HighWatermark() != hw || ep.LogEnd() != ep.HighWatermark() {
				return p.tp.String() + " differs between its replicas"
			}
			if hw = ep.HighWatermark(); ep.LastStable() < hw {
				return fmt.Sprintf("%s has an open transaction on %d: %+v", p.tp, n, ep.Producers())
			}
		}
		if leaders != 1 {
			return p.tp.String() + " is not led"
		}
	}
	for _, t := range w.producers {
		if t.busy() {
			return t.id + " cannot finish its transaction"
		}
	}
	return ""
}

// state describes what is there, for a failure.
func (w *World) state() string {
	var b strings.Builder
	for _, br := range w.brokers {
		fmt.Fprintf(&b, "%s has metadata of version %d, of %d\n", br, br.image.Version(), w.newest.Version())
	}
	for _, p := range w.all() {
		nodes, settled := w.on(p)
		fmt.Fprintf(&b, "%s on %v: %t\n", p.tp, nodes, settled)
		if t := w.newest.Topic(p.tp.Topic); t != nil {
			fmt.Fprintf(&b, "  %+v\n", t.Partitions[0])
		}
		if p.client != nil {
			for _, x := range p.client.open {
				fmt.Fprintf(&b, "  write %s, sent to %s %d steps ago, answered %t\n", x.value, x.broker, x.since, x.done)
			}
		}
		for _, br := range w.brokers {
			if !br.up {
				continue
			}
			if ep := br.engine.ByID(p.id); ep != nil {
				fmt.Fprintf(&b, "  on %d: %+v, start %d, high watermark %d, end %d, members %+v, offline: %v\n", br.node, ep.Leadership(),
					ep.LogStart(), ep.HighWatermark(), ep.LogEnd(), ep.Members(), ep.Offline())
			}
		}
	}
	return b.String()
}

// quiet waits until no group gets ticks.
func (w *World) quiet() {
	for range 250 { // a lead is given back after 10 s
		w.disks()
		w.pass(100 * time.Millisecond)
	}
	// Each renewal of a broker's settings wakes the controller briefly, and a queue or a backup wakes a leader. An upload
	// after a late compaction is a write, followed by 10 ticks.
	grace := 15
	if w.isDistant() { // Each renewal lasts a round trip, so those of four brokers can follow each other for seconds.
		grace = 100
	}
	active := 0
	if w.bucket != nil {
		active = 1 // the owner's tokens keep the metadata log active
	}
	for _, b := range w.brokers {
		for i := 0; i < grace && b.engine.Active() > active; i++ {
			w.disks()
			w.pass(100 * time.Millisecond)
		}
		if n := b.engine.Active(); n > active {
			w.fail("quiet", "%d groups get ticks on %d\n%s", n, b.node, w.state())
		}
	}
	w.solo()
	w.wakes()
}

// solo counts the partitions that are in their solo form.
func (w *World) solo() {
	for _, p := range w.parts {
		if nodes, _ := w.on(p); len(nodes) == 1 && w.broker(nodes[0]).engine.ByID(p.id).Alone() {
			w.Stats.Solo++
		}
	}
}

// wakes writes once more to each partition: it must be answered without an election.
func (w *World) wakes() {
	for _, p := range w.parts {
		p.client.more = 1
	}
	answered, commands := 0, w.admins.answered
	if w.groups != nil {
		answered = w.groups.answered
	}
	for i := range 200 {
		for _, p := range w.parts {
			p.client.step()
		}
		if w.groups != nil && i < 150 {
			w.groups.step()
		}
		if i < 150 {
			w.admins.step()
		}
		w.disks()
		w.pass(10 * time.Millisecond)
	}
	for _, p := range w.parts {
		if len(p.client.open) > 0 {
			w.fail("quiet", "a write to %s is not answered in 2 s\n%s", p.tp, w.state())
		}
	}
	if w.admins.answered == commands {
		w.fail("commands", "no admin is answered in 2 s\n%s", w.state())
	}
	w.admins.check()
	if w.groups != nil {
		if w.groups.answered == answered {
			w.fail("offsets", "no group is answered in 2 s\n%s", w.state())
		}
		w.groups.check()
	}
}

func (w *World) close() {
	for _, b := range w.brokers {
		if b.up {
			b.crash(vfs.KillCrash)
		}
	}
}
