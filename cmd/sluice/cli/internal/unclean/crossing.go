package unclean

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/overlay"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

// closeCrossing ends the transactions that cross the uploaded end and have no marker in the copy that passes it. The objects
// count them as decided, so a later marker of their producer would otherwise commit a part of them.
func (p *Plan) closeCrossing(ctx context.Context, objects bucket.Store, d *Directory) error {
	concerned := func(s Step) bool { return s.passed != nil && s.Broker == d.Survey.Broker }
	if !slices.ContainsFunc(p.Steps, concerned) {
		return nil
	}
	return d.withStore(overlay.New(d.fs, d.dir, d.walDir), func(logs *store.Store) error {
		if err := d.attachKeptEntries(logs); err != nil {
			return err
		}
		for n := range p.Steps {
			s := &p.Steps[n]
			if !concerned(*s) {
				continue
			}
			tail, err := d.tailOf(logs, s)
			if err == nil && tail.HasSplit() && tail.State == bucket.Tiered { // no client reads the objects of a backup
				s.target.Remote, err = abortSplit(ctx, objects, s.passed, tail.Crossing)
			}
			if err != nil {
				return fmt.Errorf("end the open transactions of %s: %w", s.Partition, err)
			}
			s.target.Append, s.End = closingMarkers(tail), tail.End+kafkaproto.Offset(len(tail.Crossing))
		}
		return nil
	})
}

// tailOf returns the step's manifest with the end, the last term and the open crossing transactions of the kept records.
func (d *Directory) tailOf(logs *store.Store, s *Step) (_ *bucket.Manifest, err error) {
	tail := *s.passed
	tail.End, tail.Crossing = s.target.End, slices.Clone(tail.Crossing)
	visit := func(b batch.Batch) {
		if h := b.Header(); h.BaseOffset >= s.passed.End && h.BaseOffset < tail.End {
			tail.Name.Term = max(tail.Name.Term, uint64(max(b.LeaderEpoch(), 0)))
			tail.Crossing = slices.DeleteFunc(tail.Crossing, func(c bucket.Crossing) bool { return h.IsControl() && c.Producer == h.ProducerID })
		}
	}
	if id := s.target.ID; d.Survey.Copies[id.String()].Directory == s.target.Source {
		_, err = logs.InspectFrom(id, 0, visit)
	} else {
		_, err = logs.InspectOther(s.target.Source, visit)
	}
	return &tail, err
}
