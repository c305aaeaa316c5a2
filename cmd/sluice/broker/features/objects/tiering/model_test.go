package tiering

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/bucket"
)

// flaw is a safety rule that a model leaves out.
type flaw int

const (
	noFlaw flaw = iota
	noOwnTermRule
	noNameOrderRule
	noStaleRule
)

var errModel = errors.New("injected failure")

// model is a partition with a succession of leaders, and a store that delays, fails and reorders their requests. Each
// record has one byte. A deposed leader keeps working with its last view of the log.
type model struct {
	rng     *rand.Rand
	flaw    flaw
	faults  bool
	evicts  bool
	log     facts             // the truth
	evicted kafkaproto.Offset // the highest local start of any replica
	cleaned [3]kafkaproto.Offset
	leaders []*leader // the last one is current
	term    uint64

	stored map[entry]*stored
	used   map[entry]bool
	lost   map[bucket.Name]bool
	// lostManifests are still cached.
	lostManifests map[bucket.Name]*bucket.Manifest
	late          []func()
	seen          map[step]int
	err           error

	// commits are the committed manifests, and usedAt is when each entry was last part of one.
	commits []commit
	usedAt  map[entry]time.Duration
}

type commit struct {
	manifest bucket.Name
	at       time.Duration
}

type stored struct {
	size     int64
	manifest *bucket.Manifest
	object   bucket.Object
	// cleaned is how far the source was compacted: tombstones below it are gone, with the records that they cover.
	cleaned kafkaproto.Offset
}

type leader struct {
	w       *model
	m       *machine
	replica int
	view    facts
	cleaned kafkaproto.Offset
	yield   func(struct{}) bool
	resume  func() (struct{}, bool)
	stop    func()
}

func newModel(seed uint64, f flaw) *model {
	w := &model{
		rng: rand.New(rand.NewPCG(seed, 7)), flaw: f, faults: true, evicts: seed%4 != 0,
		stored: map[entry]*stored{}, used: map[entry]bool{}, lost: map[bucket.Name]bool{}, seen: map[step]int{},
		lostManifests: map[bucket.Name]*bucket.Manifest{}, usedAt: map[entry]time.Duration{},
	}
	w.log = facts{
		settings: settings{
			enabled: true, compact: seed%3 == 2, objectBytes: 20, mergeSpan: time.Minute, interval: 3 * time.Second,
			deleteDelay: time.Second << (seed % 7),
		},
		owned: true, level: feature.Level7, epochAt: func(kafkaproto.Offset) kafkaproto.LeaderEpoch { return 1 },
	}
	w.elect()
	return w
}

func (w *model) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *model) chance(percent int) bool { return w.rng.IntN(100) < percent }
func (w *model) current() *leader        { return w.leaders[len(w.leaders)-1] }

func (w *model) between(from, to kafkaproto.Offset) kafkaproto.Offset {
	return from + kafkaproto.Offset(w.rng.Int64N(int64(max(to-from, 0))+1))
}

func (w *model) elect() {
	if len(w.leaders) > 0 {
		w.current().facts()
	}
	if len(w.leaders) == 4 {
		w.leaders[0].stop()
		w.leaders = w.leaders[1:]
	}
	w.term++
	l := &leader{w: w, replica: w.rng.IntN(len(w.cleaned))}
	w.leaders = append(w.leaders, l)
	f, _ := l.facts()
	l.m = newMachine(w.term, &f, w.rng.Float64())
	l.resume, l.stop = iter.Pull(l.work)
}

func (l *leader) work(yield func(struct{}) bool) {
	for l.yield = yield; yield(struct{}{}); {
		f, _ := l.facts()
		if l.w.flaw == noOwnTermRule && f.committed.Manifest.Term != l.m.term {
			l.m.inventory.scheduleSweep(l.m.head.Manifest, f.now-f.deleteDelay)
		}
		if l.w.flaw == noStaleRule && f.committed.State == bucket.Stale {
			f.committed.State = bucket.Backup
		}
		next := l.m.next(&f)
		if next == stepNone {
			continue
		}
		sweep := l.m.inventory.sweep
		if _, err := (job{l.m, l}).perform(context.Background(), next, &f, l.w.rng.Float64()); err == nil {
			l.w.seen[next]++
		}
		if next == stepSweep && l.w.flaw == noNameOrderRule {
			listing, _ := l.list(context.Background())
			if m, _, err := l.load(context.Background(), sweep); err == nil && sweep == l.m.head.Manifest {
				for _, e := range unreferenced(listing, m) {
					l.delete(context.Background(), e)
				}
			}
		}
	}
}

