package tiering

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// rebuild replaces a lost manifest that the leader's own log cannot replace.
func (j job) rebuild(ctx context.Context, f *facts) error {
	prev, err := j.backend.recover(ctx, f, j.head.Pointer, j.name)
	if err != nil {
		return err
	}
	for i, o := range prev.Objects {
		if o.Name != (bucket.Name{}) {
			continue
		}
		if err := f.level.Require(feature.Level7, "Continuing without them"); err != nil {
			return fmt.Errorf("the manifest is lost, and no intact object has offsets %d to %d: %w", o.Base, o.Next-1, err)
		}
		prev.Objects[i] = bucket.Gap(j.name(), o.Base, o.Next, j.head.MaxTimestamp, f.nowMs)
	}
	j.inventory.surveyAt = f.now // a cached manifest does not show whether objects were lost with it
	return j.publish(ctx, f, prev, upload{})
}

// salvage replaces a bad object with records from other objects: those that a follower has supplied, garbage, or the
// object itself if it was put back. It copies them, because a late deletion may be on its way to any of them (T3).
func (j job) salvage(ctx context.Context, f *facts) error {
	prev, _, err := j.load(ctx, j.head.Manifest)
	if err != nil {
		return err
	}
	var unread []bucket.Object // The successor of a bad object shows whether it lies among compacted records.
	for i, o := range prev.Objects {
		if !o.MarkedBad() && (i == 0 || !prev.Objects[i-1].MarkedBad()) {
			unread = append(unread, o)
		}
	}
	sources, compactedEnd, err := j.backend.sources(ctx, f, unread)
	if err != nil {
		return err
	}
	for _, bad := range j.inventory.bad {
		from, parts := max(bad.Base, f.logStart), cover(bad, f.logStart, compactedEnd, sources)
		switch {
		case len(parts) == 0 || mixes(bad, from, parts):
			continue
		case bad.IsGap() || j.inventory.missing[bad.Name] && f.level >= feature.Level7:
			parts = parts[:1] // a gap can be as long as the log
		case !complete(parts, from, bad.Next): // the intact chunks of a corrupt object must stay readable
			continue
		}
		var u upload
		gapTo := func(next kafkaproto.Offset) {
			if from < next {
				u.objects = append(u.objects, bucket.Gap(j.name(), from, next, bad.MaxTimestamp, f.nowMs))
			}
		}
		for _, p := range parts {
			gapTo(p.base)
			o, err := j.backend.extract(ctx, p, j.name())
			if err != nil {
				return err
			}
			u.objects, from = append(u.objects, o), o.Next
		}
		gapTo(bad.Next)
		return j.publish(ctx, f, prev, u)
	}
	after, _ := j.backend.facts() // a slow search must leave time for uploads
	j.inventory.searchAt = after.now + min(f.interval, maxBackoff)
	j.inventory.surveyAt = min(j.inventory.surveyAt, after.now+f.deleteDelay)
	return nil
}

// part is the offsets from base to before next of an intact object.
type part struct {
	source     bucket.Object
	base, next kafkaproto.Offset
}

// cover returns ascending parts with all retained offsets of a bad object that the sources have. Before compactedEnd, the
// only source is the object itself (T14).
func cover(bad bucket.Object, logStart, compactedEnd kafkaproto.Offset, sources []bucket.Object) (parts []part) {
	for at := max(bad.Base, logStart); at < bad.Next; {
		best := part{base: bad.Next}
		for _, s := range sources {
			p := part{s, max(s.Base, at), min(s.Next, bad.Next)}
			usable := s.Name == bad.Name && s.TableCRC == bad.TableCRC || s.Name != bad.Name && max(bad.Base, logStart) >= compactedEnd
			if p.base < p.next && usable && (p.base < best.base || p.base == best.base && p.next >= best.next) {
				best = p
			}
		}
		if best.base == bad.Next {
			break
		}
		parts, at = append(parts, best), best.next
	}
	return parts
}

func complete(parts []part, from, to kafkaproto.Offset) bool {
	for _, p := range parts {
		if p.base == from {
			from = p.next
		}
	}
	return from == to
}

