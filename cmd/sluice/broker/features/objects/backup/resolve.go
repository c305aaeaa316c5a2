package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

// holes counts the objects of a manifest that cannot be read.
func (s *stored) holes(m *bucket.Manifest) (n int) {
	for _, o := range m.Objects {
		if s.lacks(o) {
			n++
		}
	}
	return n
}

func (s *stored) lacks(o bucket.Object) bool { return o.MarkedBad() || s.objects[o.Name] != o.Size }

// uploadsAfter returns the objects that a leader wrote after a manifest. Their own manifest is lost, or was never written.
func (s *stored) uploadsAfter(manifest bucket.Name) (names []bucket.Name) {
	for name := range s.objects {
		if name.Compare(manifest) > 0 && name.Counter < firstRewritten {
			names = append(names, name)
		}
	}
	return names
}

// describedBy reports whether a manifest is the newest one, and names exactly what a restore needs.
func (s *stored) describedBy(m *bucket.Manifest) bool {
	return m.Name == s.newest && s.holes(m) == 0 && len(s.uploadsAfter(m.Name)) == 0
}

// overrules reports whether a manifest has ended tiering after the backup. A restore undoes that, like any later change of settings.
func (s *stored) overrules(m *bucket.Manifest) bool {
	return m.State == bucket.Off && s.stated != (bucket.Name{}) && m.Name.Compare(s.stated) > 0
}

// use makes the partition continue from a manifest. A rebuilt one has no name.
func (s *stored) use(m *bucket.Manifest, crc uint32) {
	s.used = m
	s.crossing = m.Crossing
	s.pointer, s.logStart, s.writtenMs, s.epochs = m.Pointer(crc), m.LogStart, m.WrittenMs, m.Epochs
	s.missing, s.split, s.rebuilt = s.holes(m), m.HasSplit(), m.Name == bucket.Name{}
	if m.State != bucket.Off && (s.rebuilt || m.Name != s.newest || s.split && m.State == bucket.Tiered) {
		s.replacement = m
	}
}

// resolve chooses the manifest from which a partition continues (R10). state applies if no manifest shows one.
func (s *Service) resolve(ctx context.Context, p bucket.Partition, found *stored, state bucket.State) error {
	if found.newest != (bucket.Name{}) {
		m, crc, err := s.readManifest(ctx, p, found.newest)
		if err == nil && found.describedBy(m) && !found.overrules(m) {
			found.readable = m.Name
			found.use(m, crc)
			return nil
		} else if err != nil && !unreadable(err) {
			return err
		}
	}
	// The first listing may have taken long, and a running cluster goes on uploading.
	var items []bucket.Item
	err := s.retry(ctx, func() error {
		items = nil
		return s.watched().List(ctx, p.Prefix(), func(item bucket.Item) error { items = append(items, item); return nil })
	})
	if err != nil {
		return err
	}
	*found = stored{term: found.term, stated: found.stated, accounted: found.accounted, objects: make(map[bucket.Name]int64)}
	for _, item := range items {
		contents{p.Topic: {p.Index: found}}.add(item)
	}
	r := &rebuild{found: found}
	for _, name := range slices.Backward(found.manifests) {
		m, crc, err := s.readManifest(ctx, p, name)
		if err == nil && found.overrules(m) {
			continue
		}
		if r.newest = cmp.Or(r.newest, name); unreadable(err) {
			continue
		} else if err != nil {
			return err
		}
		if r.top == nil {
			r.top, r.topCRC, found.readable = m, crc, m.Name
		}
		if found.holes(m) == 0 {
			r.complete = m
			break
		}
	}
	if r.top != nil && found.describedBy(r.top) {
		found.use(r.top, r.topCRC)
		return nil
	}
	if r.top != nil && r.top.State != bucket.Off {
		state = r.top.State
	}
	if state != bucket.Tiered {
		r.chooseWhole()
		return nil
	}
	x := &remote.Inspector{Store: listed{s.watched(), r.candidates(p, items)}, Partition: p}
	return s.retry(ctx, func() error { return r.run(ctx, x) })
}

// listed is a store with a fixed listing.
type listed struct {
	bucket.Store
	items []bucket.Item
}

// List implements bucket.Store.
func (l listed) List(_ context.Context, _ string, visit func(bucket.Item) error) error {
	for _, item := range l.items {
		if err := visit(item); err != nil {
			return err
		}
	}
	return nil
}

// rebuild handles a partition whose newest manifest is lost, or does not match the objects.
type rebuild struct {
	found *stored
	// top is the newest readable manifest, and complete the newest whose objects all exist. Either may be nil.
	top, complete *bucket.Manifest
	topCRC        uint32
	newest        bucket.Name // of the manifests that do not overrule the backup
	mixed         bool        // the rebuilt manifest may join copies that were compacted differently
}