func (l *leader) facts() (facts, bool) {
	w := l.w
	if l == w.current() {
		l.view, l.cleaned = w.log, w.cleaned[l.replica]
		l.view.localStart = max(w.evicted, w.log.logStart)
		l.view.pendingBytes = max(int64(w.log.decided-max(w.log.committed.End, w.log.logStart)), 0)
		l.view.localBytes = int64(w.log.logEnd - max(l.view.localStart, l.cleaned/2))
	}
	l.view.now, l.view.nowMs = w.log.now, w.log.now.Milliseconds()
	for _, c := range slices.Backward(w.commits) {
		if c.at+w.log.deleteDelay <= w.log.now {
			l.view.aged.Manifest = c.manifest
			break
		}
	}
	return l.view, true
}

// request applies an effect after other events. A request that fails may take effect at any later time.
func (l *leader) request(effect func()) error {
	w := l.w
	if !l.yield(struct{}{}) || w.faults && w.chance(10) {
		if w.chance(70) {
			w.late = append(w.late, effect)
		}
		return errModel
	}
	effect()
	w.check()
	if !l.yield(struct{}{}) {
		return errModel
	}
	return nil
}

func (l *leader) refresh(context.Context) error { return l.request(func() {}) }

func (l *leader) commit(_ context.Context, p bucket.Pointer) error {
	w := l.w
	if !l.yield(struct{}{}) || l != w.current() {
		return errModel
	}
	if w.log.committed.State == bucket.Tiered && p.State != bucket.Tiered && w.log.enabled {
		return errRejected
	}
	w.noteCommit(p)
	if w.log.committed = p; p.State != bucket.Tiered {
		w.log.logStart = max(w.log.logStart, w.evicted)
	}
	w.check()
	if w.faults && w.chance(10) {
		return errModel
	}
	return nil
}

// noteCommit ends the use of the committed manifest.
func (w *model) noteCommit(next bucket.Pointer) {
	w.commits = append(w.commits, commit{manifest: next.Manifest, at: w.log.now})
	if s := w.stored[entry{name: w.log.committed.Manifest, manifest: true}]; s != nil {
		w.usedAt[entry{name: s.manifest.Name, manifest: true}] = w.log.now
		for _, o := range s.manifest.Objects {
			w.usedAt[entry{name: o.Name}] = w.log.now
		}
	}
}

func (l *leader) list(context.Context) (listing []entry, err error) {
	err = l.request(func() { listing = l.w.listing() })
	return listing, err
}

func (w *model) listing() []entry {
	all := slices.SortedFunc(maps.Keys(w.stored), func(a, b entry) int { return a.name.Compare(b.name) })
	for i, e := range all {
		all[i].size = w.stored[e].size
	}
	return all
}

func (l *leader) get(e entry) (s *stored, err error) {
	if err = l.request(func() { s = l.w.stored[e] }); err == nil && (s == nil || l.w.faults && l.w.chance(3)) {
		err = &badObject{e, errors.New("missing or corrupt")}
	}
	return s, err
}

func (l *leader) load(_ context.Context, name bucket.Name) (*bucket.Manifest, uint32, error) {
	s, err := l.get(entry{name: name, manifest: true})
	if err != nil {
		return nil, 0, err
	}
	return s.manifest, 1, nil
}

func (l *leader) store(e entry, s *stored) error {
	if l.w.used[entry{name: e.name}] {
		l.w.fail("B1: the name %s is reused", e.name)
	}
	l.w.used[entry{name: e.name}] = true
	return l.request(func() { l.w.stored[e] = s })
}

func (l *leader) put(_ context.Context, m *bucket.Manifest) (uint32, error) {
	prev := l.m.head.Manifest
	s := l.w.stored[entry{name: prev, manifest: true}]
	for i, o := range m.Objects {
		if o.Name.Compare(prev) <= 0 && s != nil && !slices.ContainsFunc(s.manifest.Objects, func(p bucket.Object) bool { return p.Name == o.Name }) {
			l.w.fail("B2: %s names %s, which is not in its predecessor %s", m.Name, o.Name, prev)
		}
		if i > 0 && m.Objects[i-1].Next != o.Base || i == len(m.Objects)-1 && o.Next != m.End {
			l.w.fail("B4: %s has a gap at %s", m.Name, o.Name)
		}
	}
	return 1, l.store(entry{name: m.Name, manifest: true}, &stored{manifest: m})
}

