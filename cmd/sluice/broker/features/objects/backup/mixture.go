package backup

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// mixes reports whether a rebuilt manifest may join copies of a log that were compacted differently. top is the newest
// readable manifest, which may be empty. Other objects may take the place of its objects if they have the same offsets and
// size. Where the sizes cannot be compared, they must not be compacted.
func mixes(top, rebuilt *bucket.Manifest, inspected []*remote.Inspected) bool {
	compacted := make(map[bucket.Name]bool)
	for _, in := range inspected { // A leader appends no compacted records, but a mirror has gaps.
		compacted[in.Name] = in.CompactedEnd() > top.LogStart && (in.Base < top.End || len(top.Objects) == 0)
	}
	for _, o := range top.Objects {
		delete(compacted, o.Name)
	}
	old := top.Objects
	var ours, theirs run // since the last offset at which an object of each manifest ends
	for _, o := range rebuilt.Objects {
		ours.add(o, compacted[o.Name])
		for ; len(old) > 0 && old[0].Next <= o.Next; old = old[1:] {
			theirs.add(old[0], false)
		}
		if theirs.next != o.Next {
			continue
		}
		aligned, sized := ours.base == theirs.base, !ours.gap && !theirs.gap
		if (!aligned || ours.bytes != theirs.bytes) && (ours.compacted || sized && (aligned || ours.bytes > theirs.bytes)) {
			return true
		}
		ours, theirs = run{}, run{}
	}
	return ours.compacted
}

// run summarizes consecutive objects.
type run struct {
	base, next     kafkaproto.Offset
	bytes          int64
	compacted, gap bool
}

func (r *run) add(o bucket.Object, compacted bool) {
	if r.next == 0 {
		r.base = o.Base
	}
	r.next, r.bytes, r.compacted, r.gap = o.Next, r.bytes+o.Bytes, r.compacted || compacted, r.gap || o.IsGap()
}
