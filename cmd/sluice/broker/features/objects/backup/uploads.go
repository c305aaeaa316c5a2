package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/salvage"
)

// upload is what the bucket had of a partition at the time of a backup: a manifest, with the offsets from the log start to end.
// From feature level 9 the manifest may be zero.
type upload struct {
	manifest   bucket.Name
	start, end kafkaproto.Offset
	// held is true if manifests keep finished jobs until a backup has settled them (R9). No manifest then drops an uploaded
	// record at or after settled before the next backup.
	held    bool
	settled kafkaproto.Offset
}

// first returns the first offset that a restore of the backup needs.
func (u upload) first() kafkaproto.Offset {
	if u.held {
		return u.settled
	}
	return u.start
}

// uploads is what a restore of a backup must find (R12).
type uploads map[kafkaproto.PartitionID]upload

// next returns the uploads of the following backup, which settles some log starts. A partition keeps its entry while its
// leader cannot name a manifest. kept is the result of keptStarts.
func (u uploads) next(img *meta.Image, now progressByID, settled, kept map[kafkaproto.PartitionID]kafkaproto.Offset) uploads {
	if img.FeatureLevel() < feature.Level8 {
		return nil
	}
	next, level9 := make(uploads), img.FeatureLevel() >= feature.Level9
	for id, t := range tieredPartitions(img) {
		p, seen := now[id]
		last, had := u[id]
		one := upload{manifest: p.Manifest, start: p.Start, end: p.Uploaded}
		if had && (!seen || p.Renewing) {
			one = upload{manifest: last.manifest, start: last.start, end: last.end}
		}
		if level9 && holdsJobs(t) && (seen || last.held) {
			if start, known := kept[id]; known {
				last.settled = min(max(last.settled, start), p.Start)
			} else if !last.continuesIn(p) { // a manifest may have any start so far
				last.settled = p.Start
			}
			one.held, one.settled = true, max(last.settled, settled[id], p.First)
		}
		if one.manifest != (bucket.Name{}) || level9 && one != (upload{}) {
			next[id] = one
		}
	}
	return next
}

func holdsJobs(t *meta.Topic) bool {
	return t.HasAckedRetention() && !strings.Contains(t.Config["cleanup.policy"], "compact")
}

// continuesIn reports whether the settled log start of an entry still applies, which a recovery can end.
func (u upload) continuesIn(p progress) bool {
	return u.held && p.Manifest.Term < u.manifest.Term+salvage.TermGap/2
}

// keptStarts returns the log start in the bucket of each queue's partition that has no settled one yet. The start of its log
// may be later, because jobs can finish before the first backup. It omits a partition whose manifest it cannot read, or
// whose leader may still be writing one under the topic's earlier retention.
func (w *writer) keptStarts(ctx context.Context, img *meta.Image, now progressByID) map[kafkaproto.PartitionID]kafkaproto.Offset {
	kept := make(map[kafkaproto.PartitionID]kafkaproto.Offset)
	var unread []progress
	for id, p := range now {
		t := img.TopicByID(id.Topic)
		last, had := w.uploads[id]
		converted := had && !last.held
		switch {
		case t == nil || !holdsJobs(t) || last.continuesIn(p) || converted || p.Renewing:
		case p.Manifest == bucket.Name{}:
			kept[id] = 0
		case p.First < p.Start:
			unread = append(unread, p)
		}
	}

	slices.SortFunc(unread, func(a, b progress) int { return compareIDs(a.ID, b.ID) }) // The simulator needs a fixed order.
	var mu sync.Mutex
	_ = inParallel(ctx, manifestWorkers, unread, func(p progress) error { // A lost manifest must not stop the backups.
		m, _, err := remote.NamedManifest(ctx, w.s.watched(), bucket.Partition{Topic: p.ID.Topic, Index: p.ID.Partition}, p.Manifest)
		if err == nil {
			mu.Lock()
			defer mu.Unlock()
			kept[p.ID] = m.LogStart
		}
		return nil
	})
	return kept
}

