package segments

import (
	"sort"
	"sync/atomic"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// View is the list at one moment. It never changes, although its last segment grows. It keeps no file open, so a
// local segment that has left the list since fails with segment.ErrGone.
type View struct {
	sources []Source
	bases   []kafkaproto.Offset // of sources
	remotes int                 // the number of remote sources, which come first

	local      []*segment.Segment
	sealedSize int64 // of all local segments but the last
	onlyLocal  *View // nil without remote sources
}

func newView(remotes []*remote, locals []*local, start *atomic.Int64) *View {
	v := &View{
		sources: make([]Source, len(locals)), bases: make([]kafkaproto.Offset, len(locals)),
		local: make([]*segment.Segment, len(locals)),
	}
	for i, s := range locals {
		v.sources[i], v.bases[i], v.local[i] = s, s.seg.BaseOffset(), s.seg
		if i < len(locals)-1 {
			v.sealedSize += s.seg.Size()
		}
	}
	if start != nil && len(locals) > 0 {
		remotes = covering(remotes, kafkaproto.Offset(start.Load()), v.bases[0])
	}
	if len(remotes) == 0 || len(locals) == 0 {
		return v
	}
	end := remotes[len(remotes)-1].Info().Next
	first := sort.Search(len(locals)-1, func(i int) bool { return start != nil || v.local[i].NextOffset() > end })
	all := &View{local: v.local, sealedSize: v.sealedSize, onlyLocal: v}
	for _, r := range remotes {
		if base := r.Info().Base; base < v.bases[first] {
			all.sources, all.bases, all.remotes = append(all.sources, r), append(all.bases, base), all.remotes+1
		}
	}
	all.sources, all.bases = append(all.sources, v.sources[first:]...), append(all.bases, v.bases[first:]...)
	return all
}

// Len is the number of sources.
func (v *View) Len() int { return len(v.sources) }

// At returns a source. Their base offsets ascend, and the last one is the active segment.
func (v *View) At(i int) Source { return v.sources[i] }

// IsRemote reports whether the source at an index is remote.
func (v *View) IsRemote(i int) bool { return i < v.remotes }

// Find returns the index of the last source that begins at or before off, or -1.
func (v *View) Find(off kafkaproto.Offset) int {
	n := len(v.bases)
	if n > 0 && v.bases[n-1] <= off { // most readers are at the tail
		return n - 1
	}
	return sort.Search(n, func(i int) bool { return v.bases[i] > off }) - 1
}

// Holding returns the source that Find selects, or nil.
func (v *View) Holding(off kafkaproto.Offset) Source {
	if i := v.Find(off); i >= 0 {
		return v.sources[i]
	}
	return nil
}

// OnlyLocal returns the view without its remote sources. Its indexes are those of Local.
func (v *View) OnlyLocal() *View {
	if v.onlyLocal != nil {
		return v.onlyLocal
	}
	return v
}

// Local returns the segments on this disk, which end with the active one. The caller must not modify the slice.
func (v *View) Local() []*segment.Segment { return v.local }

// LocalSize is the size of the batches on this disk.
func (v *View) LocalSize() int64 {
	if len(v.local) == 0 {
		return 0
	}
	return v.sealedSize + v.local[len(v.local)-1].Size()
}

// Infos describes all sources, with their write times. The active segment was last written at appendedMs. For a
// segment that an earlier process wrote, the file system is asked once.
func (v *View) Infos(fsys vfs.FS, appendedMs int64) []Info {
	infos := make([]Info, len(v.sources))
	for i, src := range v.sources {
		infos[i] = src.Info()
		switch s, isLocal := src.(*local); {
		case i == len(infos)-1:
			infos[i].WrittenMs = appendedMs
		case isLocal && infos[i].WrittenMs < 0:
			infos[i].WrittenMs = s.modified(fsys)
		}
	}
	return infos
}
