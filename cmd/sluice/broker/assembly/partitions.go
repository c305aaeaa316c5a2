package assembly

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/heal"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// partitionSet keeps the engine's partitions and their settings in line with the metadata.
type partitionSet struct {
	b *Broker
	// unconfirmed is the gate's view of config.UnconfirmedKey. It covers every moment at which a log has unconfirmed settings.
	unconfirmed atomic.Bool
	queue       openQueue
	wakeQueue   func(time.Duration)
	// retry.mu serializes imageChanged with the batches of queue and the retries, and guards the fields below.
	retry  *reopener
	img    *meta.Image
	layers *config.Layers // the broker settings that were applied last
}

func newPartitionSet(b *Broker) *partitionSet {
	s := &partitionSet{b: b}
	s.retry = newReopener(task.NewGroup(b.o.Clock, b.o.scheduler()), b.o.Logger, s.reopen)
	s.queue.next = make(map[kafkaproto.TopicID]int)
	s.wakeQueue = s.retry.tasks.Loop(s.openQueued)
	return s
}

// imageChanged applies an image to the engine and then publishes it to the handlers (N1, N2). It runs on the
// controller's goroutine.
func (s *partitionSet) imageChanged(old, img *meta.Image) {
	s.retry.mu.Lock()
	defer s.retry.mu.Unlock()
	b := s.b
	s.img = img
	if b.o.Config.Layers().BrokerFlag(config.UnconfirmedKey) {
		s.setUnconfirmed(true)
	} else {
		defer s.setUnconfirmed(false)
	}
	b.Engine.SetStopping(stoppingBrokers(img))
	b.Engine.SetRefusing(authz.Nodes{Image: img, Self: b.Controller.NodeID(), Static: b.o.Config.Static()}.Refusing())
	if layers := b.o.Config.Layers(); layers != s.layers || old.FeatureLevel() != img.FeatureLevel() {
		s.layers = layers
		b.applySettings()
		s.configureAll() // broker settings are the defaults of every topic
	}
	// Collect the changes of all topics, so that they share a journal commit.
	specs := s.endSeeding(old, img)
	var gone unwanted
	var deleted []kafkaproto.TopicID
	changes := meta.TopicChanges(old, img)
	s.queueNewTopics(old, img, changes)
	for _, c := range changes {
		if c.New != nil && c.Old != nil && old.Seeding(c.Old) {
			continue
		}
		if c.New != nil {
			local, moved := s.configure(c.New, samePartitions(old, img, c))
			specs, gone.moved = append(specs, local...), append(gone.moved, b.keepUnrecovered(c.New, moved)...)
			continue
		}
		deleted = append(deleted, c.Old.ID)
		for i := range c.Old.Partitions {
			gone.deleted = append(gone.deleted, kafkaproto.PartitionID{Topic: c.Old.ID, Partition: int32(i)})
		}
	}
	if old.Restoring() {
		deleted = nil // the next restore after a cancelled one has the same topic ids
	}
	if old.Restoring() && !img.Restoring() && img.Restore() != nil {
		b.objects.StopSeeding()
		specs = s.configureAll()
	}
	// Delete first: a new topic may have the name of a deleted one.
	b.removeReplicas(gone, b.Engine.Delete)
	if b.peers != nil {
		for _, id := range deleted {
			b.peers.member.DropTopic(id)
		}
	}
	s.openAndPublish(specs)
}

// openAndPublish opens partitions and gives them to the handlers. Those that fail are retried.
func (s *partitionSet) openAndPublish(specs []engine.Spec) {
	if err := s.open(specs); err != nil {
		s.retry.failedLocked(s.unopened(s.configureAll()), err)
		heal.ReplicaFailed(&s.b.parts)
	}
	s.b.API.PublishTopics(s.img)
}

// endSeeding takes over the logs of the topics whose restore has ended. It returns the specs of the restored ones, and
// deletes the logs of the cancelled ones.
func (s *partitionSet) endSeeding(old, img *meta.Image) (specs []engine.Spec) {
	b := s.b
	b.objects.StopTopicSeeding(img)
	for _, r := range old.RunningTopicRestores() {
		if old.TopicByID(r.ID) == nil {
			continue
		}
		if t := img.TopicByID(r.ID); t != nil {
			local, _ := s.configure(t, nil)
			specs = append(specs, local...)
			continue
		}

		var seeded unwanted
		for _, l := range b.Store.Logs() {
			if l.ID().Topic == r.ID {
				seeded.deleted = append(seeded.deleted, l.ID())
			}
		}
		b.removeReplicas(seeded, b.Store.DeleteLogs)
	}
	return specs
}

func (s *partitionSet) setUnconfirmed(now bool) {
	switch was := s.unconfirmed.Swap(now); {
	case now && !was:
		s.b.o.Logger.Warn("retention and compaction are suspended, because a recovery, import or forced promotion may have lost settings; " +
			"check the settings, then run `sluice cluster confirm-settings`")
	case was && !now:
		s.b.o.Logger.Info("the settings are confirmed; retention and compaction resume")
	}
}

