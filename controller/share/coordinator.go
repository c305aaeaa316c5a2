package share

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// loadsPerSweep bounds the Load requests of one shard, so that a failover does not flood the new leaders.
const loadsPerSweep = 2000

type stateMachine = coord.Machine[state.Request, state.Response]

// coordinator runs the shards of meta.ShareGroupState that this broker leads. One shard holds all state of a group.
type coordinator struct {
	s      *Service
	shards coord.Runner[state.Request, state.Response]
	home   *coord.Home
}

func newCoordinator(s *Service) *coordinator {
	return &coordinator{
		s: s,
		shards: coord.New(coord.Options[state.Request, state.Response]{
			Clock: s.o.Clock, Logger: s.log, Name: "share", Workers: s.o.Workers, Open: s.o.Open, CommitTimeout: s.writeTimeout(),
			NewMachine: func(int32) stateMachine { return state.NewMachine() }, Jobs: s.o.Jobs,
		}),
		home: coord.NewHome(coord.HomeOptions{
			Topic: meta.ShareGroupState, Ensure: s.o.EnsureTopic, Inline: s.o.Workers == 0, Logger: s.log,
			Partitions: func() int32 { return s.partitionCount(s.topicID(meta.ShareGroupState)) },
		}),
	}
}

// Ready calls done once the coordinator's topic exists, and creates it if necessary.
func (s *Service) Ready(done func(error)) {
	if err := s.o.Groups.ShareEnabled(); err != nil {
		done(err)
		return
	}
	s.coordinator.home.Ready(done)
}

// Lead loads a shard of the coordinator.
func (s *Service) Lead(partition int32) { s.coordinator.shards.Load(partition) }

// Resign unloads a shard of the coordinator.
func (s *Service) Resign(partition int32) {
	s.coordinator.shards.Unload(partition, kerr.NotCoordinator)
}

// ImageChanged unloads all shards if their topic was deleted.
func (s *Service) ImageChanged(old, img *meta.Image) {
	if was := old.Topic(meta.ShareGroupState); was != nil && img.TopicByID(was.ID) == nil {
		for _, n := range s.coordinator.shards.Shards() {
			s.Resign(n)
		}
	}
}

// Unreadable reports the shards that cannot load because of an unreadable record, or nil.
func (s *Service) Unreadable() error { return s.coordinator.shards.Unreadable() }

// CheckRecord fails for a record that would keep the coordinator from loading.
func CheckRecord(r *coord.Record) error {
	m := state.NewMachine()
	if _, versioned := coord.VersionOf(r.Value); !versioned || m.ForeignKey(r.Key) {
		return nil
	}
	return m.Apply(r)
}

func (c *coordinator) serve(r state.Request, done func(state.Response)) {
	shard, ok := c.s.shardOf(meta.ShareGroupState, r.Group)
	if !ok {
		done(state.Response{Err: kerr.NotCoordinator})
		return
	}
	var log *engine.Partition
	if r.Op == state.List || r.Op == state.ReadPages {
		if log = c.s.o.Engine.ByID(shard); log == nil {
			done(state.Response{Err: kerr.NotCoordinator})
			return
		}
	}
	c.shards.Submit(shard.Partition, r, func(resp state.Response, err error) {
		if err != nil {
			resp.Err = err
		}
		if log != nil {
			resp.Head.LeaderEpoch = log.Log().Term()
		}
		done(resp)
	})
}

// sweep deletes the state of deleted topics, and asks new leaders to open their share partitions.
func (c *coordinator) sweep() {
	for _, n := range c.shards.Shards() {
		var orphaned, unopened []state.Key
		c.shards.Inspect(n, func(m stateMachine) {
			for key, head := range m.(*state.Machine).Heads() {
				if _, id, err := c.s.logOf(key.ID); err != nil {
					key.ID.Partition = 0
					orphaned = append(orphaned, key)
				} else if c.needsOpening(key, id, head.LeaderEpoch) {
					unopened = append(unopened, key)
				}
			}
		}, func(bool) {
			slices.SortFunc(unopened, state.Key.Compare)
			for _, key := range unopened[:min(len(unopened), loadsPerSweep)] {
				c.s.router.Send(state.Request{Op: state.Load, Key: key}, 0, func(state.Response) {})
			}
			if len(orphaned) > 0 {
				c.s.tasks.Go(func() { c.deleteOrphans(orphaned) })
			}
		})
	}
}

// needsOpening reports whether the leader of a log has not opened a share partition. An idle single-replica log keeps
// its epoch across a restart.
func (c *coordinator) needsOpening(key state.Key, log kafkaproto.PartitionID, openedIn kafkaproto.LeaderEpoch) bool {
	leader, epoch, known := c.s.leaderOf(log)
	return known && (epoch != openedIn || leader.Local && c.s.partitions.get(key) == nil)
}

// deleteOrphans first rules out that the topics are newer than this broker's image. The next sweep repeats a failure.
func (c *coordinator) deleteOrphans(keys []state.Key) {
	slices.SortFunc(keys, state.Key.Compare)
	c.s.o.Refresh(func(err error) {
		for _, key := range slices.Compact(keys) {
			if err == nil && c.s.o.Image().TopicByID(key.ID.Topic) == nil {
				c.s.router.Send(state.Request{Op: state.Delete, Key: key}, 0, func(state.Response) {})
			}
		}
	})
}
