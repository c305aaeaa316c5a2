package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/history"
	"github.com/sluicelog/sluice/log/bucket"
)

// maxRequestBytes bounds the positions in one request to a peer, before base64.
const maxRequestBytes = 256 << 10

// restoredPositions returns the positions with which the groups continue (R5), and the groups that had to be clamped.
// The newest backup says which positions exist. An earlier one lowers them, because a processor's output after that time
// may not have been uploaded. A position that releases records and that the earlier backup lacks has finished nothing.
func restoredPositions(src *source, found contents, topics []meta.RestoredTopic, views []*meta.Topic) (groups []groupState, clamped []string) {
	seeds := make(map[kafkaproto.TopicID][]meta.Seed)
	for _, t := range topics {
		seeds[src.old.Topic(t.Name).ID] = t.Seeds
	}
	found = maps.Clone(found)
	for _, v := range views {
		if seeds[v.ID] = seeds[v.ViewOf]; found != nil {
			found[v.ID] = found[v.ViewOf]
		}
	}
	type key struct {
		group string
		share bool
		kafkaproto.PartitionID
	}
	earlier := make(map[key]position)
	for _, g := range src.earlier.groups {
		for _, p := range g.positions {
			earlier[key{g.id, g.share, p.PartitionID}] = p
		}
	}
	for _, g := range src.groups {
		next, moved := groupState{id: g.id, share: g.share}, false
		for _, p := range withAddedPartitions(src.old, g, seeds) {
			if p.Partition < 0 || int(p.Partition) >= len(seeds[p.Topic]) {
				continue
			}
			before, ok := earlier[key{g.id, g.share, p.PartitionID}]
			if !ok && !releasesRecords(src.old.TopicByID(p.Topic), g.id, p.metadata) {
				before = p
			}
			seed, s := seeds[p.Topic][p.Partition], found[p.Topic][p.Partition]
			cut := p.cut(seed, s).lowered(before.cut(seed, s))
			p.epoch, before.epoch = cmp.Or(p.intact, p.epoch), cmp.Or(before.intact, before.epoch) // by these, only a loss cuts
			if kept := p.cut(seed, s).lowered(before.cut(seed, s)); kept.offset > cut.offset {
				kept.epoch, kept.proved = history.Doubted, true
				cut = kept
			}
			moved = moved || ok && cut.offset != min(p.offset, before.offset) || !ok && cut.offset != p.offset
			next.positions = append(next.positions, cut)
		}
		if len(next.positions) > 0 {
			groups = append(groups, next)
		}
		if moved {
			clamped = append(clamped, g.id)
		}
	}
	return groups, clamped
}

// seededEpochs reads the leader epochs of the restored partitions in which a position has one. storedAs returns the id
// under which the bucket has the seeds of a topic of the backup.
func (s *Service) seededEpochs(
	ctx context.Context, src *source, topics []meta.RestoredTopic, storedAs func(kafkaproto.TopicID) kafkaproto.TopicID,
) (contents, error) {
	proved := make(map[kafkaproto.PartitionID]bool)
	for _, g := range slices.Concat(src.groups, src.earlier.groups) {
		for _, p := range g.positions {
			if t := src.old.TopicByID(p.Topic); t != nil && p.proved {
				proved[kafkaproto.PartitionID{Topic: src.old.Source(t).ID, Partition: p.Partition}] = true
			}
		}
	}
	found := make(contents)
	var tasks []bucket.Partition
	for _, t := range topics {
		id := src.old.Topic(t.Name).ID
		found[id] = make(map[int32]*stored)
		for n, seed := range t.Seeds {
			if name, uploaded := bucket.ParseName(seed.Manifest); uploaded && proved[kafkaproto.PartitionID{Topic: id, Partition: int32(n)}] {
				found[id][int32(n)], tasks = &stored{newest: name}, append(tasks, bucket.Partition{Topic: id, Index: int32(n)})
			}
		}
	}
	return found, inParallel(ctx, manifestWorkers, tasks, func(p bucket.Partition) error {
		m, _, err := s.readManifest(ctx, bucket.Partition{Topic: storedAs(p.Topic), Index: p.Index}, found[p.Topic][p.Index].newest)
		if err == nil {
			found[p.Topic][p.Index].epochs = m.Epochs
		}
		return err
	})
}

