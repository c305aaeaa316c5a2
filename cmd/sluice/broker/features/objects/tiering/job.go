package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/gate"
)

const (
	// maxDeletions bounds one sweep step, so that a large sweep does not hold up uploads.
	maxDeletions = 500
	// lostAfter is the number of failed attempts after which a missing or corrupt manifest is given up.
	lostAfter = 3
)

// errDeposed ends a step whose leader has lost its term.
var errDeposed = errors.New("this broker no longer leads the partition")

// errPinned ends a sweep, which continues after the restore (T16).
var errPinned = errors.New("a restore reads the objects")

// errRejected marks a pointer that was not proposed, because it contradicts the committed one or the settings.
var errRejected = errors.New("the log rejects the manifest")

// badObject is the error for an object or manifest that the store reports as missing or returns corrupt.
type badObject struct {
	entry
	err error
}

func (e *badObject) Error() string { return e.err.Error() }
func (e *badObject) Unwrap() error { return e.err }

func lacksManifest(err error) bool {
	bad, ok := errors.AsType[*badObject](err)
	return ok && bad.manifest
}

// span is a range of the local log to upload.
type span struct {
	from, to kafkaproto.Offset
	// whole uploads all of the span, with the cleaner paused. Otherwise the upload ends after one object.
	whole bool
	// crossing are the transactions that cross from.
	crossing []bucket.Crossing
	// skipped counts the deleted offsets before from that the first object also covers, so that it follows held objects.
	skipped kafkaproto.Offset
	// replaces is the bad object that the span repairs, or nil.
	replaces *bucket.Object
}

// backend is one partition's log and prefix, as seen by the leader of one term.
type backend interface {
	// facts reports false once the term is over, and while the leader is not ready.
	facts() (facts, bool)
	// refresh returns once the facts include all settings that were committed before the call.
	refresh(ctx context.Context) error
	commit(ctx context.Context, p bucket.Pointer) error

	list(ctx context.Context) ([]entry, error)
	load(ctx context.Context, name bucket.Name) (m *bucket.Manifest, crc uint32, err error)
	put(ctx context.Context, m *bucket.Manifest) (crc uint32, err error)
	delete(ctx context.Context, e entry) error
	// copy fails with errDeposed unless the term was still running after the last object was chosen.
	copy(ctx context.Context, f *facts, s span, name func() bucket.Name) (upload, error)
	merge(ctx context.Context, run []bucket.Object, name bucket.Name) (bucket.Object, error)
	// differs reports whether the log has other records than the end of an object.
	differs(ctx context.Context, o bucket.Object) (bool, error)
	// recover returns the objects, epochs and transactions of a lost manifest. Its new gaps have no name.
	recover(ctx context.Context, f *facts, lost bucket.Pointer, name func() bucket.Name) (*bucket.Manifest, error)
	// sources returns all other intact data objects that agree with the log, and the end of the compacted records.
	sources(ctx context.Context, f *facts, except []bucket.Object) ([]bucket.Object, kafkaproto.Offset, error)
	extract(ctx context.Context, from part, name bucket.Name) (bucket.Object, error)
}

// job performs the steps of one machine.
type job struct {
	*machine
	backend backend
}

// perform runs a step and reports its outcome to the machine. It returns the step's failures in a row, and its error.
func (j job) perform(ctx context.Context, s step, f *facts, jitter float64) (failures int, err error) {
	if err = j.dispatch(ctx, s, f); err == nil {
		j.succeeded(s)
		return 0, nil
	}
	if j.proposed != nil {
		s = stepCommit
	}
	after, _ := j.backend.facts()
	f.now = after.now
	err = fmt.Errorf("%s: %w", s, err)
	if errors.Is(err, errRejected) {
		j.rejected(f, err)
		return 1, err
	}
	bad, isBad := errors.AsType[*badObject](err)
	failures = j.failed(s, f, err, jitter)
	if isBad && failures >= lostAfter {
		if bad.manifest {
			j.lost(f, bad.name)
		} else {
			j.suspect(bad.name, f)
		}
	}
	return failures, err
}

func (j job) dispatch(ctx context.Context, s step, f *facts) error {
	switch s {
	case stepCommit:
		return j.commit(ctx, f, *j.proposed)
	case stepFreeze:
		return j.commit(ctx, f, freeze)
	case stepStale:
		p := f.committed
		p.State = bucket.Stale
		return j.commit(ctx, f, p)
	case stepSurvey:
		return j.survey(ctx, f)
	case stepSweep:
		return j.sweep(ctx, f)
	case stepDrop:
		return j.drop(ctx)
	case stepRenew:
		return j.renew(ctx, f)
	case stepRebuild:
		return j.rebuild(ctx, f)
	case stepSalvage:
		return j.salvage(ctx, f)
	}
	return j.change(ctx, s, f)
}

func (j job) commit(ctx context.Context, f *facts, p bucket.Pointer) error {
	j.propose(p)
	if err := j.backend.commit(ctx, p); err != nil {
		return err
	}
	after, _ := j.backend.facts()
	f.now = after.now // the delete delay starts here
	j.committed(f)
	return nil
}

// load returns an empty manifest for the zero name.
func (j job) load(ctx context.Context, name bucket.Name) (*bucket.Manifest, uint32, error) {
	if name == (bucket.Name{}) {
		return new(bucket.Manifest), 0, nil
	}
	return j.backend.load(ctx, name)
}

