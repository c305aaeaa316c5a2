package backup

import (
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// maxRequestBytes bounds the positions in one request to a peer, before base64.
const maxRequestBytes = 256 << 10

// restoredPositions returns the positions with which the groups continue (R5), and the groups that had to be clamped.
// The newest backup says which positions exist. An earlier one lowers them, because a processor's output after that time
// may not have been uploaded.
func restoredPositions(src *source, topics []meta.RestoredTopic, views []*meta.Topic) (groups []groupState, clamped []string) {
	seeds := make(map[kafkaproto.TopicID][]meta.Seed)
	for _, t := range topics {
		seeds[src.old.Topic(t.Name).ID] = t.Seeds
	}
	for _, v := range views {
		seeds[v.ID] = seeds[v.ViewOf]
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
		for _, p := range withAddedPartitions(src.old, g.positions, seeds) {
			if p.Partition < 0 || int(p.Partition) >= len(seeds[p.Topic]) {
				continue
			}
			if before, ok := earlier[key{g.id, g.share, p.PartitionID}]; ok && before.offset < p.offset {
				p = before
			}
			seed := seeds[p.Topic][p.Partition]
			offset := max(min(p.offset, seed.End-seed.Reused), seed.Start)
			moved, p.offset = moved || offset != p.offset, offset
			next.positions = append(next.positions, p)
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

// withAddedPartitions starts a group at the beginning of the partitions that its topics have gained since the backup.
// Without a position it would start at their end by default.
func withAddedPartitions(old *meta.Image, positions []position, seeds map[kafkaproto.TopicID][]meta.Seed) []position {
	all, has, extended := slices.Clone(positions), make(map[kafkaproto.PartitionID]bool), make(map[kafkaproto.TopicID]bool)
	for _, p := range positions {
		has[p.PartitionID] = true
	}
	for _, p := range positions {
		t := old.TopicByID(p.Topic)
		if t == nil || extended[p.Topic] {
			continue
		}
		extended[p.Topic] = true
		for n := len(old.Source(t).Partitions); n < len(seeds[p.Topic]); n++ {
			if id := (kafkaproto.PartitionID{Topic: p.Topic, Partition: int32(n)}); !has[id] {
				all = append(all, position{PartitionID: id, offset: seeds[p.Topic][n].Start})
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
