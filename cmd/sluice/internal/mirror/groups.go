package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// offsetsByName is a version of OffsetCommit and OffsetFetch that has topic names and a list of groups.
const offsetsByName = 8

// committed is a group's offset for one partition.
type committed = kmsg.OffsetFetchResponseGroupTopicPartition

// copiedOffset is a group offset in the source, and the local offset that the mirror gave it.
type copiedOffset struct{ source, local int64 }

// groupSync is the state of copying the offsets of the groups that this broker coordinates.
type groupSync struct {
	// running is held from reading offsets to committing them, so that older offsets never replace newer ones.
	running sync.Mutex

	mu     sync.Mutex
	copied map[string]map[kafkaproto.TopicPartition]copiedOffset // by group
}

// clamped reports the offsets that were ahead of the copied records.
func (g *groupSync) clamped() (found notes) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, partitions := range g.copied {
		for tp, c := range partitions {
			if c.local < c.source {
				found.warnf(tp.Topic, id, "partition %d: offset %d was clamped to %d", tp.Partition, c.source, c.local)
			}
		}
	}
	return found
}

// ledShards returns the partitions of the offsets topic that this broker leads.
func (s *Service) ledShards() (shards []int32) {
	if t := s.image.Load().Topic(group.OffsetsTopic); t != nil {
		for n := range t.Partitions {
			if s.led(t, n) != nil {
				shards = append(shards, int32(n))
			}
		}
	}
	return shards
}

// groupCopy is one copy of the group offsets.
type groupCopy struct {
	r     *runner
	m     *meta.Mirror
	final bool // a promotion follows, so pending transactional offsets are an error
	ends  offsets
	// listed has the groups of the source that belong to this broker's shards.
	listed map[string]kmsg.ListGroupsResponseGroup
}

// syncGroups copies the offsets of the groups that belong to some shards.
func (r *runner) syncGroups(ctx context.Context, m *meta.Mirror, shards []int32, final bool) (found notes) {
	r.groups.running.Lock()
	defer r.groups.running.Unlock()
	c := groupCopy{r: r, m: m, final: final}
	err := c.list(ctx, shards)
	if err == nil && len(c.listed) > 0 {
		err = c.readEnds(ctx)
	}
	if err != nil {
		found.fail("", "", errors.New("group offsets are not copied: "+textOf(err)))
		return found
	}
	r.groups.mu.Lock()
	kept := make(map[string]map[kafkaproto.TopicPartition]copiedOffset, len(c.listed))
	for id := range c.listed {
		kept[id] = r.groups.copied[id]
	}
	r.groups.copied = kept
	r.groups.mu.Unlock()
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(c.listed)), perRequest) {
		found = append(found, inParallel(ids, func(id string, found *notes) {
			if strings.EqualFold(c.listed[id].GroupType, "share") {
				found.fail("", id, c.copyShareGroup(ctx, id, found))
			} else {
				found.fail("", id, c.copyGroup(ctx, id, found))
			}
		})...)
	}
	return found
}

func (c *groupCopy) list(ctx context.Context, shards []int32) error {
	home := c.r.image.Load().Topic(group.OffsetsTopic)
	if len(shards) == 0 || home == nil {
		return nil
	}
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c.r.source)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return explain(err)
	}
	c.listed = make(map[string]kmsg.ListGroupsResponseGroup)
	for _, g := range resp.Groups {
		if slices.Contains(shards, coord.PartitionOf(g.Group, int32(len(home.Partitions)))) {
			c.listed[g.Group] = g
		}
	}
	return nil
}

// readEnds finds the local high watermark of each partition for which the source's group offsets are valid.
func (c *groupCopy) readEnds(ctx context.Context) error {
	local := make(offsets)
	for _, p := range c.r.survey(ctx, surveyRequest{Mirror: c.m.Name}).Partitions {
		if p.State == mirrors.Copying || p.State == mirrors.Idle {
			local[partitionOf(p)] = kafkaproto.Offset(p.End)
		} else if c.final {
			return rejectf("%s is %s", partitionOf(p), p.State)
		}
	}
	img := c.r.image.Load()
	topics, names := topicsOf(img, c.m.Name), []string{}
	for _, t := range topics {
		names = append(names, t.Name)
	}
	remote, err := c.r.source.catalog(ctx, c.m, names)
	c.ends = make(offsets, len(local))
	for _, t := range topics {
		_, replaced := remote.topic(img.Mirrored(t.Name))
		if c.final && !t.IsView() {
			err = cmp.Or(err, replaced)
		}
		stored := img.Source(t) // a view has the offsets of its source
		for n := range int32(len(stored.Partitions)) {
			if end, ok := local[kafkaproto.TopicPartition{Topic: stored.Name, Partition: n}]; ok && replaced == nil {
				c.ends[kafkaproto.TopicPartition{Topic: t.Name, Partition: n}] = end
			}
		}
	}
	return err
}