func (l *leader) delete(_ context.Context, e entry) error {
	e.size = 0
	if at, used := l.w.usedAt[e]; used && l.w.log.now < at+l.w.log.deleteDelay && l.w.flaw == noFlaw {
		l.w.fail("T15: %s is deleted %v after its last use", e.name, l.w.log.now-at)
	}
	return l.request(func() { delete(l.w.stored, e) })
}

func (l *leader) putObject(f *facts, name bucket.Name, base, next, cleaned kafkaproto.Offset) (bucket.Object, error) {
	size := int64(next - min(max(base, cleaned/2), next))
	o := bucket.Object{Name: name, Base: base, Next: next, Bytes: size, Size: size + 1, FirstWrittenMs: f.nowMs, WrittenMs: f.nowMs}
	return o, l.store(entry{name: name}, &stored{size: o.Size, object: o, cleaned: cleaned})
}

func (l *leader) copy(_ context.Context, f *facts, s span, name func() bucket.Name) (upload, error) {
	if s.to > l.w.log.decided {
		l.w.fail("B3: offset %d is not decided", s.to-1)
	}
	if s.from < f.localStart {
		l.w.fail("offset %d is not local", s.from)
	}
	u, cleaned := upload{end: s.from}, l.cleaned
	for u.end < s.to && (s.whole || len(u.objects) == 0) {
		o, err := l.putObject(f, name(), u.end, min(s.to, u.end+kafkaproto.Offset(f.objectBytes)), cleaned)
		if err != nil {
			return u, err
		}
		u.objects, u.end = append(u.objects, o), o.Next
	}
	return u, nil
}

func (l *leader) merge(_ context.Context, run []bucket.Object, name bucket.Name) (bucket.Object, error) {
	var cleaned []kafkaproto.Offset
	var bytes int64
	for _, o := range run {
		s, err := l.get(entry{name: o.Name})
		if err != nil {
			return o, err
		}
		cleaned, bytes = append(cleaned, s.cleaned), bytes+o.Bytes
	}
	o, err := l.putObject(&l.view, name, run[0].Base, run[len(run)-1].Next, cleaned[0])
	o.FirstWrittenMs, o.Bytes = run[0].FirstWrittenMs, bytes
	return o, err
}

func (l *leader) differs(context.Context, bucket.Object) (bool, error) {
	return false, l.request(func() {})
}

// check verifies the committed manifest and the newest one.
func (w *model) check() {
	p, newest := w.log.committed, bucket.Name{}
	for e := range w.stored {
		if e.manifest && e.name.Compare(newest) > 0 {
			newest = e.name
		}
	}
	for name := range w.lostManifests {
		if name.Compare(newest) > 0 {
			newest = name
		}
	}
	if w.evicted > w.log.logStart && (p.State != bucket.Tiered || p.Start > w.log.logStart || p.End < w.evicted) {
		w.fail("B4: offsets %d to %d are not local, and the pointer is %+v", w.log.logStart, w.evicted, p)
	}
	for _, name := range []bucket.Name{p.Manifest, newest} {
		s := w.stored[entry{name: name, manifest: true}]
		if s == nil {
			if name != (bucket.Name{}) && w.lostManifests[name] == nil {
				w.fail("B5: the manifest %s is gone", name)
			}
			continue
		}
		least := kafkaproto.Offset(1 << 62)
		for _, o := range s.manifest.Objects {
			data := w.stored[entry{name: o.Name}]
			if data == nil {
				if !w.lost[o.Name] && !o.IsGap() {
					w.fail("B5: %s of the manifest %s is gone", o.Name, name)
				}
				continue
			}
			if max(least, o.Base) < min(data.cleaned, o.Next) {
				w.fail("B8: %s of the manifest %s lacks tombstones for earlier objects", o.Name, name)
			}
			least = min(least, data.cleaned)
		}
	}
}

