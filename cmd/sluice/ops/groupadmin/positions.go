package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/kafkaproto/history"
)

// Position is a committed offset, or the start offset of a share partition.
type Position struct {
	Offset      int64
	LeaderEpoch int32
	Metadata    string
	// Lag is the number of unfinished records that the broker reports for a share partition, or -1.
	Lag int64
}

// Positions holds the partitions in which a group has a position.
type Positions map[Partition]Position

// Sorted returns the partitions by topic and number.
func (ps Positions) Sorted() []Partition { return slices.SortedFunc(maps.Keys(ps), ComparePartitions) }

// Topics returns the distinct topics, sorted.
func (ps Positions) Topics() []string {
	var topics []string
	for _, p := range ps.Sorted() {
		topics = append(topics, p.Topic)
	}
	return slices.Compact(topics)
}

// ComparePartitions orders partitions by topic and number.
func ComparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
}

// Positions returns the positions of one group.
func (a Admin) Positions(ctx context.Context, g Group) (Positions, error) {
	all, err := a.positions(ctx, []Group{g})
	return all[g.Name], err
}

func (a Admin) positions(ctx context.Context, groups []Group) (map[string]Positions, error) {
	var committing, sharing []string
	for _, g := range groups {
		if g.Type == Share {
			sharing = append(sharing, g.Name)
		} else if g.Type != Missing {
			committing = append(committing, g.Name)
		}
	}

	all, shared := make(map[string]Positions), make(map[string]Positions)
	read := func(names []string, fetch func(Admin, context.Context, []string, map[string]Positions) error, into map[string]Positions) error {
		return a.inBatches(ctx, names, func(a Admin, batch []string) (size int, err error) {
			err = fetch(a, ctx, batch, into)
			for _, name := range batch {
				size += into[name].bytes()
			}
			return size, err
		})
	}
	if a.partial != nil { // Both kinds would record their failures in it.
		if err := read(committing, Admin.committedOffsets, all); err != nil {
			return all, err
		}
		return all, read(sharing, Admin.shareOffsets, all)
	}

	var err, sharedErr error
	roundtrip.Together(
		func() { err = read(committing, Admin.committedOffsets, all) },
		func() { sharedErr = read(sharing, Admin.shareOffsets, shared) },
	)
	maps.Copy(all, shared)
	return all, cmp.Or(err, sharedErr)
}

func (a Admin) committedOffsets(ctx context.Context, groups []string, into map[string]Positions) error {
	for name, resp := range a.adm.FetchManyOffsets(ctx, groups...) {
		if err := cmp.Or(resp.Err, resp.Fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			if err = a.partial.fail(fmt.Errorf("offsets of group %q: %w", name, err), name); err != nil {
				return err
			}
		}
		into[name] = Positions{}
		resp.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				into[name][Partition{o.Topic, o.Partition}] = Position{o.At, o.LeaderEpoch, o.Metadata, -1}
			}
		})
	}
	return nil
}

func (a Admin) shareOffsets(ctx context.Context, groups []string, into map[string]Positions) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range groups {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	resp, err := req.RequestWith(ctx, a.cl)
	if err != nil {
		return a.partial.fail(err, groups...)
	}
	for _, g := range resp.Groups {
		if g.ErrorCode != kerr.GroupIDNotFound.Code {
			err = cmp.Or(err, a.partial.fail(errorOf(g.GroupID, g.ErrorCode, g.ErrorMessage), g.GroupID))
		}
		into[g.GroupID] = Positions{}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, a.partial.fail(errorOf(g.GroupID, p.ErrorCode, p.ErrorMessage), g.GroupID))
				if p.StartOffset >= 0 {
					into[g.GroupID][Partition{t.Topic, p.Partition}] = Position{p.StartOffset, p.LeaderEpoch, "", p.Lag}
				}
			}
		}
	}
	return err
}

// seek commits offsets with history.ProofTag, so that acked retention applies them to the present log.
func (a Admin) seek(ctx context.Context, group string, to kadm.Offsets) error {
	known, _ := a.adm.Metadata(ctx, to.TopicsSet().Topics()...) // A topic that it lacks is reported below.
	req := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, RetentionTimeMillis: -1}
	req.UnknownTags.Set(history.ProofTag, nil)
	for _, o := range to.Sorted() {
		if t, found := known.Topics[o.Topic]; !found || t.Err != nil {
			return kerr.UnknownTopicOrPartition
		} else if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != o.Topic {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: o.Topic, TopicID: t.ID})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{
			Partition: o.Partition, Offset: o.At, LeaderEpoch: -1, Timestamp: -1, Metadata: &o.Metadata,
		})
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, a.cl.Client)
	for i := 0; err == nil && i < len(resp.Topics); i++ {
		for _, p := range resp.Topics[i].Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// Reset sets the positions of an empty group. A share group forgets its acknowledgements and delivery counts
// in those partitions. A group that does not exist is created.
func (a Admin) Reset(ctx context.Context, g Group, to kadm.Offsets) error {
	if g.Type != Share {
		if err := a.retrying(ctx, func(a Admin) error { return a.seek(ctx, g.Name, to) }); err != nil {
			return ExplainDenial(fmt.Errorf("group %q: %w", g.Name, err), "Read", g.Name)
		}
		return nil
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: g.Name}
	for topic, partitions := range to {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for n, o := range partitions {
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: n, StartOffset: o.At})
		}
		req.Topics = append(req.Topics, t)
	}
	return a.retrying(ctx, func(a Admin) error {
		resp, err := req.RequestWith(ctx, a.cl)
		if err != nil {
			return err
		}
		err = errorOf(g.Name, resp.ErrorCode, resp.ErrorMessage)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, errorOf(g.Name, p.ErrorCode, p.ErrorMessage))
			}
		}
		return err
	})
}

// DeleteShareOffsets deletes the state of an empty share group in all partitions of the topics.
func (a Admin) DeleteShareOffsets(ctx context.Context, group string, topics []string) error {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	return a.retrying(ctx, func(a Admin) error {
		resp, err := req.RequestWith(ctx, a.cl)
		if err != nil {
			return err
		}
		err = errorOf(group, resp.ErrorCode, resp.ErrorMessage)
		for _, t := range resp.Topics {
			err = cmp.Or(err, errorOf(group, t.ErrorCode, t.ErrorMessage))
		}
		return err
	})
}
