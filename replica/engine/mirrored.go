package engine

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/producer"
)

// heapMemory is memory that the garbage collector owns.
type heapMemory struct{}

func (heapMemory) Keep() bool { return true }
func (heapMemory) Release()   {}

// AppendMirrored appends consecutive batches to a mirrored partition at the offsets that they carry, if this broker
// leads in epoch. They share one Raft round, and the caller must not reuse their memory. After an error, the log has
// a prefix of them.
func (p *Partition) AppendMirrored(batches []batch.Batch, epoch kafkaproto.LeaderEpoch) error {
	o := AppendOptions{Epoch: epoch, Synced: true, Memory: heapMemory{}, Producer: producer.CheckOptions{Origin: producer.Mirror}}
	r := p.rep.Load()
	if r == nil {
		for _, b := range batches {
			if _, err := p.Append(b, o); err != nil {
				return err
			}
		}
		return nil
	}
	proposals := make([]*proposal, len(batches))
	for i, b := range batches {
		if err := p.admit(b, &o); err != nil {
			return err
		}
		proposals[i] = &proposal{b: b, o: o}
	}
	r.in.Lock()
	r.in.proposals = append(r.in.proposals, proposals...)
	r.in.Unlock()
	var after after
	r.mu.Lock()
	r.round(&after)
	r.mu.Unlock()
	after.run()
	r.wake()
	for _, w := range proposals {
		if w.err != nil {
			return errOffline(p.tp, w.err)
		}
		p.written.Add(int64(len(w.b)))
	}
	return nil
}
