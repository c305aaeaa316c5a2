package tiering

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

// lose removes the committed manifest, or one of its objects.
func (w *model) lose(manifest bool) {
	key := entry{name: w.log.committed.Manifest, manifest: true}
	switch s := w.stored[key]; {
	case s == nil || len(s.manifest.Objects) == 0:
	case manifest && !w.log.compact:
		w.lostManifests[key.name] = s.manifest
		delete(w.stored, key)
	case !manifest:
		name := s.manifest.Objects[w.rng.IntN(len(s.manifest.Objects))].Name
		delete(w.stored, entry{name: name})
		w.lost[name] = true
	}
}

// supply is a follower that has the whole log. It uploads each marked object in two halves, the second one first.
func (w *model) supply() {
	s := w.stored[entry{name: w.log.committed.Manifest, manifest: true}]
	if s == nil {
		return
	}
	for _, bad := range s.manifest.Objects {
		middle := (bad.Base + bad.Next) / 2
		for _, o := range []bucket.Object{{Base: middle, Next: bad.Next}, {Base: bad.Base, Next: middle}} {
			o.Name, o.Size, o.Bytes = bucket.Name{Counter: uint64(o.Base)<<32 | uint64(o.Next)}, 1, int64(o.Next-o.Base)
			if bad.MarkedBad() && o.Base < o.Next && w.stored[entry{name: o.Name}] == nil {
				w.stored[entry{name: o.Name}] = &stored{size: o.Size, object: o}
				break
			}
		}
	}
}

func (l *leader) recover(ctx context.Context, _ *facts, lost bucket.Pointer, _ func() bucket.Name) (*bucket.Manifest, error) {
	if m := l.w.lostManifests[lost.Manifest]; m != nil {
		return m, nil
	}
	m, _, err := l.load(ctx, lost.Manifest)
	return m, err
}

func (l *leader) sources(ctx context.Context, _ *facts, except []bucket.Object) (sources []bucket.Object, _ kafkaproto.Offset, err error) {
	listing, err := l.list(ctx)
	for _, e := range listing {
		s := l.w.stored[entry{name: e.name}]
		if !e.manifest && s != nil && !slices.ContainsFunc(except, func(o bucket.Object) bool { return o.Name == e.name }) {
			sources = append(sources, s.object)
		}
	}
	return sources, 0, err
}

func (l *leader) extract(_ context.Context, from part, name bucket.Name) (bucket.Object, error) {
	if from.base < from.source.Base || from.next > from.source.Next {
		l.w.fail("%+v is outside of its source", from)
	}
	if _, err := l.get(entry{name: from.source.Name}); err != nil {
		return bucket.Object{}, errModel
	}
	return l.putObject(&l.view, name, from.base, from.next, 0)
}
