package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

// tieredSeeds is the first seed of the worlds whose topics use object storage.
const tieredSeeds = 5 * pairSeeds

func (w *World) hasBucket() bool { return w.seed/pairSeeds == 5 || w.hasFullDisks() && w.seed%2 == 1 }

var tieredSettings = sync.OnceValue(func() *config.Static { return newSettings(bucketSettings()) })

func bucketSettings() map[string]string {
	return map[string]string{
		balancerKey: "false", "sluice.remote.url": "file:///simulated", "sluice.remote.upload.interval.ms": "400",
		"sluice.remote.owner.interval.ms": "400", "sluice.remote.delete.delay.ms": "1300", "log.retention.check.interval.ms": "300",
	}
}

// addBucket gives the user topics their settings for object storage.
func (w *World) addBucket() {
	w.bucket = &objectStore{w: w, objects: map[string]storedObject{}, written: map[string]bool{}, committed: map[*Part]bucket.Pointer{}}
	w.bucket.discarded = map[*engine.Partition]bool{}
	for _, p := range w.userParts() {
		limit := meta.ConfigValue{Name: "local.retention.bytes", Value: new("1000")}
		if p.compacted {
			limit = meta.ConfigValue{Name: "max.compaction.lag.ms", Value: new("5000")}
		}
		p.settings = append(p.settings, limit, meta.ConfigValue{Name: config.RemoteEnableKey, Value: new("true")},
			meta.ConfigValue{Name: "remote.log.delete.on.disable", Value: new("true")})
	}
}

func (p *Part) prefix() bucket.Partition { return bucket.Partition{Topic: p.id.Topic} }

// step turns object storage off or on for a topic, or fetches from a random offset of a random replica.
func (s *objectStore) step() {
	w := s.w
	b, parts := w.brokers[w.rng.IntN(len(w.brokers))], w.userParts()
	i := w.rng.IntN(len(parts))
	p := parts[i]
	switch {
	case !b.serving():
	case i > 0 && w.chance(20): // the admins count the versions of the first topic
		value := fmt.Sprint(w.chance(850))
		res := meta.AlterResource{Type: meta.ResourceTopic, Name: p.tp.Topic, Ops: []meta.AlterOp{{Name: config.RemoteEnableKey, Value: &value}}}
		w.command(b, meta.AlterConfigs{Resources: []meta.AlterResource{res}}, fmt.Sprintf("set %s of %s to %s", config.RemoteEnableKey, p.tp, value))
	case w.chance(300):
		s.fetchAnywhere(b, p)
	}
}

// fetchAnywhere checks that a fault of the store never skips records or resets a consumer.
func (s *objectStore) fetchAnywhere(b *Broker, p *Part) {
	w, ep := s.w, b.engine.ByID(p.id)
	if ep == nil || ep.HighWatermark() <= ep.LogStart() {
		return
	}
	off := ep.LogStart() + kafkaproto.Offset(w.rng.Int64N(int64(ep.HighWatermark()-ep.LogStart())))
	o, cold := fetchOptions{offset: off, epoch: kafkaproto.NoEpoch, readCommitted: w.chance(500), wait: 500 * time.Millisecond}, off < ep.Log().LocalStart()
	b.fetch(p.tp.Topic, o, func(got *fetched, err error) {
		if errors.Is(err, kerr.OffsetOutOfRange) && b.engine.ByID(p.id) == ep && off >= ep.LogStart() {
			w.fail("consumed", "%s resets a consumer at offset %d of %s, which starts at %d", b, off, p.tp, ep.LogStart())
		}
		if err != nil {
			return
		}
		if _, err := (&reader{w: w, p: p}).verify(got, o); err != nil {
			w.fail("consumed", "%s, %s from offset %d: %v", b, p.tp, off, err)
		}
		if cold && len(got.RecordBatches) > 0 {
			w.Stats.ColdFetches++
		}
	})
}