func (u uploads) sorted() []kafkaproto.PartitionID {
	return slices.SortedFunc(maps.Keys(u), compareIDs)
}

func compareIDs(a, b kafkaproto.PartitionID) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

func (u uploads) append(b []byte, version uint16) []byte {
	b = kbin.AppendCompactArrayLen(b, len(u))
	for _, id := range u.sorted() {
		b = kbin.AppendInt32(kbin.AppendUuid(b, id.Topic), id.Partition)
		for _, n := range []int64{int64(u[id].manifest.Term), int64(u[id].manifest.Counter), int64(u[id].start), int64(u[id].end)} {
			b = kbin.AppendInt64(b, n)
		}
		if version >= intactVersion {
			b = kbin.AppendInt64(kbin.AppendBool(b, u[id].held), int64(u[id].settled))
		}
	}
	return b
}

func readUploads(b *kbin.Reader, version uint16) uploads {
	u := make(uploads)
	for n := b.CompactArrayLen(); n > 0 && b.Ok(); n-- {
		id := kafkaproto.PartitionID{Topic: b.Uuid(), Partition: b.Int32()}
		one := upload{manifest: bucket.Name{Term: uint64(b.Int64()), Counter: uint64(b.Int64())}}
		if one.start, one.end = kafkaproto.Offset(b.Int64()), kafkaproto.Offset(b.Int64()); version >= intactVersion {
			one.held, one.settled = b.Bool(), kafkaproto.Offset(b.Int64())
		}
		u[id] = one
	}
	return u
}

// stated returns the newest statement of each partition's manifest.
func (src *source) stated() uploads {
	all := make(uploads)
	if maps.Copy(all, src.uploads); src.latest != nil {
		for id, u := range src.latest.uploads {
			if u.manifest != (bucket.Name{}) {
				all[id] = u
			}
		}
	}
	return all
}

// lacking describes the uploaded offsets that a partition would be restored without, or returns "". A later manifest supersedes
// the upload, because a rule may have deleted records since. It may neither end tiering nor drop jobs that are not settled.
func (u upload) lacking(s *stored) string {
	first := u.first()
	later, dropped := s.readable.Compare(u.manifest) > 0 && s.pointer.State != bucket.Off, min(s.logStart, u.end)
	if later && u.held && first < dropped {
		return fmt.Sprintf("offsets %d to %d were uploaded, but its manifest is from after the newest backup and omits them; "+
			"if the bucket is a copy, repeat the copy", first, dropped-1)
	}
	from, to := max(s.pointer.End, first), u.end
	if s.rebuilt && s.logStart > first {
		from, to = first, dropped
	}
	if from >= to || later {
		return ""
	}
	return fmt.Sprintf("offsets %d to %d were uploaded, but the bucket lacks them", from, to-1)
}

// passed reports whether the log had started after the end of the partition's objects, and none of their records is needed.
// The restored log then starts there too, so that it does not reuse the offsets of deleted records.
func (u upload) passed(t *meta.Topic, s *stored) bool {
	deleted := !t.HasAckedRetention() && !s.rebuilt && s.readable.Compare(u.manifest) <= 0 // a later manifest may be of another history
	return u.start > s.pointer.End && s.loss == "" && (deleted || s.logStart >= s.pointer.End)
}

// checkUploads adds a loss for each restored partition of which the bucket has less than the newest backup states.
func (p *planner) checkUploads(found contents, restored func(*meta.Topic) bool) {
	all := p.stated()
	for _, id := range all.sorted() {
		t, s := p.old.TopicByID(id.Topic), cmp.Or(found[id.Topic][id.Partition], new(stored))
		if loss := all[id].lacking(s); t != nil && restored(t) && loss != "" && s.loss == "" {
			p.losses.add("uploaded records", fmt.Sprintf("%s (%s)", kafkaproto.TopicPartition{Topic: t.Name, Partition: id.Partition}, loss))
		}
	}
}
