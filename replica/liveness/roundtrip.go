package liveness

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Every beat carries its sender's uptime, and echoes that of one peer. The peers take turns, so that they can still
// share the bytes of a beat. The echo is advanced by the time for which it was held, so the clocks need not agree:
//
//	A ── sent = 100 ──► B holds it for 60
//	A ◄── echo = 160 ── B                     A receives it at 190: the round trip is 30

const (
	// An estimate is the minimum of the last two windows, because load only ever lengthens a sample. A window lasts for
	// roundTripWindow and roundTripSamples, so neither a burst of late beats nor a single one fills it.
	roundTripWindow  = 5 * time.Second
	roundTripSamples = 8
	// maxRoundTrip bounds what waits follow. It is above that of any two regions.
	maxRoundTrip = 500 * time.Millisecond
	// noEcho is the node of a beat that echoes nobody.
	noEcho kafkaproto.NodeID = -1
)

// stamp is an uptime in microseconds. It wraps around after 71 minutes, so only differences have a meaning.
type stamp uint32

func stampOf(d time.Duration) stamp { return stamp(d.Microseconds()) }

// timing is the part of a beat that measures round trips.
type timing struct {
	sent stamp
	node kafkaproto.NodeID // whose stamp echo is
	echo stamp
}

// roundTrip is the measurement of the link to a peer.
type roundTrip struct {
	theirs  stamp     // of the peer's last beat
	heardAt time.Time // of that beat; zero once it has been echoed

	current, previous time.Duration // the minima of the windows; zero before the first sample
	samples           int           // in the current window
	windowEnds        time.Time
}

func (r *roundTrip) estimate() time.Duration { return min(r.current, r.previous) }

func (r *roundTrip) add(now time.Time, sample time.Duration) {
	switch {
	case r.current == 0:
		r.previous = sample
	case r.samples >= roundTripSamples && !now.Before(r.windowEnds):
		r.previous = r.current
	default:
		r.current = min(r.current, sample)
		r.samples++
		return
	}

	r.current = sample
	r.samples = 1
	r.windowEnds = now.Add(roundTripWindow)
}

// nextEcho returns the echo for the next peer that is waiting for one.
func (m *Machine) nextEcho(now time.Time) (kafkaproto.NodeID, stamp) {
	for range m.members {
		m.echoed = (m.echoed + 1) % len(m.members)
		p := m.members[m.echoed]
		if r := &p.roundTrip; p.connected && !r.heardAt.IsZero() {
			held := now.Sub(r.heardAt)
			r.heardAt = time.Time{}
			return p.node, r.theirs + stampOf(held)
		}
	}
	return noEcho, 0
}

// noteTiming takes the timing of a beat that arrived directly.
func (m *Machine) noteTiming(now time.Time, p *peer, t timing) {
	r := &p.roundTrip
	before := r.estimate()
	r.theirs = t.sent
	r.heardAt = now

	// An echo from the future belongs to an earlier start of this broker.
	if micros := int32(stampOf(now.Sub(m.began)) - t.echo); t.node == m.cfg.Node && micros >= 0 {
		r.add(now, time.Duration(max(micros, 1))*time.Microsecond) // zero means unknown
	}
	if r.estimate() != before {
		m.out.RoundTrips = append(m.out.RoundTrips, PeerRoundTrip{Node: p.node, RoundTrip: min(r.estimate(), maxRoundTrip)})
	}
}

// RoundTrips returns the round trip to each peer that is up and has been measured, by node id.
func (m *Machine) RoundTrips() []PeerRoundTrip {
	var all []PeerRoundTrip
	for _, p := range m.members {
		if d := p.roundTrip.estimate(); p.up && d > 0 {
			all = append(all, PeerRoundTrip{Node: p.node, RoundTrip: d})
		}
	}
	return all
}

// quorumRoundTrip returns how long this broker takes to hear from a majority of the voters. An unknown round trip
// counts as zero.
func (m *Machine) quorumRoundTrip(voters []kafkaproto.NodeID) time.Duration {
	trips := make([]time.Duration, 0, 8)
	for _, v := range voters {
		if m.Up(v) {
			trips = append(trips, m.peers[v].roundTrip.estimate())
		}
	}

	last := len(voters) / 2
	if last >= len(trips) {
		return 0
	}
	slices.Sort(trips)
	return min(trips[last], maxRoundTrip)
}
