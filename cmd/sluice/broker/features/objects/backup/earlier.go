package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
)

// maxRanges is how many ranges of offsets a note names for one partition.
const maxRanges = 3

// holding is what a backup held of one partition.
type holding struct {
	upload
	timeMs int64
	// stated is false below feature level 8. The times of the manifests then show what the backup held.
	stated bool
}

func (src *source) holding(id kafkaproto.PartitionID) holding {
	return holding{upload: src.uploads[id], timeMs: src.timeMs, stated: src.old.FeatureLevel() >= feature.Level8}
}

// compactedIn reports whether a manifest has the backup's offsets only from a later upload of the compacted log.
func (h holding) compactedIn(m *bucket.Manifest) bool {
	if m.State == bucket.Tiered || len(m.Objects) == 0 || m.Name.Compare(h.manifest) <= 0 {
		return false
	}
	return m.Objects[0].FirstWrittenMs >= h.timeMs && m.Objects[0].Base < h.end
}

// span is the offsets from base to before next.
type span struct{ base, next kafkaproto.Offset }

// extent is what a partition's objects can bring back.
type extent struct {
	start, end kafkaproto.Offset
	holes      []span
	// base is the manifest that supplies the first offsets, with only its first object.
	base *bucket.Manifest
}

// lacks returns the offsets of a backup, and later ones, that do not come back. compacted is true if only a later
// compaction has its offsets.
func (e extent) lacks(h holding) (gone []span, compacted bool) {
	if h.stated && h.first() < e.start {
		gone = append(gone, span{base: h.first(), next: e.start})
	}
	for _, hole := range e.holes {
		if hole.next > h.first() {
			gone = append(gone, hole)
		}
	}
	if e.end < h.end {
		gone = append(gone, span{base: max(e.end, h.first()), next: h.end})
	}
	return gone, h.compactedIn(e.base)
}

// has reports whether all records of a backup come back.
func (e extent) has(h holding) bool {
	gone, compacted := e.lacks(h)
	return !compacted && !slices.ContainsFunc(gone, func(s span) bool { return s.base < h.end })
}

func firstObjectOf(m *bucket.Manifest) *bucket.Manifest {
	return &bucket.Manifest{Name: m.Name, State: m.State, Objects: slices.Clone(m.Objects[:min(len(m.Objects), 1)])}
}

// addEarlier gives a partition back the records that were deleted after the backup, as far as their objects exist (R15).
// newest is the manifest that resolve has chosen.
func (s *Service) addEarlier(ctx context.Context, found *stored, newest *bucket.Manifest, h holding) error {
	lacksNothing := h.stated && newest.LogStart <= h.first() && !h.compactedIn(newest)
	if newest.State == bucket.Off || found.loss != "" || lacksNothing {
		return nil
	}

	j, err := s.join(ctx, found, newest, h)
	if j == nil {
		return err
	}
	_, found.compacted = j.extent().lacks(h)
	if m := j.result(newest); m != nil {
		rebuilt := found.rebuilt
		found.use(m, 0)
		found.missing = 0 // It has counted the patches.
		found.rebuilt = rebuilt
		found.patches = j.patches
	}
	return nil
}

// join returns the log from a backup's first offset to the end of the newest manifest, or nil if no manifest is older than
// that one. It decides for a restore and for the list of backups.
func (s *Service) join(ctx context.Context, found *stored, newest *bucket.Manifest, h holding) (*joiner, error) {
	j := newJoiner(h.first(), found.lacks)
	for _, name := range found.manifestsSince(newest.Partition, h.manifest) {
		m, _, err := s.readManifest(ctx, newest.Partition, name)
		if err != nil && !unreadable(err) {
			return nil, err
		}
		if err != nil || m.State == bucket.Off || m.End > newest.End {
			continue
		}

		if !h.stated && (j.base == nil || m.WrittenMs <= h.timeMs) {
			j = newJoiner(m.LogStart, found.lacks)
		}
		j.add(m)
		if h.stated && j.reaches(newest) {
			break
		}
	}
	if !h.stated && (j.base == nil || newest.WrittenMs <= h.timeMs) {
		return nil, nil
	}

	j.add(newest)
	return j, nil
}

// manifestsSince returns the manifests before the newest readable one, from that of a backup on. It leaves out those of
// a history that a restore has abandoned.
func (s *stored) manifestsSince(p bucket.Partition, stated bucket.Name) []bucket.Name {
	names := slices.DeleteFunc(s.currentManifests(p), func(n bucket.Name) bool { return n.Compare(s.readable) >= 0 })
	for len(names) > 1 && names[1].Compare(stated) <= 0 {
		names = names[1:]
	}
	return names
}

// noteDeleted lists the records of a chosen backup that no object has any more. Retention deletes such records all the
// time, so they need no consent.
func (p *planner) noteDeleted(found contents) {
	newest := p.stated()
	startedEmpty := p.ofTopic && p.old.FeatureLevel() >= feature.Level9 // Such a backup omits a partition that starts at 0 without an upload.
	for _, topic := range p.topics {
		id := p.old.Topic(topic.Name).ID
		for n, seed := range topic.Seeds {
			at := kafkaproto.PartitionID{Topic: id, Partition: int32(n)}
			tp := kafkaproto.TopicPartition{Topic: topic.Name, Partition: at.Partition}
			u, stated := p.uploads[at]
			s := found[id][at.Partition]
			if s == nil {
				s = new(stored)
			}

			var gone []string
			switch {
			case (stated || startedEmpty) && u.first() < seed.Start:
				gone = append(gone, offsetRange(u.first(), seed.Start))
			case s.pointer.State == bucket.Off && u.first() < u.end && newest[at].lacking(s) == "":
				gone = append(gone, offsetRange(u.first(), u.end))
			}
			for _, patch := range s.patches {
				if patch.isHole() {
					gone = append(gone, offsetRange(patch.base, patch.next))
				}
			}

			if len(gone) > maxRanges && !p.ofTopic {
				gone = append(gone[:maxRanges], "more")
			}
			if len(gone) > 0 {
				p.notes.lose("deleted records that no object has", fmt.Sprintf("%s (offsets %s)", tp, strings.Join(gone, " and ")))
			}
			if s.compacted {
				p.notes.lose("the values that compaction has removed since the backup",
					fmt.Sprintf("%s (offsets %s)", tp, offsetRange(u.first(), u.end)))
			}
		}
	}
}

func offsetRange(base, next kafkaproto.Offset) string { return fmt.Sprintf("%d to %d", base, next-1) }