// configure is the only function that turns settings into partition state. It applies a topic's effective settings to
// its open partitions. It returns the specs to pass to the engine, which carry the same settings, and the open
// partitions whose replica has moved to another broker. It skips queued partitions, and the open ones that are marked in same.
func (s *partitionSet) configure(t *meta.Topic, same []bool) (local []engine.Spec, moved []kafkaproto.PartitionID) {
	if (s.img.Restoring() && !t.Internal) || s.img.Seeding(t) { // package backup is seeding its logs
		return nil, nil
	}
	b := s.b
	settings := t.Settings(b.o.Config)
	ranked := len(s.img.LeaderRacks(t.Config, b.o.Config.Static())) > 0
	for i := range s.queue.firstQueued(t) {
		id := kafkaproto.PartitionID{Topic: t.ID, Partition: int32(i)}
		p := b.Engine.ByID(id)
		if p != nil && same != nil && same[i] {
			continue
		}

		spec := engine.Spec{
			ID: id, TP: kafkaproto.TopicPartition{Topic: t.Name, Partition: int32(i)},
			Config: settings.StoreConfig(id), MinInSync: int32(settings.MinInsync), Failover: s.failoverOf(t, int32(i)),
			Detour: settings.ThroughBucket, Ranked: ranked,
		}
		if s.img.Mirrored(t.Name) != nil { // the log start follows the source, so a stopped mirror keeps its records
			spec.Config.Mirrored, spec.Config.RetentionAge, spec.Config.RetentionBytes = true, 0, 0
		}
		b.o.tuneLog(&spec.Config)
		if b.peers != nil && !b.Controller.Replicas(&spec, &t.Partitions[i]) {
			if p != nil {
				moved = append(moved, id)
			}
			continue
		}
		if p != nil {
			p.SetConfig(spec.Config)
			p.SetMinInSync(spec.MinInSync)
			p.SetFailover(spec.Failover)
			p.SetRanked(spec.Ranked)
			b.Tiering().Track(p)
		}
		if p == nil || b.peers != nil { // in a cluster the spec also updates the replicas of an open partition
			local = append(local, spec)
		}
	}
	return local, moved
}

// samePartitions marks the partitions of a changed topic that need no new spec. It returns nil if all of them need one.
//
// A spec restarts the partition's reassignment in the engine. Reassignments complete one partition at a time, so
// passing all specs at each change would take time that is quadratic in the size of the topic.
func samePartitions(old, img *meta.Image, c meta.Change) []bool {
	if c.Old == nil || c.Old.Version != c.New.Version || len(c.Old.Partitions) != len(c.New.Partitions) {
		return nil
	}

	sameSettings := maps.Equal(c.Old.Config, c.New.Config) && old.Mirrored(c.Old.Name) == img.Mirrored(c.New.Name)
	if !sameSettings || old.FeatureLevel() != img.FeatureLevel() {
		return nil
	}

	same := make([]bool, len(c.New.Partitions))
	for i, now := range c.New.Partitions {
		was := c.Old.Partitions[i]
		equal := was.Version == now.Version && was.Eligible == now.Eligible && slices.Equal(was.Replicas, now.Replicas)
		// A partition that was busy when it lost its other replicas enters single-replica mode at a later spec.
		same[i] = equal && len(now.Replicas) > 1
	}
	return same
}

// configureAll calls configure for every topic and returns the specs.
func (s *partitionSet) configureAll() []engine.Spec {
	var specs []engine.Spec
	for t := range s.img.Topics() {
		local, _ := s.configure(t, nil)
		specs = append(specs, local...)
	}
	return specs
}

func (s *partitionSet) open(specs []engine.Spec) error {
	if len(specs) == 0 { // a stopping broker still applies images, and its engine rejects even an empty call
		return nil
	}
	if notify := s.b.o.OnOpening; notify != nil {
		added := 0
		for i := range specs {
			if s.b.Engine.ByID(specs[i].ID) == nil {
				added++
			}
		}
		notify(added)
		defer notify(0)
	}
	s.b.setAsideStrays(specs)
	return s.b.Engine.Open(specs...)
}

// reopen retries after a failure. It includes the open partitions, because the failure may have hit one that was
// changing from a single replica to several.
func (s *partitionSet) reopen() ([]engine.Spec, error) {
	specs := s.configureAll()
	err := s.open(specs)
	s.b.API.PublishTopics(s.img)
	return s.unopened(specs), err
}

func (s *partitionSet) unopened(specs []engine.Spec) []engine.Spec {
	return slices.DeleteFunc(specs, func(spec engine.Spec) bool { return s.b.Engine.ByID(spec.ID) != nil })
}
