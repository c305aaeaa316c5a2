package unclean

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Apply carries out the plan on the given directories. The metadata changes last, so that after a crash a new plan still
// finds every unfinished partition without a majority.
func (p *Plan) Apply(dirs []*Directory, now time.Time) (err error) {
	defer func() {
		for _, d := range dirs {
			err = errors.Join(err, d.endChanges())
		}
	}()

	for _, d := range dirs {
		if actions := d.keepCopies(p, true); len(actions) > 0 {
			if err := d.change(p, actions); err != nil {
				return fmt.Errorf("recover broker %d: %w", d.Survey.Broker, err)
			}
		}
	}

	for _, last := range []bool{false, true} {
		for _, d := range dirs {
			if last != (d.Survey.Broker == p.newest.Broker) {
				continue
			}
			if err := errors.Join(d.apply(p, now), d.endChanges()); err != nil {
				return fmt.Errorf("recover broker %d: %w", d.Survey.Broker, err)
			}
		}
	}
	return nil
}

// action is one durable change of a data directory.
type action func(*store.Store) error

// apply carries out this broker's part of a plan. It leaves the logs unopened if no step concerns them.
func (d *Directory) apply(p *Plan, now time.Time) error {
	self := d.Survey.Broker
	own := slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool { return s.Broker != self })
	actions := d.keepCopies(p, false)
	if d.Survey.Member && len(own) > 0 {
		actions = append(actions, func(*store.Store) error { return d.controller.RecordRecovery(d.command(p, own)) })
	}
	for _, step := range slices.Backward(own) { // an adopted log may occupy the name of an earlier step's partition
		if !step.isMetadata() {
			actions = append(actions, func(s *store.Store) error { return s.Salvage(step.target) })
		}
	}
	actions = append(actions, d.withdrawReplicas(p)...)
	if p.facts.Restored && !d.Survey.Member {
		actions = append(actions, func(s *store.Store) error { return skipTermsSinceBackup(s, now) })
	}
	if len(own) > 0 && own[0].isMetadata() {
		target := own[0].target
		changes, err := d.metadataChanges(p, now)
		if err != nil {
			return err
		}
		target.Append = changes
		actions = append(actions, func(s *store.Store) error { return s.Salvage(target) })
	}
	return d.change(p, actions)
}

// change runs actions on the store. The store stays open until endChanges, because only its first opening knows of a lost journal.
func (d *Directory) change(p *Plan, actions []action) error {
	if d.changing == nil {
		if err := d.beginChanges(p, len(actions) > 0); err != nil {
			return err
		}
	}
	for _, act := range actions {
		if err := act(d.changing); err != nil {
			return d.withName(err)
		}
	}
	return nil
}

// beginChanges records what opening the store may erase, and then opens it if that is needed.
func (d *Directory) beginChanges(p *Plan, needsStore bool) (err error) {
	self := d.Survey.Broker
	if err := d.takeLock(); err != nil {
		return err
	}
	if slices.Contains(p.Rejoin, self) {
		if err := d.controller.Retire("sluice recover was run on the data directory", !p.stale(d.Survey)); err != nil {
			return err
		}
	}
	if !needsStore {
		return nil
	}
	if !d.Survey.Member && len(p.Steps) > 0 && p.Steps[0].Broker == self && p.Steps[0].isMetadata() {
		// Opening the store replaces a lost journal, which may be the only sign that producer ids must be skipped.
		if err := salvage.MarkInterrupted(d.fs, path.Join(d.dir, p.Steps[0].Partition)); err != nil {
			return err
		}
	}
	if err := d.markGuessedStarts(p); err != nil {
		return err
	}
	if d.changing, err = d.openStore(d.fs); err != nil {
		return err
	}
	return d.withName(d.attachKeptEntries(d.changing))
}

// markGuessedStarts keeps a later plan from taking lost segments for deleted ones. Opening the store marks only
// the logs that still have their replica id.
func (d *Directory) markGuessedStarts(p *Plan) error {
	for _, step := range p.Steps {
		if c := d.Survey.Copies[step.target.ID.String()]; c.GuessedStart > step.KnownStart {
			if err := vfs.WriteFileAtomic(d.fs, path.Join(d.dir, c.Directory, salvage.ForgetfulFile), nil); err != nil {
				return d.withName(err)
			}
		}
	}
	return nil
}

func (d *Directory) endChanges() error {
	s := d.changing
	if s == nil {
		return nil
	}
	d.changing = nil
	return d.withName(s.Close())
}

