package changelog

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"

	"github.com/sluicelog/sluice/cmd/sluice/calls/authors"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/memory"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

const (
	// stepBytes bounds the records of one command, which must fit into a peer message, and of one published batch.
	stepBytes = 256 << 10
	// maxBatchBytes bounds a decompressed batch.
	maxBatchBytes = 64 << 20
)

// position returns the next offset to replay. A log that has lost its end is replayed from the start.
func position(img *meta.Image, p *engine.Partition) kafkaproto.Offset {
	id, offset := img.Schemas().Followed()
	if id != p.ID().Topic || kafkaproto.Offset(offset) > p.LogEnd() {
		offset = 0
	}
	return max(kafkaproto.Offset(offset), p.LogStart())
}

// Lag returns the offsets of the followed topic that are not replayed yet. It is 0 unless this broker leads that topic.
func Lag(img *meta.Image, settings *config.Resolver, e *engine.Engine) int64 {
	if p := led(e, img.Topic(Following(img, settings))); p != nil {
		return max(int64(p.HighWatermark()-position(img, p)), 0)
	}
	return 0
}

// followable reports whether partition 0 has all of a topic's schemas. A cluster publishes only to that partition, even if
// a client has created its topic with more.
func followable(t *meta.Topic) bool {
	return t != nil && (len(t.Partitions) == 1 || t.Name == meta.SchemasTopic && !t.IsView())
}

// follow replays one step. The image that it produces wakes the service for the next.
func (s *Service) follow(ctx context.Context, img *meta.Image) error {
	t := img.Topic(Following(img, s.env.Config))
	p := led(s.env.Engine, t)
	if p == nil || !followable(t) {
		return nil
	}
	author, stop := s.env.Authorizer.Follower(img, t.Name)
	if stop != nil {
		return fmt.Errorf("the replay of topic %s is stopped: %w; %s", t.Name, stop, authors.Remedy)
	}
	from := position(img, p)
	records, next, err := read(p, from)
	if err != nil {
		return fmt.Errorf("read the followed topic %s at offset %d: %w", t.Name, from, err)
	}
	// What the records reference is unknown until they are replayed, so a step takes all that one owner may.
	owner := memory.OwnerOf("Broker:follow", netip.Addr{})
	reserved, err := memory.Parsing.ReserveFor(memory.WithOwner(ctx, owner), min(len(records), 1)*memory.MaxDecoded())
	if err != nil {
		return fmt.Errorf("parse the schemas of topic %s: %w", t.Name, err)
	}
	cmd := replay(img.Schemas(), records)
	reserved.Release()
	cmd.FollowedTopic, cmd.FollowedOffset = t.ID, int64(next)
	id, stored := img.Schemas().Followed()
	switch promoted := img.Mirrored(t.Name) == nil && s.env.Config.Layers().BrokerText(config.RegistryFollowKey) == ""; {
	case promoted && next == p.LogEnd():
		cmd.FollowedOffset = meta.FollowEnded
	case id == t.ID && stored == int64(next):
		return nil
	}
	err = task.AwaitErr(ctx, func(done func(error)) { s.env.Controller.Submit(cmd, func(_ meta.Result, err error) { done(err) }) })
	if err != nil {
		return fmt.Errorf("store the schemas of topic %s from offset %d: %w", t.Name, from, err)
	}
	auditReplay(s.env.Audit, author, t.Name, cmd)
	if cmd.FollowProblem != "" {
		s.log.Warn("skipped records of the followed topic, so schemas may be missing; compare the registries", "topic", t.Name, "error", cmd.FollowProblem)
	}
	return nil
}

// read returns about stepBytes of committed records, and the offset after them.
func read(p *engine.Partition, from kafkaproto.Offset) (records []record, next kafkaproto.Offset, err error) {
	r, err := p.Read(from, stepBytes, engine.ReadCommitted, true)
	if err != nil || r.Range.Len == 0 {
		return nil, from, err
	}
	defer r.Range.Release()
	data := make([]byte, r.Range.Len)
	if err := r.Range.ReadBatches(data); err != nil {
		return nil, from, err
	}
	next, size := from, 0
	aborting := make(map[kafkaproto.ProducerID]bool)
	_, err = batch.Scan(data, func(_ int, b batch.Batch) (bool, error) {
		for i, a := range r.Aborted {
			if a.FirstOffset >= 0 && a.FirstOffset <= b.BaseOffset() && a.ProducerID == b.ProducerID() && !aborting[a.ProducerID] {
				aborting[a.ProducerID], r.Aborted[i].FirstOffset = true, -1
			}
		}
		if b.IsControl() {
			delete(aborting, b.ProducerID())
		} else if !b.IsTransactional() || !aborting[b.ProducerID()] {
			full := false
			err := b.Each(maxBatchBytes, func(rec *batch.Record) (bool, error) {
				if size += len(rec.Key) + len(rec.Value); rec.Offset < from {
					size = 0
				} else if full = size > stepBytes && len(records) > 0; full {
					next = rec.Offset
				} else {
					records = append(records, record{int64(rec.Offset), bytes.Clone(rec.Key), bytes.Clone(rec.Value)})
				}
				return !full, nil
			})
			if full || err != nil {
				return false, err
			}
		}
		next = max(next, b.NextOffset())
		return true, nil
	})
	return records, next, err
}