// recover returns the content of a lost manifest: from the store if it is back, from the cache, or from the objects.
func (p *partition) recover(ctx context.Context, f *facts, lost bucket.Pointer, name func() bucket.Name) (*bucket.Manifest, error) {
	m, err := remote.GetManifest(ctx, p.s.requests, p.key(), lost)
	if !remote.IsBad(err) {
		return m, err
	}
	cause := err
	if m = p.s.o.Reader.CachedManifest(p.key(), lost); m != nil {
		return m, nil
	}
	earlier, err := p.manifestBefore(ctx, f, lost)
	if err != nil {
		return nil, err
	}
	p.s.o.Logger.Warn("the manifest is missing or corrupt; rebuilding it from the data objects",
		"partition", p.engine.TP().String(), "key", p.key().ManifestKey(lost.Manifest))
	m, err = p.inspector.Rebuild(ctx, remote.Lost{Earlier: earlier, Start: f.keptStart(), End: lost.End, EpochAt: f.epochAt})
	if err != nil {
		return nil, err
	}
	same := 0 // the objects up to the first change are still those of one manifest
	for earlier != nil && same < len(m.Objects) && slices.Contains(earlier.Objects[same:], m.Objects[same]) {
		same++
	}
	if _, end, err := p.sources(ctx, f, m.Objects[:same]); err != nil {
		return nil, err
	} else if end = min(end, lost.End); end > f.logStart {
		return nil, fmt.Errorf("%w, or delete the records before offset %d", errCompacted, end)
	}
	for i, o := range slices.Backward(m.Objects) {
		if o.IsGap() && o.Base < f.logStart { // deleted records are not missing
			m.Objects[i].Base = f.logStart
			m.Objects = m.Objects[i+endingAfter(m.Objects[i:i+1], f.logStart):]
			break
		}
	}
	if kafkaproto.IsCorrupt(cause) && len(m.Objects) == 1 && m.Objects[0].IsGap() && p.inspector.ForgetCorrupt() {
		return nil, fmt.Errorf("%w; the store returns no intact object either; delete this manifest to continue without them", cause)
	}
	return m, p.copyGarbage(ctx, m, earlier, name)
}

// copyGarbage replaces the objects of a rebuilt manifest that are garbage of an earlier one with copies. Their delete
// delay has begun already (T15), and a late deletion may be on its way (T3).
func (p *partition) copyGarbage(ctx context.Context, m, earlier *bucket.Manifest, name func() bucket.Name) error {
	if earlier == nil {
		return nil
	}
	kept := make(map[bucket.Name]bool, len(earlier.Objects))
	for _, o := range earlier.Objects {
		kept[o.Name] = true
	}

	for i, o := range m.Objects {
		if o.IsGap() || kept[o.Name] || o.Name.Compare(earlier.Name) > 0 {
			continue
		}
		copied, err := p.extract(ctx, part{source: o, base: o.Base, next: o.Next}, name())
		if err != nil {
			return err
		}
		m.Objects[i] = copied
	}
	return nil
}

// manifestBefore returns the newest readable manifest that precedes a lost one, or nil.
func (p *partition) manifestBefore(ctx context.Context, f *facts, lost bucket.Pointer) (*bucket.Manifest, error) {
	listing, err := p.list(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(listing) {
		if !e.manifest || e.late || e.name.Compare(lost.Manifest) >= 0 {
			continue
		}
		m, _, err := remote.NamedManifest(ctx, p.s.requests, p.key(), e.name)
		switch {
		case remote.IsBad(err):
		case err != nil:
			return nil, err
		case m.State == bucket.Tiered && m.End <= lost.End && m.LogStart <= f.logStart && !differ(epochAt(m.Epochs, m.End-1), f.epochAt(m.End-1)):
			return m, nil
		}
	}
	return nil, nil
}

func (p *partition) sources(ctx context.Context, f *facts, except []bucket.Object) (sources []bucket.Object, compactedEnd kafkaproto.Offset, err error) {
	intact, _, err := p.inspector.Inspect(ctx, except)
	for _, in := range intact {
		if compactedEnd = max(compactedEnd, in.CompactedEnd()); !in.Contradicts(f.epochAt) {
			sources = append(sources, in.Object)
		}
	}
	return sources, compactedEnd, err
}

func (p *partition) extract(ctx context.Context, from part, name bucket.Name) (o bucket.Object, err error) {
	in, err := remote.MergeInput(ctx, p.s.requests, p.key(), []bucket.Object{from.source})
	if err == nil {
		o, err = p.putObject(ctx, name, in.Between(from.base, from.next))
	}
	if remote.IsBad(err) {
		p.inspector.Forget(from.source.Name)
	}
	return o, err
}