// chooseWhole handles a compacted log. Its objects are valid only together, as one manifest names them, so none is rebuilt.
func (r *rebuild) chooseWhole() {
	found, top := r.found, cmp.Or(r.top, new(bucket.Manifest))
	found.unfinished = len(found.uploadsAfter(found.newest)) > 0
	switch {
	case r.complete != nil && r.complete.State == bucket.Backup:
		if found.use(r.complete, r.topCRC); top.Name != r.newest || r.complete.End < top.End {
			found.loss = fmt.Sprintf("its backup is incomplete after offset %d", r.complete.End)
		}
	case top.State != bucket.Off: // the plan fails until its objects are put back
		found.use(top, r.topCRC)
		found.loss = "its backup is incomplete"
	case top.Name != r.newest:
		found.loss = "its backup has no readable manifest, and it starts empty"
	}
}

// candidates leaves out the garbage of the complete manifest, and the copies that an abandoned restore has written.
func (r *rebuild) candidates(p bucket.Partition, items []bucket.Item) []bucket.Item {
	hidden := make(map[string]bool)
	for name := range r.found.objects {
		hidden[p.DataKey(name)] = r.complete != nil && name.Term > 0 && name.Compare(r.complete.Name) < 0 ||
			r.top != nil && name.Counter >= firstRewritten
	}
	for _, m := range []*bucket.Manifest{r.top, r.complete} {
		for n := 0; m != nil && n < len(m.Objects); n++ {
			delete(hidden, p.DataKey(m.Objects[n].Name))
		}
	}
	return slices.DeleteFunc(items, func(item bucket.Item) bool { return hidden[item.Key] })
}

func (r *rebuild) run(ctx context.Context, x *remote.Inspector) error {
	top, lost := new(bucket.Manifest), remote.Lost{Earlier: new(bucket.Manifest)}
	if r.top != nil {
		top = r.top
	}
	if lost.Start = top.LogStart; r.complete != nil && r.complete.State == bucket.Tiered {
		lost.Earlier = r.complete
	} else if top.State != bucket.Off {
		*lost.Earlier = *top
		lost.Earlier.Objects = slices.DeleteFunc(slices.Clone(top.Objects), r.found.lacks)
	}
	m, err := x.Rebuild(ctx, lost)
	if err == nil && r.skips(top, m) {
		lost.Start, lost.End, r.found.skipped = m.LogStart, m.Objects[slices.IndexFunc(m.Objects, bucket.Object.IsGap)].Base, true
		m, err = x.Rebuild(ctx, lost)
	}
	if err != nil {
		return err
	}
	intact, known, err := x.Inspect(ctx, lost.Earlier.Objects)
	if err != nil {
		return err
	}
	for _, in := range intact {
		known = append(known, in.Object)
	}
	if m.State = bucket.Tiered; top.State != bucket.Off && m.End == top.End {
		m.Crossing, m.Epochs = top.Crossing, top.Epochs
	}
	r.mixed = mixes(top, m, intact)
	r.choose(top, m)
	for _, name := range r.found.uploadsAfter(top.Name) {
		if r.found.loss == "" && !slices.ContainsFunc(known, func(o bucket.Object) bool { return o.Name == name }) {
			r.found.loss = fmt.Sprintf("object %s is corrupt, and has no manifest", name)
		}
	}
	return nil
}

// skips reports whether the first gap of a rebuilt manifest is one that a leader leaves when records are deleted before their
// upload. The newest manifest must be complete, and the backup or the next object's name must show that no later one is lost.
func (r *rebuild) skips(top, m *bucket.Manifest) bool {
	at := slices.IndexFunc(m.Objects, bucket.Object.IsGap)
	if at <= 0 || at == len(m.Objects)-1 || r.top != r.complete || top.Name != r.newest || top.Name.Compare(r.found.stated) < 0 {
		return false
	}
	return r.found.accounted || m.Objects[at+1].Name == bucket.Name{Term: top.Name.Term, Counter: top.Name.Counter + 1}
}

// choose decides between the newest readable manifest, which may be empty, and the rebuilt one.
func (r *rebuild) choose(top, m *bucket.Manifest) {
	found := r.found
	gaps := found.holes(m) > 0 || top.State != bucket.Off && len(top.Objects) > 0 && m.LogStart > top.LogStart
	switch {
	case top.State == bucket.Off && len(m.Objects) == 0:
		if r.top == nil {
			found.loss = "it has no readable manifest and no intact object, and starts empty"
		}
	case top == r.complete && m.End <= top.End:
		found.use(top, r.topCRC)
	case gaps || r.mixed:
		if (r.mixed || top.End >= m.End) && top.State != bucket.Off { // it names the objects, so they can be put back
			m = top
		}
		found.use(m, r.topCRC)
		found.loss = fmt.Sprintf("the objects before offset %d are missing or corrupt", m.LogStart)
		if r.mixed {
			found.loss = "no manifest names its compacted objects, so keys can be missing and deleted keys can be back"
		}
		if at := slices.IndexFunc(m.Objects, found.lacks); at >= 0 {
			found.loss = fmt.Sprintf("consumers stop at %s, first at offsets %d to %d",
				wording.Count(int64(found.missing), "missing or corrupt object"), m.Objects[at].Base, m.Objects[at].Next-1)
		}
	default:
		if found.use(m, 0); m.End < top.End {
			found.loss = fmt.Sprintf("the objects of offsets %d to %d are missing or corrupt", m.End, top.End-1)
		}
	}
}
