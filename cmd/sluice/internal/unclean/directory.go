package unclean

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Directory is the locked data directory of a stopped broker.
type Directory struct {
	Survey *Survey

	store      *store.Store
	controller *quorum.Stopped
}

// Open runs the log recovery of a normal start, and then verifies every batch.
func Open(fsys vfs.FS, dir string) (*Directory, error) {
	controller, err := quorum.OpenStopped(fsys, dir)
	if err != nil {
		return nil, err
	}
	s, err := store.Open(store.Options{FS: fsys, Dir: dir, Manual: true})
	if err != nil {
		return nil, err
	}
	d := &Directory{store: s, controller: controller}
	if err := d.survey(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), s.Close())
	}
	return d, nil
}

// Close releases the directory.
func (d *Directory) Close() error { return d.store.Close() }

func (d *Directory) survey() error {
	c := d.controller
	level, err := d.store.RecordedLevel()
	if err != nil {
		return err
	}
	if c.Member && level < feature.Level5 {
		return fmt.Errorf("the directory is at feature level %d, and recovering a cluster needs level 5; use `sluice log survive` "+
			"(docs/recovery.md)", level)
	}
	img, log, err := c.Metadata(d.store)
	if err != nil {
		return err
	}
	metadata, _ := quorum.MetadataPartition()
	d.Survey = &Survey{
		Version: surveyVersion, Cluster: c.Identity.ClusterID, Broker: c.Identity.NodeID, Directory: c.Identity.Directory,
		Member: c.Member, Retired: c.Retired(), Copies: map[string]salvage.Copy{metadata.String(): log},
	}
	d.Survey.setImage(img)
	for _, id := range d.store.Partitions() {
		if id == metadata {
			continue
		}
		if d.Survey.Copies[id.String()], err = d.store.Inspect(id, nil); err != nil {
			return err
		}
	}
	return nil
}

// Apply carries out this broker's part of a plan. It forces quorums last, so that after a crash a new plan still finds
// every unfinished partition without a majority.
func (d *Directory) Apply(p *Plan) error {
	if err := d.withdraw(p); err != nil {
		return err
	}
	own := slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool { return s.Broker != d.Survey.Broker })
	if d.Survey.Member && len(own) > 0 {
		if err := d.controller.RecordRecovery(d.command(p, own)); err != nil {
			return err
		}
	}
	for _, s := range slices.Backward(own) { // the metadata is the first step
		if err := d.store.Salvage(s.target); err != nil {
			return err
		}
	}
	return nil
}

// withdraw keeps the local replicas that the plan replaces from voting again.
func (d *Directory) withdraw(p *Plan) error {
	replaced := make(map[kafkaproto.PartitionID]string) // the reasons
	for _, s := range p.Steps {
		if s.Broker >= 0 && s.Broker != d.Survey.Broker && !s.isMetadata() {
			replaced[s.target.ID] = "sluice recover chose another replica"
		}
	}
	for _, c := range p.Corrupt {
		if c.Broker == d.Survey.Broker {
			replaced[c.id] = c.Problem
		}
	}
	for _, l := range d.store.Logs() {
		if reason := replaced[l.ID()]; reason != "" {
			l.MarkCorrupt(errors.New(reason))
			if err := l.Condemn(); err != nil {
				return err
			}
		}
	}
	if !slices.Contains(p.Rejoin, d.Survey.Broker) {
		return nil
	}
	return d.controller.Retire("sluice recover was run on the data directory", !p.stale(d.Survey))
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
