package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/groupstore"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// groupWorkers is how many groups a broker reads or writes at once.
const groupWorkers = 32

// shardSet is a set of partitions of the offsets topic.
type shardSet map[int32]bool

// shardOf needs an image that has the offsets topic.
func shardOf(img *meta.Image, id string) int32 {
	return coord.PartitionOf(id, int32(len(img.Topic(meta.ConsumerOffsets).Partitions)))
}

func inShards(img *meta.Image, groups []groupState, shards shardSet) []groupState {
	return slices.DeleteFunc(groups, func(g groupState) bool { return !shards[shardOf(img, g.id)] })
}

// collected is what the brokers contribute to a backup.
type collected struct {
	groups   []groupState
	missing  shardSet
	epoch    kafkaproto.LeaderEpoch
	defaults brokerDefaults
}

func (s *Service) collectGroups(ctx context.Context, img *meta.Image) collected {
	all := collected{missing: make(shardSet), defaults: make(brokerDefaults)}
	if t := img.Topic(meta.ConsumerOffsets); t != nil {
		for n := range t.Partitions {
			all.missing[int32(n)] = true
		}
	}
	var mu sync.Mutex
	s.eachAlive(ctx, img.Nodes(), func(n *meta.Node) {
		resp, err := s.call(ctx, n.ID, peerRequest{Operation: readPositions, Image: img.Version()})
		groups, invalid := readGroups(&kbin.Reader{Src: resp.Groups})
		mu.Lock()
		defer mu.Unlock()
		all.defaults[n.ID] = resp.Defaults
		if all.epoch = max(all.epoch, resp.Epoch); err != nil || invalid != nil || len(all.missing) == 0 {
			return
		}
		all.groups = append(all.groups, inShards(img, groups, all.missing)...) // a deposed leader may report a shard too
		for _, shard := range resp.Shards {
			delete(all.missing, shard)
		}
	})
	slices.SortFunc(all.groups, func(a, b groupState) int { return strings.Compare(a.id, b.id) })
	return all
}

// readLocalGroups reports the shards of which it could read every group.
func (s *Service) readLocalGroups(ctx context.Context) (resp peerResponse, err error) {
	img := s.o.Controller.Image()
	for _, p := range s.o.Engine.All() {
		resp.Epoch = max(resp.Epoch, p.LeaderEpoch())
	}

	req := kmsg.NewPtrListGroupsRequest()
	coverage.Request(&req.UnknownTags)
	listed, err := groupstore.Await(ctx, func(reply func(*kmsg.ListGroupsResponse)) { s.o.Groups.List(req, reply) })
	if err != nil {
		return resp, err
	}
	covered := coverage.Read(&listed.UnknownTags)
	if covered == nil || img.Topic(meta.ConsumerOffsets) == nil {
		return peerResponse{Epoch: resp.Epoch, Groups: appendGroups(nil, nil)}, nil
	}
	shards := make(shardSet)
	for _, n := range covered.Listed {
		shards[n] = true
	}

	var mu sync.Mutex
	var groups []groupState
	err = inParallel(ctx, groupWorkers, listed.Groups, func(l kmsg.ListGroupsResponseGroup) (err error) {
		g := groupState{id: l.Group, share: strings.EqualFold(l.GroupType, "share")}
		if g.share {
			g.positions, err = s.startOffsets(ctx, g.id)
		} else {
			g.positions, err = s.committedOffsets(ctx, img, g.id)
		}
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			delete(shards, shardOf(img, g.id))
		} else if len(g.positions) > 0 {
			groups = append(groups, g)
		}
		return nil
	})
	resp.Shards, resp.Groups = slices.Sorted(maps.Keys(shards)), appendGroups(nil, inShards(img, groups, shards))
	return resp, err
}

func (s *Service) committedOffsets(ctx context.Context, img *meta.Image, id string) (all []position, err error) {
	stored, err := task.Await(ctx, func(done func(map[kafkaproto.TopicPartition]group.Position, error)) { s.o.Groups.Positions(id, done) })
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	for tp, p := range stored {
		if t := img.Topic(tp.Topic); t != nil && p.Offset >= 0 {
			at := position{PartitionID: kafkaproto.PartitionID{Topic: t.ID, Partition: tp.Partition}, offset: p.Offset, metadata: p.Metadata}
			if releasesRecords(t, id, p.Metadata) { // other positions keep their offset, because some clients commit arbitrary epochs
				if at = at.withEpoch(img, p.Proof); at.proved && !finished.IsProgress(id, p.Metadata) {
					at.intact = p.IntactThrough
				}
			} else {
				at.isStart = p.IsStart && img.FeatureLevel() >= feature.Level14
			}
			all = append(all, at)
		}
	}
	return all, err
}