// look checks the replicas' pointers against their local data and the bucket. It follows the checker's reads.
func (s *objectStore) look() {
	w := s.w
	for _, p := range w.userParts() {
		for _, b := range w.brokers {
			ep := b.holds[p.id]
			if !b.running(b.boot) || ep == nil || ep.Offline() != nil {
				continue
			}
			ptr, start, local := ep.Log().Remote(), ep.LogStart(), ep.Log().LocalStart()
			if local > start && (ptr.State != bucket.Tiered || ptr.Start > start || ptr.End < local) {
				w.fail("bucket", "%s on %d lacks offsets %d to %d, and its pointer is %+v", p.tp, b.node, start, local-1, ptr)
			}
			if ptr.State == bucket.Stale && s.committed[p].State != bucket.Stale && ptr.Manifest == s.committed[p].Manifest {
				s.committed[p] = ptr
				w.Stats.StaleBackups++
			}
			if ptr.Manifest.Compare(s.committed[p].Manifest) > 0 {
				s.committed[p] = ptr
				w.Stats.Manifests++
				w.note("%s has committed %+v", p.tp, ptr)
				s.checkRecords(p, s.manifest(p, ptr.Manifest))
			}
		}
		s.checkDiscards(p)
		if w.check.looks%4 == 0 {
			s.manifest(p, s.committed[p].Manifest)
			s.manifest(p, s.newest(p))
		}
	}
}

func (s *objectStore) newest(p *Part) (name bucket.Name) {
	prefix := p.prefix().Prefix()
	for key := range s.objects {
		n, ok := bucket.ParseName(strings.TrimSuffix(strings.TrimPrefix(key, prefix), bucket.ManifestSuffix))
		if ok && n.Compare(name) > 0 {
			name = n
		}
	}
	return name
}

// manifest fails unless a manifest and its objects exist.
func (s *objectStore) manifest(p *Part, name bucket.Name) *bucket.Manifest {
	if name == (bucket.Name{}) {
		return new(bucket.Manifest)
	}
	m, _, err := bucket.DecodeManifest(s.objects[p.prefix().ManifestKey(name)].data)
	if err != nil {
		s.w.fail("bucket", "the manifest %s of %s: %v", name, p.tp, err)
	}
	for _, o := range m.Objects {
		if size := len(s.objects[p.prefix().DataKey(o.Name)].data); int64(size) != o.Size {
			s.w.fail("bucket", "%s in the manifest %s of %s has %d bytes, and not %d", o.Name, name, p.tp, size, o.Size)
		}
	}
	return m
}

// checkRecords compares the objects of a manifest with the committed log.
func (s *objectStore) checkRecords(p *Part, m *bucket.Manifest) {
	c := &s.w.check
	var data []byte
	for _, o := range m.Objects {
		data = append(data, s.objects[p.prefix().DataKey(o.Name)].data[:o.Bytes]...)
	}
	if p.compacted {
		if err := c.compactedRange(p, data, m.LogStart, m.End); err != nil {
			s.w.fail("compacted", "the backup %s of %s: %v", m.Name, p.tp, err)
		}
		return
	}
	next := kafkaproto.Offset(-1)
	_, err := batch.Scan(data, func(_ int, b batch.Batch) (_ bool, err error) {
		next, err = c.holds(p, b, next)
		return true, err
	})
	if err != nil || len(m.Objects) > 0 && next != m.End {
		s.w.fail("bucket", "the objects of the manifest %s of %s end at %d, of %d: %v", m.Name, p.tp, next, m.End, err)
	}
}

// hang blocks all requests for longer than their deadlines. Writes must still be acknowledged.
func (s *objectStore) hang() {
	w := s.w
	w.note("the object store hangs")
	s.hung = true
	for i := range 450 {
		for _, p := range w.userParts() {
			if i%10 == 0 && i < 420 {
				p.client.more = 3
			}
			p.client.step()
		}
		w.disks()
		w.pass(100 * time.Millisecond)
	}
	if why := w.unwell(); strings.Contains(why, "without an answer") || strings.Contains(why, "not led") {
		w.fail("progress", "while the object store hangs, %s", why)
	}
	s.hung = false
	w.settle(10 * time.Millisecond)
}