// releasesRecords reports whether a group's position lets records be deleted or hides dead letters. t may be nil.
func releasesRecords(t *meta.Topic, group, metadata string) bool {
	listed := func(name string) bool { return strings.TrimSpace(name) == group }
	return finished.IsProgress(group, metadata) || t != nil && slices.ContainsFunc(strings.Split(t.Config[config.AckedGroupsKey], ","), listed)
}

// lowered returns what both p and an earlier position of its group have finished.
func (p position) lowered(before position) position {
	if before.offset < p.offset {
		p.offset, p.metadata = before.offset, before.metadata
	} else {
		p.metadata = finished.Common(p.metadata, int64(before.offset), before.metadata)
	}
	return p
}

// withEpoch adds the proof of a position, if it has one and the feature level can store it.
func (p position) withEpoch(img *meta.Image, epoch kafkaproto.LeaderEpoch) position {
	if epoch >= 0 && img.FeatureLevel() >= feature.Level7 {
		p.epoch, p.proved = epoch, true
	}
	return p
}

// cut returns the part of a position that describes the restored records, without an epoch. s may be nil.
func (p position) cut(seed meta.Seed, s *stored) position {
	end := seed.End - seed.Reused
	if p.epoch == history.Doubted {
		end = 0
	} else if p.proved && s != nil {
		if next := slices.IndexFunc(s.epochs, func(e bucket.Epoch) bool { return e.Epoch > p.epoch }); next >= 0 {
			end = history.Position{Offset: end, Epoch: p.epoch}.Cut(p.Topic, s.epochs[next].Start)
		}
	}
	offset, metadata := finished.Cut(int64(p.offset), p.metadata, int64(end))
	return position{PartitionID: p.PartitionID, offset: max(kafkaproto.Offset(offset), seed.Start), metadata: metadata, isStart: p.isStart}
}

// withAddedPartitions starts a group at the beginning of the partitions that its topics have gained since the backup.
// Without a position it would start at their end by default. The cluster has at least the feature level of the backup.
func withAddedPartitions(old *meta.Image, g groupState, seeds map[kafkaproto.TopicID][]meta.Seed) []position {
	all, has, extended := slices.Clone(g.positions), make(map[kafkaproto.PartitionID]bool), make(map[kafkaproto.TopicID]bool)
	for _, p := range g.positions {
		has[p.PartitionID] = true
	}
	for _, p := range g.positions {
		t := old.TopicByID(p.Topic)
		if t == nil || extended[p.Topic] {
			continue
		}
		extended[p.Topic] = true
		isStart := old.FeatureLevel() >= feature.Level14 && !g.share && !releasesRecords(t, g.id, p.metadata)
		for n := len(old.Source(t).Partitions); n < len(seeds[p.Topic]); n++ {
			if id := (kafkaproto.PartitionID{Topic: p.Topic, Partition: int32(n)}); !has[id] {
				all = append(all, position{PartitionID: id, offset: seeds[p.Topic][n].Start, isStart: isStart})
			}
		}
	}
	return all
}

// splitGroups divides groups into requests of about maxRequestBytes. A large group spans several.
func splitGroups(groups []groupState) (requests [][]groupState) {
	size := maxRequestBytes
	for _, g := range groups {
		for rest := g.positions; len(rest) > 0; {
			if size >= maxRequestBytes {
				requests, size = append(requests, nil), 0
			}
			n := 0
			for size += len(g.id); n == 0 || n < len(rest) && size < maxRequestBytes; n++ {
				size += 32 + len(rest[n].metadata)
			}
			last := &requests[len(requests)-1]
			*last, rest = append(*last, groupState{g.id, g.share, slices.Clip(rest[:n])}), rest[n:]
		}
	}
	return requests
}