// offsetsIn returns the offsets of mirrored partitions in an OffsetFetch response for one group.
func (c *groupCopy) offsetsIn(resp *kmsg.OffsetFetchResponse, err error) (map[kafkaproto.TopicPartition]committed, error) {
	if err != nil {
		return nil, err
	}
	all := make(map[kafkaproto.TopicPartition]committed)
	for _, g := range resp.Groups {
		if g.ErrorCode != kerr.GroupIDNotFound.Code {
			err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				tp := kafkaproto.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				if _, mirrored := c.ends[tp]; mirrored && (p.Offset >= 0 || p.ErrorCode != 0) {
					all[tp], err = p, cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
	}
	return all, err
}

func offsetFetch(id string, stable bool) *kmsg.OffsetFetchRequest {
	req, g := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
	g.Group = id
	req.Version, req.RequireStable, req.Groups = offsetsByName, stable, []kmsg.OffsetFetchRequestGroup{g}
	return req
}

func (c *groupCopy) copyGroup(ctx context.Context, id string, found *notes) error {
	remote, err := c.offsetsIn(offsetFetch(id, c.final).RequestWith(ctx, c.r.source))
	if err != nil {
		return explain(err)
	}
	if len(remote) == 0 {
		return nil
	}
	local, err := c.offsetsIn(await(ctx, func(reply func(*kmsg.OffsetFetchResponse)) {
		c.r.o.Groups.OffsetFetch(offsetFetch(id, false), reply)
	}))
	if err != nil {
		return err
	}
	return c.apply(id, remote, local, found, func(changes map[kafkaproto.TopicPartition]committed) error {
		return c.commit(ctx, id, changes)
	})
}

// apply writes the offsets of a group that differ from the source's (M4).
func (c *groupCopy) apply(id string, remote, local map[kafkaproto.TopicPartition]committed, found *notes,
	write func(map[kafkaproto.TopicPartition]committed) error,
) error {
	if state := c.listed[id].GroupState; c.final && !slices.Contains([]string{"", "Empty", "Dead"}, state) {
		found.warnf("", id, "it still has members on the source; their later commits are not copied")
	}
	state := &c.r.groups
	state.mu.Lock()
	copied := maps.Collect(maps.All(state.copied[id]))
	state.mu.Unlock()
	changes, ahead := make(map[kafkaproto.TopicPartition]committed), false
	for tp, want := range remote {
		if err := cmp.Or(c.r.require(c.m, acl.Read, acl.Group(id)), c.r.require(c.m, acl.Read, acl.Topic(tp.Topic))); err != nil {
			return err
		}
		have, exists := local[tp]
		last, known := copied[tp]
		next := copiedOffset{source: want.Offset, local: min(want.Offset, int64(c.ends[tp]))}
		// A local consumer committed the offset if it has a leader epoch, or is not the one that was copied last.
		if exists && have.Offset > next.local && (have.LeaderEpoch >= 0 || known && have.Offset != last.local) {
			ahead = true
			continue
		}
		if want.Offset = next.local; !exists || have.Offset != want.Offset || metadataOf(have) != metadataOf(want) {
			changes[tp] = want
		}
		copied[tp] = next
	}
	if ahead {
		found.warnf("", id, "it has read further here than on the source and keeps those offsets")
	}
	if !c.r.isCurrent(c.m) {
		return errors.New("the mirror has changed")
	}
	if len(changes) > 0 {
		if err := write(changes); errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) {
			found.warnf("", id, "its offsets are not copied, because it has members on this cluster")
			return nil
		} else if err != nil {
			return err
		}
	}
	state.mu.Lock()
	defer state.mu.Unlock()
	state.copied[id] = copied
	return nil
}

func metadataOf(c committed) string { return *cmp.Or(c.Metadata, new("")) }

func (c *groupCopy) commit(ctx context.Context, id string, changes map[kafkaproto.TopicPartition]committed) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.Generation = offsetsByName, id, -1
	for tp, o := range changes {
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: tp.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: tp.Partition, Offset: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata},
		}})
	}
	resp, err := await(ctx, func(reply func(*kmsg.OffsetCommitResponse)) { c.r.o.Groups.OffsetCommit(req, reply) })
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err = cmp.Or(err, kerr.ErrorForCode(t.Partitions[0].ErrorCode))
	}
	return err
}