func (j job) survey(ctx context.Context, f *facts) error {
	listing, err := j.backend.list(ctx)
	if err != nil {
		return err
	}
	name := j.listed(f, listing)
	if j.stopped != "" {
		return nil
	}
	base, crc, err := j.load(ctx, name)
	if err == nil {
		err = j.compare(ctx, f, base)
	}
	if err == nil && j.stopped == "" {
		j.surveyed(f, listing, base, crc)
	}
	return err
}

// compare stops uploads if the term would continue from the manifest of another history. Leader epochs do not always show
// that: restored disks and a forced quorum can use a term a second time.
func (j job) compare(ctx context.Context, f *facts, base *bucket.Manifest) error {
	n := len(base.Objects)
	if n == 0 || j.inventory.surveyed || base.Name == f.committed.Manifest || base.End > f.logEnd || f.unprotected() || f.frozen() {
		return nil
	}
	differs, err := j.backend.differs(ctx, base.Objects[n-1])
	if differs {
		j.stopped = fmt.Sprintf("the bucket and the log have different records before offset %d", base.End)
	}
	return err
}

func (j job) sweep(ctx context.Context, f *facts) error {
	listing, err := j.backend.list(ctx)
	if err != nil {
		return err
	}
	manifest, _, err := j.load(ctx, j.inventory.sweep)
	if err != nil {
		return err
	}
	doomed := garbage(listing, manifest, j.inventory.bad)
	early := f.now < j.inventory.sweepSince+f.deleteDelay
	if early {
		if doomed, err = j.onlyAged(ctx, f, listing, doomed); err != nil {
			return err
		}
	}

	if len(doomed) > 0 && f.level >= feature.Level12 { // T16
		if err := j.backend.refresh(ctx); err != nil {
			return err
		}
		if now, _ := j.backend.facts(); now.deleteDelay > f.deleteDelay {
			return nil
		}
	}

	why := gate.Recorded("a committed manifest that omits it")
	var refusal error // One object under a hold must not keep the others.
	for _, e := range doomed[:min(len(doomed), maxDeletions)] {
		err := f.gate.Pass(e.key(manifest.Partition), why, func() error { return j.backend.delete(ctx, e) })
		if errors.Is(err, errPinned) {
			return nil
		}
		if err != nil && (ctx.Err() != nil || errors.Is(err, errStalled) || errors.Is(err, errDeposed) || errors.Is(err, bucket.ErrNotOwner)) {
			return err
		}
		refusal = cmp.Or(refusal, err)
	}

	switch {
	case refusal != nil:
		j.sweepFailed(f)
	case len(doomed) > maxDeletions:
		j.inventory.pausedUntil = f.now + minBackoff
	case early:
		j.inventory.catchUp.done = f.aged
	default:
		j.swept(f)
	}
	return refusal
}

var dropRule = gate.Rule("remote.storage.enable")

// drop confirms the setting first: a leader with old metadata would delete records that were tiered again since.
func (j job) drop(ctx context.Context) error {
	if err := j.backend.refresh(ctx); err != nil {
		return err
	}
	f, ok := j.backend.facts()
	if !ok || f.state() != bucket.Off {
		return nil
	}

	why := dropRule.Because("remote.storage.enable=false")
	if f.enabled {
		why = dropRule.Because("cleanup.policy=compact")
	}
	return f.gate.Pass("the objects of "+f.tp.String(), why, func() error { return j.publish(ctx, &f, new(bucket.Manifest), upload{}) })
}

func (j job) renew(ctx context.Context, f *facts) error {
	u, err := j.backend.copy(ctx, f, span{from: f.logStart, to: f.decided, whole: true}, j.name)
	if err != nil {
		return err
	}
	j.backup.surplus = f.localBytes - f.undecidedBytes
	for _, o := range u.objects {
		j.backup.surplus -= o.Bytes
	}
	return j.publish(ctx, f, new(bucket.Manifest), u)
}

// change performs the steps that extend the head.
func (j job) change(ctx context.Context, s step, f *facts) error {
	prev, _, err := j.load(ctx, j.head.Manifest)
	if err != nil {
		return err
	}
	var u upload
	switch s {
	case stepAppend:
		next := span{from: j.from(f), to: f.decided}
		if next.from == prev.End {
			next.crossing = prev.Crossing
		} else if len(prev.Objects) > 0 && f.keptStart() < prev.End {
			next.skipped = next.from - prev.End
		}
		u, err = j.backend.copy(ctx, f, next, j.name)
	case stepRepair:
		bad, _ := j.repairable(f)
		u, err = j.backend.copy(ctx, f, span{from: max(bad.Base, f.logStart), to: bad.Next, whole: true, replaces: &bad}, j.name)
	case stepMerge:
		run, atMs := j.mergeable(f, prev.Objects)
		if j.head.mergeAtMs = atMs; f.nowMs < atMs { // the settings have changed
			return nil
		}
		u.objects = make([]bucket.Object, 1)
		u.objects[0], err = j.backend.merge(ctx, run, j.name())
	}
	if errors.Is(err, errMixture) && f.allLocal() && f.decided >= j.reach(f) {
		return j.renew(ctx, f)
	}
	if err != nil {
		return err
	}
	return j.publish(ctx, f, prev, u)
}

// publish puts the successor of prev and commits it.
func (j job) publish(ctx context.Context, f *facts, prev *bucket.Manifest, u upload) error {
	next := j.successor(f, prev, u)
	crc, err := j.backend.put(ctx, next)
	if err != nil {
		return err
	}
	if j.setHead(f, next, crc); u.end > prev.End {
		j.uploaded(f)
	}
	return j.commit(ctx, f, j.head.Pointer)
}
