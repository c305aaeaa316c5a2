package engine

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/replica/group"
)

// Trim moves the log start up to off, if the gate accepts the reason. In a replicated partition it only proposes that,
// and does not block.
func (p *Partition) Trim(off kafkaproto.Offset, why gate.Reason) error {
	return p.log.Gate().Pass(fmt.Sprintf("%s before offset %d", p.tp, off), why, func() (err error) {
		if p.Alone() {
			_, err = p.DeleteRecords(off)
		} else {
			p.MoveLogStart(off)
		}
		return err
	})
}

// MoveLogStart proposes that the log begins at off, without waiting for it; in the solo form it does
// nothing.
func (p *Partition) MoveLogStart(off kafkaproto.Offset) {
	if r := p.rep.Load(); r != nil {
		r.do(func(g *group.Group) { _ = g.ProposeLogStart(off) }) // refused: it is asked for again
	}
}

// deleteTimeout bounds the wait for a log start to be committed.
const deleteTimeout = 30 * time.Second

// deleteRecords has the group move the log start to off and waits until it has.
func (r *replicated) deleteRecords(off kafkaproto.Offset) error {
	moved := make(chan error, 1)
	tell := func(err error) {
		select {
		case moved <- err:
		default:
		}
	}
	var w *Watcher
	w = NewWatcher(func() {
		w.Arm()
		if r.p.log.StartOffset() >= off {
			tell(nil)
		} else if gone := r.p.gone.Load(); gone != nil {
			tell(*gone)
		} else if !r.lead.Load().Leading { // the next leader may not have the entry
			tell(kafkaproto.Faultf(kerr.NotLeaderForPartition, "this broker does not lead %s", r.p.tp))
		}
	})
	r.p.Watch(w)
	defer r.p.Unwatch(w)
	r.do(func(g *group.Group) {
		if g.Role().Leading && r.p.log.StartOffset() >= off { // no move would wake the watcher
			tell(nil)
		} else if err := g.ProposeLogStart(off); err != nil {
			tell(err)
		}
	})
	timer := r.e.clock.AfterFunc(deleteTimeout, func() {
		tell(kafkaproto.Faultf(kerr.RequestTimedOut, "the log start of %s is not committed yet", r.p.tp))
	})
	defer timer.Stop()
	return <-moved
}