// drain requires that idle partitions upload all records and leave no garbage and that a backup is written, and reads every replica from its start.
func (s *objectStore) drain() {
	w, why := s.w, ""
	if w.seed%4 == 0 {
		s.hang()
	}
	for s.late > 0 {
		w.disks()
		w.pass(100 * time.Millisecond)
	}
	for _, b := range w.brokers { // a new term lists the prefix, which otherwise happens daily
		b.crash(vfs.KillCrash)
	}
	w.restart()
	w.settle(10 * time.Millisecond)
	restarted := w.clock.Now()
	for range 1200 {
		if why = cmp.Or(s.unsettled(), s.lacksBackup(restarted)); why == "" {
			break
		}
		w.disks()
		w.pass(50 * time.Millisecond) // each delay of the store lasts a whole step, and longer ones outlast the owner's lease
	}
	if why != "" {
		w.fail("bucket", "%s", why)
	}
	for _, p := range w.userParts() {
		nodes, _ := w.on(p)
		for _, n := range nodes {
			b := w.broker(n)
			for off := b.holds[p.id].LogStart(); off < b.holds[p.id].HighWatermark(); {
				off = w.awaitCached(b, p, off)
				if off == b.holds[p.id].HighWatermark() {
					break
				}
				next := w.check.read(b, p, off)
				if next <= off {
					w.fail("consumed", "%s on %d cannot be read at offset %d", p.tp, n, off)
				}
				off = next
			}
		}
	}
}

func (s *objectStore) unsettled() string {
	for _, p := range s.w.userParts() {
		b := p.client.leader()
		if b == nil {
			return p.tp.String() + " is not led"
		}
		ep := b.engine.ByID(p.id)
		ptr, enabled := ep.Log().Remote(), ep.Log().Config().Tiering.Enabled
		status, _ := b.parts.Tiering().Status(p.id)
		if enabled && (max(ptr.End, ep.LogStart()) < ep.HighWatermark() || ptr.State == bucket.Stale) || !enabled && ptr.State != bucket.Off {
			return fmt.Sprintf("%s ends at %d, is tiered: %t, and has the status %+v", p.tp, ep.HighWatermark(), enabled, status)
		}
		want := []string{p.prefix().ManifestKey(ptr.Manifest)}
		for _, o := range s.manifest(p, ptr.Manifest).Objects {
			want = append(want, p.prefix().DataKey(o.Name))
		}
		if orphans := slices.DeleteFunc(s.keys(p.prefix().Prefix()), func(key string) bool { return slices.Contains(want, key) }); len(orphans) > 0 {
			return fmt.Sprintf("%s has the orphans %v, and the status %+v", p.tp, orphans, status)
		}
	}
	return ""
}

// lacksBackup returns "" if the metadata records a backup from after a time. That backup must exist.
func (s *objectStore) lacksBackup(since time.Time) string {
	for _, b := range s.w.brokers {
		if !b.serving() || !b.controller.Leadership().Ready {
			continue
		}
		last := b.controller.Image().LastBackup()
		if last.TimeMs < since.UnixMilli() {
			return fmt.Sprintf("the last backup is %+v: %+v", last, b.parts.Problems())
		}
		if key := fmt.Sprintf("%s%016d-%s", backupPrefix, last.Sequence, last.Series); len(s.objects[key].data) == 0 {
			s.w.fail("bucket", "the metadata records the backup %s, which the bucket lacks", key)
		}
		return ""
	}
	return "no controller is active"
}

// awaitCached waits until a replica can serve an offset that is only in the bucket. It returns that offset, or the log start
// if retention has passed it meanwhile.
func (w *World) awaitCached(b *Broker, p *Part, off kafkaproto.Offset) kafkaproto.Offset {
	ep := b.engine.ByID(p.id)
	var err error
	if off < ep.Log().LocalStart() && !w.await(func() bool {
		off = max(off, ep.LogStart())
		r, readErr := ep.Read(off, 1<<20, engine.ReadCommitted, true)
		if err = readErr; err == nil {
			_, err = bytesOf(r.Range)
		}
		return err == nil
	}) {
		w.fail("consumed", "%s on %d at offset %d: %v", p.tp, b.node, off, err)
	}
	return off
}