func (s *Service) startOffsets(ctx context.Context, id string) (all []position, err error) {
	stored, err := task.Await(ctx, func(done func(map[kafkaproto.PartitionID]share.Position, error)) { s.o.Shares.Positions(id, done) })
	for partition, p := range stored {
		if p.Start >= 0 {
			all = append(all, position{PartitionID: partition, offset: p.Start}.withEpoch(s.o.Controller.Image(), p.Epoch))
		}
	}
	return all, err
}

// writeLocalGroups stores restored positions of groups that this broker coordinates.
func (s *Service) writeLocalGroups(ctx context.Context, encoded []byte) error {
	groups, err := readGroups(&kbin.Reader{Src: encoded})
	if err != nil {
		return err
	}
	return inParallel(ctx, groupWorkers, groups, func(g groupState) (err error) {
		img := s.o.Controller.Image()
		if !img.Restoring() { // the request of a deposed controller must not rewind a group
			return errors.New("no restore is running")
		}
		all := namedPositions(img, g)
		if g.share {
			err = groupstore.SetStarts(ctx, s.o.Shares, g.id, all)
		} else {
			err = groupstore.Commit(ctx, s.o.Groups, g.id, all, false)
		}
		switch {
		case errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup):
			return blockedf("group %.260q has members on this cluster; stop them until the restore has finished", g.id)
		case err != nil:
			return fmt.Errorf("write the positions of group %.260q: %w", g.id, err)
		}
		return nil
	})
}

// namedPositions leaves out the positions in topics that do not exist.
func namedPositions(img *meta.Image, g groupState) (all []groupstore.Position) {
	for _, p := range g.positions {
		if t := img.TopicByID(p.Topic); t != nil {
			tp := kafkaproto.TopicPartition{Topic: t.Name, Partition: p.Partition}
			all = append(all, groupstore.Position{
				TopicPartition: tp, Offset: int64(p.offset), Metadata: p.metadata, Doubted: p.epoch == history.Doubted, IsStart: p.isStart,
			})
		}
	}
	return all
}

// addLocalPositions stores positions in topics that are being restored, and touches no other (R18). It returns the groups
// that cannot have them, because they are of another type now.
func (s *Service) addLocalPositions(ctx context.Context, encoded []byte) (skipped []string, err error) {
	groups, err := readGroups(&kbin.Reader{Src: encoded})
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex
	err = inParallel(ctx, groupWorkers, groups, func(g groupState) (err error) {
		img := s.o.Controller.Image()
		starts := make(map[kafkaproto.PartitionID]kafkaproto.Offset)
		for _, p := range g.positions {
			if t := img.TopicByID(p.Topic); t == nil || !img.Seeding(t) { // the request of a deposed controller
				return errors.New("the topic is not being restored")
			}
			starts[p.PartitionID] = p.offset
		}

		if g.share {
			err = task.AwaitErr(ctx, func(done func(error)) { s.o.Shares.SetRestored(g.id, starts, done) })
		} else {
			err = groupstore.Add(ctx, s.o.Groups, g.id, namedPositions(img, g))
		}
		if errors.Is(err, kerr.GroupIDNotFound) {
			mu.Lock()
			defer mu.Unlock()
			skipped = append(skipped, fmt.Sprintf("%.260q", g.id))
		} else if err != nil {
			return fmt.Errorf("write the positions of group %.260q: %w", g.id, err)
		}
		return nil
	})
	return skipped, err
}

// sendPositions has each group's coordinator store its positions, and returns the groups that those have skipped.
func (s *Service) sendPositions(ctx context.Context, op operation, groups []groupState) (skipped []string, err error) {
	if len(groups) == 0 {
		return nil, nil
	}
	if err = s.o.EnsureTopic(meta.ConsumerOffsets); err == nil && slices.ContainsFunc(groups, func(g groupState) bool { return g.share }) {
		err = s.o.EnsureTopic(meta.ShareGroupState)
	}
	if err != nil {
		return nil, err
	}

	img := s.o.Controller.Image()
	byBroker := make(map[kafkaproto.NodeID][]groupState)
	for _, g := range groups {
		node, _, ok := s.o.Peers.Leader(kafkaproto.PartitionID{Topic: img.Topic(meta.ConsumerOffsets).ID, Partition: shardOf(img, g.id)})
		if !ok {
			return nil, errors.New("a group coordinator is not available")
		}
		byBroker[node] = append(byBroker[node], g)
	}

	var mu sync.Mutex
	err = inParallel(ctx, len(byBroker), slices.Collect(maps.Keys(byBroker)), func(node kafkaproto.NodeID) error {
		for _, part := range splitGroups(byBroker[node]) {
			resp, err := s.call(ctx, node, peerRequest{Operation: op, Image: img.Version(), Groups: appendGroups(nil, part)})
			if err != nil {
				return err
			}
			mu.Lock()
			skipped = append(skipped, resp.Skipped...)
			mu.Unlock()
		}
		return nil
	})
	return sorted(skipped), err
}
