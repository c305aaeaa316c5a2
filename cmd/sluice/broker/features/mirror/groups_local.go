package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/groupstore"
	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/coverage"
)

// This file finds the local positions with which a group would skip records that it is to receive by the source's
// state. The mirror changes none of them: the group may have processed those records here, and an offset that the
// source has lost may only have expired.

// listLocal returns this cluster's groups in some shards.
func (c *groupCopy) listLocal(ctx context.Context, shards []int32) (all []kmsg.ListGroupsResponseGroup, err error) {
	home := c.r.image.Load().Topic(group.OffsetsTopic)
	if home == nil {
		return nil, nil
	}

	req := kmsg.NewPtrListGroupsRequest()
	coverage.Request(&req.UnknownTags)
	err = c.retry(ctx, func() error {
		resp, err := groupstore.Await(ctx, func(reply func(*kmsg.ListGroupsResponse)) { c.r.o.Groups.List(req, reply) })
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}

		all = resp.Groups
		listed := coverage.Read(&resp.UnknownTags).Listed
		for _, n := range shards {
			if !slices.Contains(listed, n) {
				return kafkaproto.Faultf(kerr.NotCoordinator, "this broker no longer coordinates %s-%d", group.OffsetsTopic, n)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("the groups of this cluster cannot be listed: %w", err)
	}
	return slices.DeleteFunc(all, func(g kmsg.ListGroupsResponseGroup) bool {
		return !slices.Contains(shards, coord.PartitionOf(g.Group, int32(len(home.Partitions))))
	}), nil
}

// checkUnmatched reports the local positions for which the source has none. The source's groups must have been read.
func (c *groupCopy) checkUnmatched(ctx context.Context, local []kmsg.ListGroupsResponseGroup) (found notes) {
	for chunk := range slices.Chunk(local, perRequest) {
		found = append(found, inParallel(ctx, chunk, func(here kmsg.ListGroupsResponseGroup, found *notes) {
			g, known := c.groups[here.Group]
			if g = cmp.Or(g, new(sourceGroup)); g.unread {
				return
			}
			var p protocol = committedOffsets{c}
			if strings.EqualFold(here.GroupType, shareType) {
				p = startOffsets{c}
			}
			found.fail(gapPositions, "", here.Group, c.retry(ctx, func() error {
				have, err := p.readLocal(ctx, here.Group)
				if err == nil {
					stale, ahead := unmatched(g.positions, have, c.ends, known)
					c.reportSkips(ctx, gapStale, here.Group, stale, nil, found)
					c.reportSkips(ctx, gapAhead, here.Group, ahead, nil, found)
				}
				return err
			}))
		})...)
	}
	return found
}

// reportSkips adds a gap for each topic in which one of the positions is past a record that the source still has.
func (c *groupCopy) reportSkips(ctx context.Context, k kind, id string, local, remote positions, found *notes) {
	partitions := slices.SortedFunc(maps.Keys(local), func(a, b kafkaproto.TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	starts, _ := c.r.source.offsets(ctx, logStart, partitions...) // an unknown start counts as 0
	var reported string
	for _, tp := range partitions {
		if local[tp].offset <= int64(starts[tp]) || tp.Topic == reported {
			continue
		}
		text := fmt.Sprintf("it continues partition %d at offset %d here, ", tp.Partition, local[tp].offset)
		switch there, has := remote[tp]; {
		case has:
			text += fmt.Sprintf("and at %d on the source", there.offset)
		case k == gapStale:
			text += "but that position was deleted or has expired on the source"
		default:
			text += "and has no position on the source"
		}
		reported = tp.Topic
		found.fail(k, tp.Topic, id, errors.New(text))
	}
}
