package segments

import (
	"sort"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// View is the list at one moment. It never changes, although its last segment grows. It keeps no file open, so a
// local segment that has left the list since fails with segment.ErrGone.
type View struct {
	sources []Source
	bases   []kafkaproto.Offset // of sources

	local      []*segment.Segment
	sealedSize int64 // of all local segments but the last

	// Unless the view has only local segments, remote stands for the offsets below them.
	remote    *evicted
	onlyLocal *View
}

func newView(r Remote, tiered bool, locals []*local) *View {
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
	if r == nil && !tiered || len(locals) == 0 || v.bases[0] == 0 {
		return v
	}
	all := *v
	all.remote, all.onlyLocal = &evicted{remote: r, next: v.bases[0]}, v
	return &all
}

// Len is the number of local sources.
func (v *View) Len() int { return len(v.sources) }

// At returns a local source. Their base offsets ascend, and the last one is the active segment.
func (v *View) At(i int) Source { return v.sources[i] }

// IsRemote reports whether an offset is below the local segments of a log that continues in object storage.
func (v *View) IsRemote(off kafkaproto.Offset) bool { return v.remote != nil && off < v.remote.next }

// Find returns the index of the last local source that begins at or before off, or -1.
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

// OnlyLocal returns the view without the offsets below its local segments.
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

// Infos describes the local sources, with their write times. The active segment was last written at appendedMs. For a
// segment that an earlier process wrote, the file system is asked once.
func (v *View) Infos(fsys vfs.FS, appendedMs int64) []Info {
	infos := make([]Info, len(v.sources))
	for i := range infos {
		infos[i] = v.dated(i, fsys, appendedMs)
	}
	return infos
}

// LastWrite returns the write time that Infos gives the local source with a base offset, or -1.
func (v *View) LastWrite(base kafkaproto.Offset, fsys vfs.FS, appendedMs int64) int64 {
	i := v.Find(base)
	if i < 0 || v.bases[i] != base {
		return -1
	}
	return v.dated(i, fsys, appendedMs).WrittenMs
}

func (v *View) dated(i int, fsys vfs.FS, appendedMs int64) Info {
	info := v.sources[i].Info()
	switch s, isLocal := v.sources[i].(*local); {
	case i == len(v.sources)-1:
		info.WrittenMs = appendedMs
	case isLocal && info.WrittenMs < 0:
		info.WrittenMs = s.modified(fsys)
	}
	return info
}
