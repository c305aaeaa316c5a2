package store

import (
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/retention"
	"github.com/sluicelog/sluice/log/internal/segments"
)

// oldestObject is the first object that the last retention check with a manifest has kept. Nothing expires before it
// does, so until then a check needs no manifest, however many uploads follow. It can only postpone a deletion: a
// deletion is always decided on the current manifest.
type oldestObject struct {
	segments.Info
	// That manifest began at listedFrom, and had expiredBytes in the objects before this one.
	listedFrom   kafkaproto.Offset
	expiredBytes int64
}

// findOldestObject returns nil unless an object follows the expired entries of remoteInfos.
func findOldestObject(view *segments.View, remote []segments.Info, expired int) *oldestObject {
	if expired >= len(remote) || remote[expired].WrittenMs < 0 { // a gap and an unloaded manifest have no write time
		return nil
	}

	o := &oldestObject{Info: remote[expired], listedFrom: view.RemoteTotal().Base}
	for _, info := range remote[:expired] {
		o.expiredBytes += info.Size
	}
	return o
}

// retained reports whether the object is known to hold the log start, and to be within the limits. o may be nil.
func (o *oldestObject) retained(view *segments.View, p retention.Policy, now retention.Times) bool {
	if o == nil || p.Start < o.Base || !view.IsRemote(p.Start) {
		return false
	}
	if o.WrittenMs > now.LateMs { // the clock has been set back, so WriteTimes must date the object again
		return false
	}

	objects := view.RemoteTotal()
	rest := segments.Info{Base: o.Next, Size: objects.Size - o.Size + view.LocalSize()}
	if objects.Base == o.listedFrom {
		rest.Size -= o.expiredBytes
	}
	if p.Bytes > 0 {
		twice, err := bytesBetween(view.Local(), view.Local()[0].BaseOffset(), objects.Next)
		if err != nil {
			return false
		}
		rest.Size -= twice
	}
	return retention.Expired([]segments.Info{o.Info, rest}, p, o.Next, now.NowMs) == 0
}
