package tiering

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/store"
)

func (p *partition) refresh(ctx context.Context) error {
	return p.s.refresher.await(ctx, p.s.o.Refresh)
}

func (p *partition) commit(ctx context.Context, to bucket.Pointer) error {
	if !p.leads() {
		return errDeposed
	}
	if err := p.engine.Log().CheckRemote(to); err != nil {
		return fmt.Errorf("%w: %w", errRejected, err)
	}
	return task.AwaitErr(ctx, func(done func(error)) { p.engine.CommitRemote(p.m.term, to, done) })
}

func (p *partition) list(ctx context.Context) ([]entry, error) {
	return p.s.list(ctx, p.key(), p.m.term)
}

// list returns a partition's objects and manifests, as the leader of a term sees them.
func (s *Service) list(ctx context.Context, key bucket.Partition, term uint64) (listing []entry, err error) {
	var others []bucket.Item
	err = s.requests.List(ctx, key.Prefix(), func(item bucket.Item) error {
		if e, ok := parseEntry(key, item); ok {
			listing = append(listing, e)
		} else {
			others = append(others, item)
		}
		return nil
	})

	markers := ReadMarkers(key, others, term)
	for i, e := range listing {
		listing[i].late = markers.IsLate(e.name)
	}
	return listing, err
}

func (p *partition) load(ctx context.Context, name bucket.Name) (*bucket.Manifest, uint32, error) {
	m, crc, err := remote.NamedManifest(ctx, p.s.requests, p.key(), name)
	if to := p.engine.Log().Remote(); err == nil && to.Manifest == name && to.CRC != crc {
		err = fmt.Errorf("%s has CRC %08x, but the partition has committed %08x", p.key().ManifestKey(name), crc, to.CRC)
	} else if !remote.IsBad(err) {
		if err == nil && to.Manifest == name {
			p.watchListed(m)
		}
		return m, crc, err
	}
	return nil, 0, &badObject{entry{name: name, manifest: true}, err}
}

func (p *partition) put(ctx context.Context, m *bucket.Manifest) (uint32, error) {
	m.Partition = p.key()
	to, err := remote.PutManifest(ctx, p.s.requests, m)
	if err == nil {
		p.watchListed(m)
	}
	return to.CRC, err
}

func (p *partition) delete(ctx context.Context, e entry) error {
	if p.pinned() {
		return errPinned
	}
	return p.s.requests.Delete(ctx, e.key(p.key()))
}

func (p *partition) copy(ctx context.Context, f *facts, s span, name func() bucket.Name) (upload, error) {
	if err := p.checkMixture(f, s); err != nil {
		return upload{}, err
	}
	l := p.engine.Log()
	if s.whole {
		defer l.PauseCompaction()()
	}
	u := upload{end: s.from, crossing: s.crossing}
	for u.end < s.to && (s.whole || len(u.objects) == 0) {
		outline := new(remote.Outline)
		part, err := store.ChooseUpload(l, u.end, s.to, f.objectBytes, u.crossing, outline.Add)
		switch {
		case err != nil:
			return u, err
		case !p.leads(): // a follower's cleaner obeys the pointers of a later leader
			return u, errDeposed
		case part.Next <= u.end:
			return u, fmt.Errorf("the log has no batch from offset %d to before %d", u.end, s.to)
		}
		base := min(part.Base, u.end-s.skipped) // a span that skips offsets has one object
		o, err := p.putObject(ctx, name(), remote.Input{
			Base: base, Next: part.Next, Scan: part.Scan, Outline: outline, Aborted: part.Aborted, WrittenMs: part.WrittenMs,
		})
		if err != nil {
			return u, err
		}
		u = upload{objects: append(u.objects, o), end: part.Next, epochs: part.Epochs, crossing: part.Crossing}
	}
	return u, nil
}

func (p *partition) putObject(ctx context.Context, name bucket.Name, in remote.Input) (bucket.Object, error) {
	l := p.engine.Log()
	in.Fields, in.Schemas = l.Config().Keys, l.Schemas()
	nowMs := clock.Stamp(p.s.o.Clock)
	in.FirstWrittenMs = cmp.Or(in.FirstWrittenMs, nowMs)
	in.WrittenMs = cmp.Or(in.WrittenMs, nowMs)

	var announced *bucket.Expiry
	in.Announce = func(e bucket.Expiry) { announced = &e }
	o, err := remote.PutObject(ctx, p.s.requests, p.key(), name, in)
	if err == nil && announced != nil {
		p.watchWritten(o, *announced)
	}
	return o, err
}

// merge reads the objects and not the log, which compaction may have changed since (B8).
func (p *partition) merge(ctx context.Context, run []bucket.Object, name bucket.Name) (o bucket.Object, err error) {
	source := &lastGet{Store: p.s.requests}
	in, err := remote.MergeInput(ctx, source, p.key(), run)
	if err == nil {
		o, err = p.putObject(ctx, name, in)
	}
	if e, ok := parseEntry(p.key(), bucket.Item{Key: source.key}); ok && remote.IsBad(err) {
		err = &badObject{e, err}
	}
	return o, err
}

// differs compares the last batch of records. It cannot tell if that is unreadable, no longer local, or compacted.
func (p *partition) differs(ctx context.Context, o bucket.Object) (bool, error) {
	l, theirs := p.engine.Log(), batch.Header{BaseOffset: -1}
	err := remote.ScanObject(ctx, p.s.requests, p.key(), o, func(b batch.Batch) error {
		if !b.IsControl() {
			theirs = b.Header()
		}
		return nil
	})
	switch {
	case remote.IsBad(err):
		return false, nil
	case err != nil || theirs.BaseOffset < l.LocalStart():
		return false, err
	}
	r, err := l.Read(theirs.BaseOffset, 1, l.EndOffset(), true)
	if err != nil {
		return false, err
	}
	defer r.Release()
	if r.Len == 0 {
		return false, nil
	}
	head := make(batch.Batch, batch.HeaderSize)
	if _, err := r.ReadAt(head, 0); err != nil {
		return false, err
	}
	ours := head.Header()
	return ours.BaseOffset < theirs.BaseOffset ||
		ours.BaseOffset == theirs.BaseOffset && untouched(ours) && untouched(theirs) && ours.CRC != theirs.CRC, nil
}

// untouched reports whether no cleaner has rewritten a batch.
func untouched(h batch.Header) bool {
	_, marked := h.DeleteHorizon()
	return !marked && h.Count == h.LastOffsetDelta+1
}

// lastGet remembers which object a merge was reading.
type lastGet struct {
	bucket.Store
	key string
}

// Get implements bucket.Store.
func (s *lastGet) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	s.key = key
	return s.Store.Get(ctx, key, offset, length)
}