// withName adds the directory to an error, which may be nil.
func (d *Directory) withName(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", d.dir, err)
}

// keepCopies gives the local copies that have records of their own a name under which no broker removes them.
// early selects the steps in which another broker raises the log start or keeps doubted gaps. Their copies must be kept
// before it does, because after a crash a new plan would take those records for deleted or compacted ones.
func (d *Directory) keepCopies(p *Plan, early bool) []action {
	var actions []action
	for _, step := range p.Steps {
		if early != (step.Broker != d.Survey.Broker && (step.Start > step.KnownStart || step.hidesGaps)) {
			continue
		}
		for _, kept := range step.SetAside {
			if kept.Broker == d.Survey.Broker && kept.from != nil {
				actions = append(actions, func(s *store.Store) error { return s.KeepCopy(*kept.from, kept.Directory) })
			}
		}
	}
	return actions
}

// withdrawReplicas keeps the local replicas that the plan replaces from voting again.
func (d *Directory) withdrawReplicas(p *Plan) []action {
	self := d.Survey.Broker
	var actions []action
	for _, step := range p.Steps {
		if step.Broker < 0 || step.Broker == self || step.isMetadata() {
			continue
		}
		r, assigned := meta.Partition{Replicas: step.replicas}.ReplicaOn(self)
		if _, known := d.Survey.Copies[step.target.ID.String()]; known || assigned {
			actions = append(actions, func(s *store.Store) error {
				return s.Withdraw(step.target.ID, step.target.TP, r.ID, "sluice recover chose another replica")
			})
		}
	}
	for _, c := range p.Corrupt {
		if c.Broker == self {
			actions = append(actions, func(s *store.Store) error { return s.Withdraw(c.of.ID, c.of.name(), 0, c.Problem) })
		}
	}
	return actions
}

// metadataChanges returns the batch that follows the recovered metadata. It repeats lost deletions, adds the adopted
// partitions, suspends deletion by settings and skips every producer id that may be in use.
func (d *Directory) metadataChanges(p *Plan, now time.Time) ([]byte, error) {
	draft, err := d.controller.Draft(d.image, d.Survey.metadata(), d.Survey.Level, now.UnixMilli())
	if err != nil {
		return nil, err
	}
	if n := d.image.Node(d.Survey.Broker); d.Survey.Member && n != nil && n.Directory != d.Survey.Directory {
		if err := draft.Add(n.DirectoryRecord(d.Survey.Directory)); err != nil {
			return nil, err
		}
	}
	for t := range d.image.Topics() {
		if p.deleted[t.ID] {
			if err := draft.Add(draft.Image.RemovalRecords(t.ID)...); err != nil {
				return nil, err
			}
		}
	}
	for _, a := range p.adopted {
		record, err := draft.Image.AdoptionRecord(a.name, a.id, a.brokers)
		if err == nil {
			err = draft.Add(record)
		}
		if err != nil {
			return nil, err
		}
	}
	if p.Unconfirmed {
		if err := draft.Add(draft.Image.UnconfirmedRecords()...); err != nil {
			return nil, err
		}
	}
	env := meta.Env{MinProducerID: draft.Image.UnusedProducerID(now.UnixMilli())}
	if _, err := draft.Execute(meta.AllocateProducerIDs{Node: d.Survey.Broker}, env); err != nil {
		return nil, err
	}
	return draft.Batch()
}

func (d *Directory) command(p *Plan, own []Step) meta.CompleteRecovery {
	c := meta.CompleteRecovery{Broker: d.Survey.Broker}
	for _, s := range own {
		if !s.isMetadata() {
			c.Survivors = append(c.Survivors, meta.Survivor{
				TopicID: s.target.ID.Topic.String(), Partition: s.target.ID.Partition, Replica: s.target.Replica, NextReplica: s.nextReplica,
			})
			continue
		}
		c.Metadata, c.Restored = true, p.stale(d.Survey)
		for _, id := range p.facts.Lost {
			c.LostDirectories = append(c.LostDirectories, p.newest.Brokers[id])
		}
	}
	return c
}

// skipTermsSinceBackup raises the terms of a restored single node, whose intact logs have no steps. The time keeps two
// restores of one backup from using the same terms.
func skipTermsSinceBackup(s *store.Store, now time.Time) error {
	terms := make(map[kafkaproto.PartitionID]uint64)
	for _, l := range s.Logs() {
		terms[l.ID()] = s.RaftTerm(l.ID()) + salvage.TermGap + uint64(now.UnixMilli())%salvage.TermGap
	}
	return s.RaiseTerms(terms)
}
