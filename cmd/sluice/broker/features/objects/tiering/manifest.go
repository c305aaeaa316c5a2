package tiering

import (
	"math"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// maxMerged bounds the objects of one merge, so that a short upload interval does not inflate the manifest.
const maxMerged = 500

// maxMergedTables bounds the tables of one merge, which it holds in memory. Only aborted transactions make them this large.
const maxMergedTables = 2 << 20

// upload is a range of offsets whose objects are in the bucket.
type upload struct {
	objects []bucket.Object
	end     kafkaproto.Offset
	// epochs and crossing describe the log up to end. They are used only if end is a new uploaded end.
	epochs   []bucket.Epoch
	crossing []bucket.Crossing
}

// successor returns the manifest that follows prev. The upload's objects replace those that they overlap, expired
// objects are dropped, and bad ones are marked.
func (m *machine) successor(f *facts, prev *bucket.Manifest, u upload) *bucket.Manifest {
	next := &bucket.Manifest{Name: m.name(), State: f.state(), WrittenMs: f.nowMs}
	if next.State == bucket.Off {
		return next
	}
	next.End, next.Epochs, next.Crossing = prev.End, prev.Epochs, prev.Crossing
	if u.end > prev.End {
		next.End, next.Epochs, next.Crossing = u.end, extendEpochs(prev.Epochs, u.epochs, u.end), u.crossing
	}
	next.Objects = slices.Clone(prev.Objects)
	if n := len(u.objects); n > 0 {
		from, to := endingAfter(prev.Objects, u.objects[0].Base), endingAfter(prev.Objects, u.objects[n-1].Next)
		next.Objects = slices.Replace(next.Objects, from, to, u.objects...)
	}
	first := next.End // of the offsets that the last objects cover without a gap
	for n := len(next.Objects) - 1; n >= 0 && next.Objects[n].Next == first; n-- {
		first = next.Objects[n].Base
	}
	next.LogStart = min(max(f.keptStart(), min(first, f.logStart), prev.LogStart), next.End)
	for len(next.Epochs) > 1 && next.Epochs[1].Start <= next.LogStart {
		next.Epochs = next.Epochs[1:]
	}
	next.Objects = next.Objects[endingAfter(next.Objects, next.LogStart):]
	bad := m.inventory.badNames()
	for i, o := range next.Objects {
		if bad[o.Name] && next.State == bucket.Tiered {
			next.Objects[i] = o.MarkBad()
		}
	}
	return next
}

// endingAfter is the index of the first object that ends after off.
func endingAfter(objects []bucket.Object, off kafkaproto.Offset) int {
	if i := slices.IndexFunc(objects, func(o bucket.Object) bool { return o.Next > off }); i >= 0 {
		return i
	}
	return len(objects)
}

// extendEpochs keeps the epochs of the manifest, which a log that has lost its journal may no longer know.
func extendEpochs(old, log []bucket.Epoch, end kafkaproto.Offset) []bucket.Epoch {
	all := slices.Clone(old)
	for _, e := range log {
		n := len(all)
		switch {
		case e.Start >= end || n > 0 && (e.Epoch <= all[n-1].Epoch || e.Start < all[n-1].Start):
		case n > 0 && e.Start == all[n-1].Start:
			all[n-1] = e
		default:
			all = append(all, e)
		}
	}
	return all
}

// setHead records that a manifest is in the bucket, and that the next change continues from it.
func (m *machine) setHead(f *facts, manifest *bucket.Manifest, crc uint32) {
	m.head = head{logStart: manifest.LogStart, writtenMs: manifest.WrittenMs, oldestMs: manifest.WrittenMs, whole: !manifest.HasSplit()}
	if manifest.Name != (bucket.Name{}) {
		m.head.Pointer = manifest.Pointer(crc)
	}
	for _, o := range manifest.Objects {
		m.head.oldestMs = min(m.head.oldestMs, o.FirstWrittenMs)
	}
	m.inventory.keep(f, manifest)
	_, m.head.mergeAtMs = m.mergeable(f, manifest.Objects)
}

// mergeable returns the first run of small objects that one object can replace, and the time from which the run can no
// longer grow.
func (m *machine) mergeable(f *facts, objects []bucket.Object) (run []bucket.Object, atMs int64) {
	bad := m.inventory.badNames()
	for len(objects) > 1 {
		n, bytes, closesMs := 0, int64(0), objects[0].FirstWrittenMs+f.mergeSpan.Milliseconds()
		var tables int64
		for _, o := range objects[:min(len(objects), maxMerged)] {
			bytes += o.Bytes
			tables += o.TableBytes
			tooLarge := o.Bytes > f.objectBytes/2 || bytes > f.objectBytes || tables > maxMergedTables
			if tooLarge || o.FirstWrittenMs >= closesMs || bad[o.Name] {
				break
			}
			n++
		}
		switch {
		case n == len(objects):
			return objects, closesMs
		case n > 1:
			return objects[:n], 0
		}
		objects = objects[1:]
	}
	return nil, math.MaxInt64
}
