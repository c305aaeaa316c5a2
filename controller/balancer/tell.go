package balancer

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Usage is what a partition that this broker leads has come to: bytes stored now, written and read since
// the start of the process.
type Usage struct{ Bytes, Written, Read int64 }

// tellEvery lies between two reports of changes.
const tellEvery = 5 * time.Second

// idlePausePerPartition extends the pause after a report without changes, because each report visits every led
// partition. The extension is at most idleEvery.
const idlePausePerPartition = 5 * time.Millisecond

// teller works out what the active controller is to be told. It is pure.
type teller struct {
	to    kafkaproto.NodeID // who was told; -1: nobody
	at    time.Time         // of the last report
	seen  map[kafkaproto.PartitionID]seen
	turn  int           // number of the last report
	pause time.Duration // added to tellEvery
	// saturated is the state of the disk, for the next report.
	saturated bool
}

// seen is what the last report found of a partition. It is changed in place: there are thousands that nobody uses.
type seen struct {
	told Load
	used Usage
	turn int // of that report; an older one: the partition is led by somebody else
}

// again has all be told the next time.
func (t *teller) again() { t.to = -1 }

// due tells whether there may be something to tell to the broker.
func (t *teller) due(now time.Time, to kafkaproto.NodeID) bool {
	return to != t.to || now.Sub(t.at) >= tellEvery+t.pause
}

// report gives the requests for the active controller: one at least, so that it can say that it has forgotten.
func (t *teller) report(now time.Time, to kafkaproto.NodeID, led iter.Seq2[kafkaproto.PartitionID, Usage]) (out [][]byte) {
	all := to != t.to
	if t.to = to; t.seen == nil {
		t.seen = make(map[kafkaproto.PartitionID]seen)
	}
	seconds := now.Sub(t.at).Seconds()
	type news struct {
		id kafkaproto.PartitionID
		v  Load
	}
	var list []news
	t.turn++
	n, large := 0, t.saturated
	if t.saturated {
		list = append(list, news{id: saturatedMark})
	}
	for id, u := range led {
		n++
		v := Load{Bytes: u.Bytes}
		was, ok := t.seen[id]
		if ok && seconds > 0 {
			rate := func(now, before int64) int64 { return max(0, int64(float64(now-before)/seconds)) }
			v.In, v.Out = rate(u.Written, was.used.Written), rate(u.Read, was.used.Read)
		}
		changed := !ok || all || v.differs(was.told)
		large = large || changed
		if changed || v.drifts(was.told) {
			list = append(list, news{id, v})
			was.told = v
		}
		t.seen[id] = seen{told: was.told, used: u, turn: t.turn}
	}
	if len(t.seen) > n {
		maps.DeleteFunc(t.seen, func(_ kafkaproto.PartitionID, s seen) bool { return s.turn != t.turn })
	}
	if t.at, t.pause = now, 0; !large && n >= 1000 {
		t.pause = min(time.Duration(n)*idlePausePerPartition, idleEvery)
	}
	slices.SortFunc(list, func(a, b news) int { return compareIDs(a.id, b.id) })
	for len(list) > 0 || len(out) == 0 {
		n := min(len(list), maxLoads)
		w := newLoadWriter()
		for _, x := range list[:n] {
			w.add(x.id, x.v)
		}
		list = list[n:]
		part := byte(partChange)
		if all && len(list) > 0 {
			part = partMore
		} else if all {
			part = partLast
		}
		out = append(out, w.request(part))
	}
	return out
}

// differs tells whether a load is news: by more than a hundredth of what was told, and more than makes a
// difference to anybody.
func (v Load) differs(was Load) bool {
	far := func(a, b, least int64) bool { return max(a-b, b-a) > max(b/100, least) }
	return far(v.Bytes, was.Bytes, 64<<10) || far(v.In, was.In, 64<<10) || far(v.Out, was.Out, 64<<10)
}

// drifts reports whether a small rate has begun, ended or changed by a quarter. Many small rates add up, and any traffic
// makes a partition a worse choice for a move.
func (v Load) drifts(was Load) bool {
	far := func(a, b int64) bool { return max(a-b, b-a) > b/4 }
	return far(v.In, was.In) || far(v.Out, was.Out)
}
