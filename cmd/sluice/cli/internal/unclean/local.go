package unclean

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
)

// Refine returns the plan with the details that only the directories on this machine have. They never choose another copy.
//
// For example, a copy ends with a batch of the offsets 11 to 13, and another shows a later term at 13. That term has replaced
// the whole batch, so the step ends before 11. A survey does not list batches, and other machines show an end before 13.
func (p *Plan) Refine(dirs []*Directory) (_ *Plan, err error) {
	facts := p.facts
	facts.replacedFrom = make(map[kafkaproto.PartitionID]kafkaproto.Offset)
	for _, d := range dirs {
		if err := d.findReplacedBatches(p.Steps, facts.replacedFrom); err != nil {
			return nil, err
		}
	}
	if len(facts.replacedFrom) > 0 {
		if p, err = NewPlan(p.given, facts); err != nil {
			return nil, err
		}
	}
	p.listUndone(dirs)
	return p, nil
}

// findReplacedBatches adds the base offsets of the batches within which the directory's steps end.
func (d *Directory) findReplacedBatches(steps []Step, found map[kafkaproto.PartitionID]kafkaproto.Offset) error {
	steps = slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return s.Broker != d.Survey.Broker || s.replaced == 0 })
	if len(steps) == 0 {
		return nil
	}
	return d.inMemory(func(logs *store.Store) error {
		if err := d.attachKeptEntries(logs); err != nil {
			return err
		}
		for _, s := range steps {
			_, err := logs.InspectOther(s.Directory, func(b batch.Batch) {
				if b.BaseOffset() < s.replaced && s.replaced < b.NextOffset() {
					found[s.target.ID] = b.BaseOffset()
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// withoutReplacedBatch shortens a range that ends within a batch of the chosen copy.
func (p *Plan) withoutReplacedBatch(a assignment, up Uploaded, chosen *candidate, kept salvage.Range) salvage.Range {
	base, found := p.facts.replacedFrom[a.ID]
	if !found {
		return kept
	}
	if chosen.valid, kept.End = base, max(base, kept.Start); up.Pointer.State == bucket.Tiered {
		kept.End = max(kept.End, up.Pointer.End)
	}
	return kept
}

// listUndone fills in Step.Undone from the given directories. A survey does not have the records of the metadata.
func (p *Plan) listUndone(dirs []*Directory) {
	if !p.Unconfirmed || len(dirs) == 0 {
		return
	}
	step, img, lost := &p.Steps[0], dirs[0].image, make(map[kafkaproto.Offset]meta.Record)
	for _, d := range dirs {
		maps.Copy(lost, d.controller.Unapplied)
		if d.image.Version() > img.Version() {
			img = d.image
		}
	}
	var records []meta.Record
	for _, offset := range slices.Sorted(maps.Keys(lost)) {
		if offset >= step.End {
			records = append(records, lost[offset])
		}
	}
	step.Undone = slices.Compact(slices.DeleteFunc(img.DescribeChanges(records), func(line string) bool { return line == "" }))
}
