package sim

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// entry is one of raft's, as the map from indexes to batches has it: a descriptor stands for a batch.
type entry struct {
	term uint64
	kind raftdata.EntryType
	data string
}

// entries holds what a broker has committed since the last look against all others: what has the same index is
// the same entry. After a start it is all that the log has, whose map was made anew then.
func (c *checker) entries(b *Broker, p *Part, l *store.Log) {
	if b.engine.ByID(p.id).Alone() {
		return // the log says of no entry that it is committed
	}
	s := l.RaftStorage()
	state, _, err := s.InitialState()
	if err == nil && state.Commit > b.matched[p.id] {
		err = c.match(b, p, s, state.Commit)
	}
	if err != nil && b.crashed == nil && !vfs.IsUnreadable(l.Offline()) {
		c.w.fail("matching", "%s on %d: %v", p.tp, b.node, err)
	}
}

// match compares the entries that were not yet up to an index.
func (c *checker) match(b *Broker, p *Part, s *store.RaftStorage, to uint64) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	all := c.log[p.id]
	if all == nil {
		all = map[uint64]entry{}
		c.log[p.id] = all
	}
	for next := max(first, b.matched[p.id]+1); next <= to; {
		got, err := s.Entries(next, to+1, 1<<20)
		if err != nil {
			return err
		}
		for i := range got {
			e := entry{got[i].Term, got[i].Type, string(got[i].Data)}
			if old, ok := all[next]; got[i].Index != next || ok && old != e {
				return fmt.Errorf("entry %d is %d, %+v, and was %+v", next, got[i].Index, e, old)
			}
			all[next] = e
			next++
		}
	}
	b.matched[p.id] = to
	return nil
}

// rebuilt has the power go everywhere at once when all is well. Each broker must come back with all that it had: what
// recovery made of its disk is looked at from the beginning, against what was seen before.
func (w *World) rebuilt() {
	type log struct {
		b    *Broker
		p    *Part
		last uint64 // 0: in the solo form
		end  kafkaproto.Offset
	}
	var logs []log
	for _, b := range w.brokers {
		for _, p := range w.all() {
			if ep := b.engine.ByID(p.id); ep != nil && ep.Alone() {
				logs = append(logs, log{b, p, 0, ep.LogEnd()})
			} else if ep != nil {
				last, err := ep.Log().RaftStorage().LastIndex()
				if err != nil {
					w.fail("rebuilt", "%s on %d: %v", p.tp, b.node, err)
				}
				logs = append(logs, log{b, p, last, ep.LogEnd()})
			}
		}
	}
	for _, b := range w.brokers {
		b.crash(vfs.PowerCrash)
	}
	w.restart()
	w.settle(10 * time.Millisecond)
	for _, was := range logs {
		// Healing waits for high watermarks, which say nothing about the commit of trailing entries without records.
		w.await(func() bool { return was.b.matched[was.p.id] >= was.last })
		if shown, matched := was.b.shown[was.p.id], was.b.matched[was.p.id]; shown < was.end || matched < was.last {
			w.fail("rebuilt", "%s on %d has offsets up to %d and entries up to %d, and had %d and %d before the power went", was.p.tp,
				was.b.node, shown, matched, was.end, was.last)
		}
		if was.p.compacted {
			w.check.compacted(was.b, was.p)
		}
	}
}