// event is something that befalls the log.
func (w *model) event() {
	log, p := &w.log, w.log.committed
	switch n := w.rng.IntN(1000); {
	case n < 100:
		log.logEnd += kafkaproto.Offset(1 + w.rng.IntN(5))
		log.highWatermark = log.logEnd
	case n < 200:
		log.decided = w.between(log.decided, log.logEnd)
	case n < 215:
		w.elect()
	case n < 220:
		log.logStart = w.between(log.logStart, (log.logStart+log.decided)/2)
	case n < 250 && w.evicts && p.State == bucket.Tiered && log.enabled:
		w.evicted = w.between(w.evicted, p.End)
	case n < 300 && log.compact:
		bound := log.decided
		if p.State == bucket.Backup {
			bound = p.End
		}
		i := w.rng.IntN(len(w.cleaned))
		w.cleaned[i] = max(w.cleaned[i], bound)
	case n >= 300 && n < 305:
		log.cleanerWaits = log.compact && !log.cleanerWaits
		log.now += staleAfter
	case n == 305:
		log.enabled, log.deleteOnDisable = false, true
	case n > 305 && n < 320:
		log.enabled, log.paused = true, n == 306
	case n >= 320 && n < 323:
		w.lose(n == 322)
	case n > 900 && len(w.late) > 0:
		i := w.rng.IntN(len(w.late))
		w.late[i]()
		w.late = slices.Delete(w.late, i, i+1)
	case n == 900:
		log.now += staleAfter
	}
	w.check()
}

func (w *model) run(steps int) error {
	defer func() {
		for _, l := range w.leaders {
			l.stop()
		}
	}()
	for i := 0; i < steps && w.err == nil; i++ {
		w.event()
		w.log.now += 100 * time.Millisecond
		if w.chance(70) {
			w.current().resume()
		}
		w.leaders[w.rng.IntN(len(w.leaders))].resume()
	}
	if w.err == nil && w.flaw == noFlaw {
		w.heal()
	}
	return w.err
}

// heal ends the faults. The idle leader must then upload everything, repair and leave no garbage.
func (w *model) heal() {
	if w.chance(50) {
		w.elect()
	}
	for _, l := range w.leaders[:len(w.leaders)-1] {
		l.stop()
	}
	w.faults, w.log.decided, w.log.paused, w.log.cleanerWaits = false, w.log.logEnd, false, false
	settle := func(step time.Duration) {
		for quiet := 0; quiet < 50 && w.err == nil; quiet++ {
			l, before := w.current(), len(w.used)+len(w.stored)<<20
			w.log.now += step
			w.supply()
			for range 10 {
				l.resume()
			}
			if len(w.used)+len(w.stored)<<20 != before {
				quiet = 0
			}
			if len(w.used) > 5000 {
				w.fail("an idle leader keeps writing")
			}
		}
	}
	settle(time.Minute)
	p := w.log.committed
	if w.log.enabled && max(p.End, w.log.logStart) < w.log.logEnd || p.State == bucket.Stale && w.log.enabled || !w.log.enabled && p.State != bucket.Off {
		w.fail("the log ends at %d, and the pointer is %+v; the machine is %+v", w.log.logEnd, p, w.current().m)
	}
	for _, effect := range w.late {
		effect()
		w.check()
	}
	w.log.now += surveyInterval
	settle(time.Minute)
	m := new(bucket.Manifest)
	if s := w.stored[entry{name: w.log.committed.Manifest, manifest: true}]; s != nil {
		m = s.manifest
	}
	if orphans := unreferenced(w.listing(), m); len(orphans) > 0 {
		w.fail("orphans remain: %v", orphans)
	}
	for _, o := range m.Objects {
		if w.lost[o.Name] || o.MarkedBad() || o.Next <= w.log.logStart {
			w.fail("%s is lost or expired, and still in the manifest", o.Name)
		}
	}
}

const modelSteps = 1500

// TestModel checks the invariants of package bucket that concern a leader, with deposed leaders and late requests.
func TestModel(t *testing.T) {
	run := tier.Of(t, 100, 0)
	seen := map[step]int{}
	for seed := range run.Seeds() {
		w := newModel(seed, noFlaw)
		if err := w.run(modelSteps); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for s, n := range w.seen {
			seen[s] += n
		}
	}
	for s := range stepNone {
		if seen[s] == 0 && run.Amount >= 100 {
			t.Errorf("no run has performed the step %q", s)
		}
	}
	run.Report(t, "%v", seen)
}

// TestModelNeedsEachRule shows that the model detects the lack of a rule.
func TestModelNeedsEachRule(t *testing.T) {
	for _, c := range []struct {
		name, invariant string
		flaw            flaw
	}{{"own term", "B5", noOwnTermRule}, {"name order", "B5", noNameOrderRule}, {"stale backup", "B8", noStaleRule}} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range uint64(300) {
				if err := newModel(seed, c.flaw).run(modelSteps); err != nil && err.Error()[:2] == c.invariant {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Errorf("no run broke %s", c.invariant)
		})
	}
}
