package tiering

import (
	"context"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/replica/engine"
)

const lateSuffix = ".late"

// LateKey is the key of a restore's marker. The old cluster may have written objects between the two names, which a lagging
// copy of the bucket gets later. They have the only copy of the records that the restore lacked.
func LateKey(p bucket.Partition, after, before bucket.Name) string {
	return p.Prefix() + after.String() + "." + before.String() + lateSuffix
}

// Markers are the ranges of names that restores have left out of a partition.
type Markers []marker

// marker excludes both of its names.
type marker struct{ after, before bucket.Name }

// ReadMarkers returns the markers in a listing of a partition that apply to the leader of a term. A leader of the old
// cluster, whose term is lower, ignores a marker.
func ReadMarkers(p bucket.Partition, listing []bucket.Item, term uint64) Markers {
	var all Markers
	for _, item := range listing {
		names, isMarker := strings.CutSuffix(strings.TrimPrefix(item.Key, p.Prefix()), lateSuffix)
		first, second, _ := strings.Cut(names, ".")
		after, validAfter := bucket.ParseName(first)
		before, validBefore := bucket.ParseName(second)
		if isMarker && validAfter && validBefore && before.Term < term {
			all = append(all, marker{after: after, before: before})
		}
	}

	// A restore may have continued from objects that an earlier one lacked. Those are no longer late.
	for i := range all {
		for _, other := range all {
			if all[i].covers(other.after) {
				all[i].after = other.after
			}
		}
	}
	return all
}

// IsLate reports whether a restore has left out an object or manifest, so that no leader deletes it.
// An object of term 0 is never late: a replica of this cluster may have supplied it for a repair (T9).
func (all Markers) IsLate(name bucket.Name) bool {
	return name.Term > 0 && slices.ContainsFunc(all, func(m marker) bool { return m.covers(name) })
}

func (m marker) covers(name bucket.Name) bool {
	return name.Compare(m.after) > 0 && name.Compare(m.before) < 0
}

// Late returns the objects and manifests that a restore has left out of a partition. No leader uses or deletes them.
func (s *Service) Late(ctx context.Context, p *engine.Partition) (late []bucket.Item, err error) {
	key, pointer, used := prefixOf(p.Log()), p.Log().Remote(), new(bucket.Manifest)
	listing, err := s.list(ctx, key, uint64(p.LeaderEpoch()))
	listing = slices.DeleteFunc(listing, func(e entry) bool { return !e.late || e.name == pointer.Manifest })
	if err == nil && len(listing) > 0 && pointer.Manifest != (bucket.Name{}) { // a recovery of the old cluster continues from such objects
		used, err = remote.GetManifest(ctx, s.requests, key, pointer)
	}
	if err != nil {
		return nil, err
	}
	for _, e := range listing {
		if !slices.ContainsFunc(used.Objects, func(o bucket.Object) bool { return o.Name == e.name }) {
			late = append(late, bucket.Item{Key: e.key(key), Size: e.size})
		}
	}
	return late, nil
}
