package liveness

import (
	"math"
	"slices"
	"time"
)

// send passes a frame to a peer. Only heartbeats probe the relays for a peer that may be dead.
func (m *Machine) send(now time.Time, p *peer, body []byte) {
	if p.connected {
		m.out.Send = append(m.out.Send, Frame{To: p.node, Body: body})
	}
	if p.relayed || body[1] == kindBeat {
		m.sendAround(now, p, body)
	}
}

// disk is what a broker tells of its disk: how long ago a sync ended, in ms, and whether there is no room
// for records.
type disk struct {
	age    uint32
	full   bool
	slow   bool
	space  Space
	wallMs int64 // the sender's wall clock, which every beat carries too
	timing timing
}

func (m *Machine) disk(now time.Time) disk {
	return disk{
		age:    uint32(min(max(now.Sub(m.diskEnded).Milliseconds(), 0), math.MaxUint32)),
		full:   m.full,
		slow:   m.slow,
		space:  m.space,
		wallMs: now.UnixMilli(),
		timing: timing{sent: stampOf(now.Sub(m.began)), node: noEcho},
	}
}

// beatAll tells all peers that this broker lives, and its changes since the last time, in as
// many beats as they need. Peers without flags of their own share the bytes.
func (m *Machine) beatAll(now time.Time) {
	frames := m.changes(now)
	for _, p := range m.members {
		for i, body := range frames {
			flags := m.linkFlags(now, p)
			if p.wants && i == 0 {
				flags |= flagWants
			}
			if flags != 0 {
				body = slices.Clone(body)
				body[flagsAt] |= flags
			}
			m.send(now, p, body)
		}
	}
}

// changes encodes what is pending, at least one beat. Each beat joins the one before: (from, to].
func (m *Machine) changes(now time.Time) [][]byte {
	var frames [][]byte
	disk := m.disk(now)
	disk.timing.node, disk.timing.echo = m.nextEcho(now)
	from, to := m.flushed, m.flushed
	most := m.cfg.MaxFrame
	w := newWriter(kindBeat, m.cfg.Incarnation, m.sizeHint(len(m.pending)))
	for i, c := range m.pending {
		if it, current := c.item(m.self); current && !w.add(it, most) {
			frames = append(frames, w.beat(disk, from, to))
			from = to
			w = newWriter(kindBeat, m.cfg.Incarnation, m.sizeHint(len(m.pending)-i))
			w.add(it, most) // MaxFrame is larger than any item
		}
		to = c.seq
	}
	m.flushed = m.seq
	clear(m.pending)
	m.pending = m.pending[:0]
	return append(frames, w.beat(disk, from, m.seq))
}

// item is a change as it is told; not current when a later change of the group tells more.
func (c change) item(self *peer) (it item, current bool) {
	if c.resigned {
		return item{group: c.e.group, term: c.term, seq: c.seq, resigned: true}, true
	}
	e := c.e
	if e.leader != self || e.at < 0 || e.seq != c.seq {
		return item{}, false
	}
	return e.item(), true
}

func (e *entry) item() item {
	return item{group: e.group, term: e.term, seq: e.seq, inSync: e.inSync}
}

// sizeHint is about what n items take, at most a frame.
func (m *Machine) sizeHint(n int) int { return min(n*40, m.cfg.MaxFrame) }

// sendDigest tells a peer all led groups as they are now. It is encoded at once: a list that changed
// between the parts might lack a group that is led.
func (m *Machine) sendDigest(now time.Time, p *peer) {
	p.sentDigest = now
	p.nextDigest = now.Add(m.cfg.DigestEvery + time.Duration(m.cfg.Random.Int64N(int64(m.cfg.Interval))))
	m.digests++
	part, led := uint32(0), m.self.led
	w := newWriter(kindDigest, m.cfg.Incarnation, m.sizeHint(len(led)))
	for i, e := range led {
		if it := e.item(); !w.add(it, m.cfg.MaxFrame) {
			m.send(now, p, w.digest(m.digests, part, false, m.seq))
			part++
			w = newWriter(kindDigest, m.cfg.Incarnation, m.sizeHint(len(led)-i))
			w.add(it, m.cfg.MaxFrame)
		}
	}
	m.send(now, p, w.digest(m.digests, part, true, m.seq))
}

// digestPart takes a part of a peer's digest. Parts count for absence only when all came in order.
func (m *Machine) digestPart(now time.Time, p *peer, f *frame) {
	m.applyAll(now, p, f)
	switch {
	case f.digest < p.digest, f.digest == p.digest && (p.through || f.part < p.part):
		return // late or twice
	case f.digest > p.digest:
		p.digest, p.part, p.broken, p.through = f.digest, 0, false, false
	}
	if f.part != p.part {
		p.broken = true
	}
	if p.broken {
		m.counters.Gaps++
		p.wants = true
		return
	}
	p.part++
	if f.last {
		m.wholeDigest(now, p, f)
	}
}

// wholeDigest ends a digest: what it does not list its sender does not lead.
func (m *Machine) wholeDigest(now time.Time, p *peer, f *frame) {
	p.through, p.whole, p.wants, p.settled = true, true, false, true
	p.have = max(p.have, f.to)
	for i := len(p.led) - 1; i >= 0; i-- { // unlink moves the last one, which was looked at
		e := p.led[i]
		switch {
		case e.incarnation != p.incarnation: // whatever its mark says: ids begin anew, too
			m.retire(now, e)
		case e.seq <= f.to && e.digest != f.digest:
			e.seq = f.to
			m.retire(now, e)
		}
	}
}
