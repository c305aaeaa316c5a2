package share

import (
	"github.com/sluicelog/sluice/controller/share/internal/route"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/replica/engine"
)

// This file keeps stored state from describing records that were written after their log lost its end (Q6).

// wasRecovered reports whether a log in this leader epoch has ever continued after a loss of synced records.
func wasRecovered(epoch kafkaproto.LeaderEpoch) bool {
	return epoch > 0 && salvage.Separates(0, uint64(epoch))
}

// provenEnd returns the offset below which a head describes a log that this broker leads.
func provenEnd(head state.Head, log *engine.Partition) kafkaproto.Offset {
	if head.LeaderEpoch == kafkaproto.NoEpoch { // a reset refers to the log of the first leader that opens it
		return head.End
	}
	if head.Sequence <= 0 && !log.MayHaveLostSince(head.LeaderEpoch) { // an operator may have set an offset past the end
		return head.End
	}
	end := history.Position{Offset: head.End, Epoch: head.LeaderEpoch}.Cut(log.ID().Topic, log.HistoryEnd(head.LeaderEpoch))
	return min(head.End, max(end, log.LogStart()))
}

// truncate removes the offsets that the log has lost from the stored state. The head keeps its leader epoch until
// that is durable, so that acked retention, and the next leader after a crash, find the same loss.
func (p *partition) truncate(stored kafkaproto.LeaderEpoch) {
	p.openIn(stored, func(s storedState) {
		end := provenEnd(s.Head, p.log)
		w := p.windowOf(s, end)
		if w == nil {
			return
		}
		p.warn("the log has lost records that the share group had read; the records that now have their offsets are unfinished",
			"from", int64(end), "to", int64(s.End-1))
		w.Policy = p.policy(p.s.settings(p.key.Group))
		p.write(state.Head{StateEpoch: s.StateEpoch, Sequence: s.Sequence + 1}, w.Checkpoint(), p.reload)
	})
}

// restartIfLeading handles a head from a higher leader epoch. Usually this broker is no longer the leader. If it is,
// the log's epochs have fallen, as when a directory is replaced without `sluice recover`, and the head proves nothing.
func (p *partition) restartIfLeading(head state.Head) {
	p.confirm(func(err error) {
		p.whileOpen(func() {
			if err != nil {
				p.drop(err)
				return
			}
			p.warn("the share group's state is from a higher leader epoch than the log; all retained records are delivered again",
				"stored_epoch", int32(head.LeaderEpoch), "epoch", int32(p.epoch))
			first := state.Head{LeaderEpoch: p.epoch, Progress: state.Progress{Start: p.log.LogStart()}, Partitions: head.Partitions}
			p.request(state.Request{Op: state.Reset, Head: first}, p.orDrop(func(state.Response) { p.reload() }))
		})
	})
}

// serveLogBounds handles state.LogBounds.
func (s *Service) serveLogBounds(r *state.Request) state.Response {
	_, log, err := s.ledLog(r.ID)
	if err != nil {
		return state.Response{Err: err}
	}
	resp := state.Response{Head: state.Head{Progress: state.Progress{Start: log.LogStart(), End: log.HighWatermark()}}}
	if head := r.Head; head.End > 0 {
		if end := provenEnd(head, log); end < head.End {
			head.Start, head.End = min(head.Start, end), end
			head.Unfinished = min(head.Unfinished, int64(end-head.Start))
			resp.Entries = []state.Entry{{ID: r.ID, Head: head}}
		}
	}
	return resp
}

// checkEntry asks the leader of a log for its bounds, and for the part of an entry that still describes it.
func (s *Service) checkEntry(e state.Entry, done func(proven state.Entry, log state.Response)) {
	s.send(state.Request{Op: state.LogBounds, Key: state.Key{ID: e.ID}, Head: e.Head}, func(log state.Response) {
		if len(log.Entries) > 0 {
			e = log.Entries[0]
		}
		done(e, log)
	})
}

// listProven is like list, but applies a loss that the leader of a log has not stored yet.
func (s *Service) listProven(group string, done func([]state.Entry, error)) {
	type checked struct {
		state.Entry
		err error
	}
	s.list(group, nil, func(entries []state.Entry, err error) {
		route.Gather(entries, func(e state.Entry, next func(checked)) {
			if s.awaitsOpening(e) {
				s.checkEntry(e, func(e state.Entry, log state.Response) { next(checked{e, coordinatorError(log.Err)}) })
			} else {
				next(checked{Entry: e})
			}
		}, func(all []checked) {
			for i, c := range all {
				if entries[i] = c.Entry; c.err != nil {
					err = c.err
				}
			}
			done(entries, err)
		})
	})
}

// awaitsOpening reports whether the log of an entry has a leader in another epoch than the one that opened it.
func (s *Service) awaitsOpening(e state.Entry) bool {
	_, id, err := s.logOf(e.ID)
	if err != nil || e.LeaderEpoch == kafkaproto.NoEpoch {
		return false
	}
	_, epoch, known := s.leaderOf(id)
	return known && epoch != e.LeaderEpoch
}
