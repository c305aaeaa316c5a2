//go:build synctests

package combination

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
)

const (
	// plannedMixtures is how many mixed copies a seed plans, and restoredCopies how many of each kind it also restores.
	plannedMixtures, restoredCopies = 200, 4
	backupsFolder                   = "backups"
)

var recordedSettings = []string{"sluice.remote.storage.enable.default=true", "log.local.retention.ms=5000"}

// TestRestores records every change of a bucket. Each prefix of that history must restore, and a copy that mixes two prefixes by
// folder, or lacks a folder, must satisfy the ledger or be refused.
func TestRestores(t *testing.T) {
	t.Parallel()
	eachSeed(t, 1, func(t *testing.T, seed uint64) {
		r := newRecording(t, seed)
		r.play()
		r.startPlanner()
		prefixes, mixtures := r.planPrefixes(), r.planMixtures()
		earlier := r.planEarlier(prefixes)
		r.planOmissions()
		r.planner.Brokers[0].Kill()
		for _, copies := range [][]bucketCopy{prefixes, mixtures, earlier[:min(len(earlier), restoredEarlier)]} {
			for _, c := range shuffled(r.rng, copies)[:min(len(copies), restoredCopies)] {
				r.restoreCopy(c)
			}
		}
	})
}

// recording is a tiered cell, with the history of its bucket.
type recording struct {
	*cell
	history     *bubble.StoreHistory
	changes     []bubble.Change
	checkpoints []checkpoint
	folders     map[string]folder

	planner *site.Site // an empty cluster, whose bucket is scratch
	scratch *copyDirectory
	places  map[string][]place // of each value, in any object of the history
}

// checkpoint is the end of one of the operator's steps.
type checkpoint struct {
	changes  int   // the length of the history
	backedUp int   // how many of the first jobs were uploaded before a backup
	ledgers  *cell // a fork
}

// folder is a partition, and its place in the bucket.
type folder struct {
	partition
	at bucket.Partition
}

// bucketCopy has each folder as it was after one of two prefixes of the history.
type bucketCopy struct {
	early, late int
	isLate      map[string]bool // by folder
	omitted     string          // a folder
	backup      string          // the sequence of an earlier backup to restore, or ""
}

func (c bucketCopy) prefixOf(folder string) int {
	if c.isLate[folder] {
		return c.late
	}
	return c.early
}

func newRecording(t *testing.T, seed uint64) *recording {
	r := &recording{history: bubble.RecordStores(), folders: map[string]folder{}, places: map[string][]place{}}
	r.cell = startCell(t, seed, inBucket, outage{name: "kill", only: []placement{inBucket}}, recordedSettings...)
	r.history.FailUnder(backupsFolder) // until finishBeforeBackup
	r.createSubjects()
	r.spare = &backup{}
	for _, reader := range r.readers { // Whichever users the seed has drawn, one listed group commits no leader epochs.
		if reader.topic == single {
			reader.epoch = func(int32, int32) int32 { return -1 }
		}
	}
	topics := r.layout(r.Site, r.names()...)
	topics.EachPartition(func(p kadm.PartitionDetail) {
		at := bucket.Partition{Topic: [16]byte(topics[p.Topic].ID), Index: p.Partition}
		r.folders[path.Clean(at.Prefix())] = folder{partition{p.Topic, p.Partition}, at}
	})
	return r
}

// play uses the cluster for a round with each fault. Finished jobs leave the bucket between its steps.
func (r *recording) play() {
	r.finishBeforeBackup()
	r.awaitBackup()
	for _, fault := range shuffled(r.rng, []func(){r.restartVictim, r.failStore}) {
		r.step(func() { r.writeAll(); r.trimBeforeUpload(); fault() })
		r.awaitBackup()
		r.step(func() { r.writeAll(); r.serve(everything); r.trimBeforeUpload(); time.Sleep(6 * time.Second) })
		r.step(func() {
			for _, q := range r.queues {
				r.redriveRest(q)
			}
			time.Sleep(6 * time.Second)
		})
	}
	r.awaitBackup()
	r.crash()
	r.history.Stop()
	r.changes = r.history.Changes()[:r.checkpoints[len(r.checkpoints)-1].changes]
}

// finishBeforeBackup turns uploaded jobs into dead letters that are not uploaded, before any backup has their queues.
func (r *recording) finishBeforeBackup() {
	r.writeAll()
	r.awaitRecords()
	r.history.FailUnder(backupsFolder, "topics")
	r.serve(everything)
	time.Sleep(time.Second) // for the retention check

	r.step(func() {
		before := len(r.history.Changes())
		r.history.FailUnder("topics")
		r.auditReplicas()
		time.Sleep(3 * time.Second)
		r.insist("the first backup of the queues", within(func() error { return r.hasBackupSince(before) }))
	})
	r.checkpoints[0].backedUp = len(r.jobs.jobs)
	r.history.FailUnder()
}

func (r *recording) hasBackupSince(change int) error {
	isBackup := func(c bubble.Change) bool { return path.Dir(c.Key) == backupsFolder && !c.Deleted }
	if !slices.ContainsFunc(r.history.Changes()[change:], isBackup) {
		return errors.New("the bucket has no new backup")
	}
	return nil
}

func (r *recording) step(work func()) {
	work()
	next := checkpoint{changes: len(r.history.Changes()), ledgers: r.fork()}
	if len(r.checkpoints) > 0 {
		next.backedUp = r.checkpoints[len(r.checkpoints)-1].backedUp
	}
	r.checkpoints = append(r.checkpoints, next)
}

func (r *recording) awaitBackup() {
	r.step(r.awaitCopy)
	r.checkpoints[len(r.checkpoints)-1].backedUp = len(r.jobs.jobs)
}

func (r *recording) restartVictim() {
	time.Sleep(time.Duration(r.rng.IntN(1500)) * time.Millisecond)
	r.victim.Kill()
	r.victim.Restart()
	r.Healthy()
}

func (r *recording) failStore() {
	r.store.Fail()
	time.Sleep(2 * time.Second)
	r.trimBeforeUpload()
	r.store.Heal()
}

// trimBeforeUpload deletes records soon after their write, as Kafka Streams does in its repartition topics.
func (r *recording) trimBeforeUpload() {
	plain := r.subjects[0]
	r.writeAll(r.names()[1:]...)
	p := partition{plain.name, 0}
	r.trimTo(p, r.ends(r.Site, (*kadm.Client).ListEndOffsets)[p]-1-r.rng.Int64N(3))
}

// fork returns a cell without a cluster that has a copy of the jobs and the readers.
func (c *cell) fork() *cell {
	f := *c
	f.lossWorld = &lossWorld{world: &world{rng: c.rng, log: c.log}, subjects: c.subjects, queues: c.queues, transactions: c.transactions}
	f.jobs.policies, f.readers, f.spare, f.advice = slices.Clone(c.jobs.policies), nil, nil, nil
	for _, j := range c.jobs.jobs {
		twin := *j
		twin.story = slices.Clip(j.story)
		f.jobs.add(&twin)
	}
	for _, r := range c.readers {
		twin := *r.consumer
		twin.commits, twin.finished = maps.Clone(r.commits), maps.Clone(r.finished)
		f.readers = append(f.readers, reader{&twin, r.subject, maps.Clone(r.has)})
	}
	return &f
}

// ledgersOf returns the first ledgers that know everything in a copy, and how many of their jobs precede its newest backup.
func (r *recording) ledgersOf(c bucketCopy) (ledgers *cell, backedUp int) {
	for _, at := range r.checkpoints {
		if at.changes <= c.prefixOf(backupsFolder) {
			backedUp = at.backedUp
		}
		if ledgers == nil && at.changes >= c.late {
			ledgers = at.ledgers
		}
	}
	return ledgers, backedUp
}

// copyDirectory is a bucket that the test fills from the history.
type copyDirectory struct {
	objectStorage
	has map[string]int // for each key, the change that wrote it
}

func (r *recording) newDirectory() *copyDirectory {
	return &copyDirectory{newObjectStorage(r.T, slices.Concat(pairSettings, recordedSettings)...), map[string]int{}}
}

// fill makes a directory equal to a copy.
func (r *recording) fill(d *copyDirectory, c bucketCopy) {
	want := map[string]int{}
	for n, change := range r.changes[:c.late] {
		if in := path.Dir(change.Key); in == c.omitted || (n >= c.early && !c.isLate[in]) {
			continue
		}
		if want[change.Key] = n; change.Deleted {
			delete(want, change.Key)
		}
	}
	for key := range d.has {
		if _, stays := want[key]; !stays {
			r.Must(os.Remove(d.store.Path(key)))
		}
	}
	for key, n := range want {
		if was, exists := d.has[key]; !exists || was != n {
			name, change := d.store.Path(key), r.changes[n]
			r.Must(errors.Join(os.MkdirAll(path.Dir(name), 0o750), os.WriteFile(name, change.Data, 0o600), os.Chtimes(name, change.Time, change.Time)))
		}
	}
	d.has = want
}

func (r *recording) startPlanner() {
	r.scratch = r.newDirectory()
	r.fill(r.scratch, bucketCopy{early: len(r.changes), late: len(r.changes)})
	r.planner = site.Start(r.T, 1, r.scratch.brokerSettings...)
}

// offsetRanges are the offsets of each partition that a restore brings back.
type offsetRanges map[partition]restore.Partition

func rangesOf(report restore.Report) offsetRanges {
	ranges := offsetRanges{}
	for _, p := range report.Partitions {
		ranges[partition{p.Topic, p.Partition}] = p
	}
	return ranges
}

func (o offsetRanges) contains(at place) bool {
	return o[at.partition].Start <= at.offset && at.marker < o[at.partition].End
}

// dryRun plans the restore of a copy. It returns the command's error if that refuses.
func (r *recording) dryRun(c bucketCopy) (offsetRanges, error) {
	r.fill(r.scratch, c)
	var report restore.Report
	result := r.planner.Try("cluster restore --dry-run -o json" + c.restoreFlags())
	if result.Status == 4 {
		return nil, result.Err()
	}
	r.Must(errors.Join(result.Err(), json.Unmarshal([]byte(result.Stdout), &report)))
	return rangesOf(report), nil
}

// locate adds the places of the values in a data object, which scratch must have.
func (r *recording) locate(change bubble.Change) {
	text, isData := strings.CutSuffix(path.Base(change.Key), bucket.DataSuffix)
	name, _ := bucket.ParseName(text)
	if !isData || change.Deleted {
		return
	}
	in := r.folders[path.Dir(change.Key)]
	r.Must(remote.ScanItem(r.T.Context(), bucket.Dir(r.scratch.store.Path("")), in.at, name, int64(len(change.Data)), func(b batch.Batch) error {
		_, err := b.WalkFor(r.T.Context(), batch.ReadLimit(), func(record *batch.Record) (bool, error) {
			offset := int64(record.Offset)
			r.places[string(record.Value)] = append(r.places[string(record.Value)], place{in.partition, offset, offset})
			return true, nil
		})
		return err
	}))
}

// lacking returns the unfinished jobs that a plan owes, and of which it has neither a copy nor a dead letter.
func (r *recording) lacking(c bucketCopy, plan offsetRanges, had map[string]bool) (found []violation) {
	ledgers, backedUp := r.ledgersOf(c)
	for n, j := range ledgers.jobs.jobs {
		switch {
		case slices.ContainsFunc(r.places[j.value], plan.contains):
			had[j.value] = true
		case j.open() && (n < backedUp || had[j.value]):
			found = append(found, violation{missing, fmt.Sprintf("in %s the plan lacks job %s, which was uploaded at %v: %s",
				j.partition, j.id, r.places[j.value], r.describe(c))})
		}
	}
	return found
}

func (r *recording) describe(c bucketCopy) string {
	var late []string
	for _, name := range slices.Sorted(maps.Keys(c.isLate)) {
		if in, isPartition := r.folders[name]; isPartition {
			name = in.String()
		}
		late = append(late, name)
	}
	if c.omitted != "" {
		return fmt.Sprintf("the bucket after change %d, without %s", c.late, r.folders[c.omitted])
	}
	if len(late) == 0 {
		return fmt.Sprintf("the bucket after change %d, of %s%s", c.late, r.changes[c.late-1].Key, c.restoreFlags())
	}
	return fmt.Sprintf("the bucket after change %d, with %v from after change %d", c.early, late, c.late)
}

// planPrefixes requires a plan for each prefix since the first backup of the subjects. It keeps every job that an earlier plan had.
func (r *recording) planPrefixes() (planned []bucketCopy) {
	var found []violation
	had := map[string]bool{}
	for n := 1; n < r.checkpoints[0].changes; n++ {
		if _, ofSubject := r.folders[path.Dir(r.changes[n-1].Key)]; ofSubject {
			r.fill(r.scratch, bucketCopy{early: n, late: n})
			r.locate(r.changes[n-1])
		}
	}
	for n := r.checkpoints[0].changes; n <= len(r.changes); n++ {
		c := bucketCopy{early: n, late: n}
		if path.Dir(r.changes[n-1].Key) == "." { // A plan does not read the owner.
			continue
		}
		plan, refusal := r.dryRun(c)
		if r.locate(r.changes[n-1]); refusal != nil {
			found = append(found, violation{stuck, fmt.Sprintf("an intact bucket is refused: %s: %v", r.describe(c), refusal)})
			continue
		}
		planned, found = append(planned, c), append(found, r.lacking(c, plan, had)...)
	}
	r.log("planned %d prefixes of %d changes", len(planned), len(r.changes))
	r.report(found...)
	return planned
}

// planMixtures returns the mixed copies that a restore accepts. In every other one, the backups are as old as the oldest folder,
// as in a copy that follows the order of the keys.
func (r *recording) planMixtures() (accepted []bucketCopy) {
	var found []violation
	first, folders := r.checkpoints[0].changes, slices.Sorted(maps.Keys(r.folders))
	for n := range plannedMixtures {
		c := bucketCopy{early: first + r.rng.IntN(len(r.changes)-first), isLate: map[string]bool{}}
		c.late = min(c.early+1+r.rng.IntN(len(r.changes)/pick(r.lossWorld, 3, 10)), len(r.changes))
		for _, name := range shuffled(r.rng, folders)[:1+r.rng.IntN(len(folders))] {
			c.isLate[name] = true
		}
		if n%2 == 1 {
			c.isLate[backupsFolder] = true
		}
		if plan, refusal := r.dryRun(c); refusal == nil {
			accepted, found = append(accepted, c), append(found, r.lacking(c, plan, map[string]bool{})...)
		}
	}
	if r.log("%d of %d mixed copies are accepted", len(accepted), plannedMixtures); len(accepted) == 0 || len(accepted) == plannedMixtures {
		r.T.Error("the mixed copies lack accepted or refused ones")
	}
	r.report(found...)
	return accepted
}

// planOmissions plans the bucket of each checkpoint without each partition's folder.
func (r *recording) planOmissions() {
	var found []violation
	for _, at := range r.checkpoints {
		for _, name := range slices.Sorted(maps.Keys(r.folders)) {
			c := bucketCopy{early: at.changes, late: at.changes, omitted: name}
			if plan, refusal := r.dryRun(c); refusal == nil {
				found = append(found, r.lacking(c, plan, map[string]bool{})...)
			}
		}
	}
	r.report(found...)
}

// restoreCopy restores a copy on one broker and audits it. Every user then continues, and workers finish the jobs.
func (r *recording) restoreCopy(from bucketCopy) {
	r.log("restoring %s", r.describe(from))
	ledgers, backedUp := r.ledgersOf(from)
	c, d := ledgers.fork(), r.newDirectory()
	r.fill(d, from)
	c.objectStorage, c.Site = d.objectStorage, site.Start(r.T, 1, d.brokerSettings...)
	defer c.crash()
	report := site.JSON[restore.Report](c.Site, "cluster restore --yes"+from.restoreFlags())
	c.lastID.Store(r.lastID.Load())
	c.ledger = r.ledger.below(restoredEnds(report))
	for _, writes := range c.ledger.writes {
		for _, w := range writes {
			w.removedBy = "" // A later compaction is no excuse.
		}
	}
	restored := rangesOf(report)
	for n, j := range c.jobs.jobs {
		isQueued := slices.ContainsFunc(c.queues, func(q *subject) bool { return q.name == j.partition.topic })
		if n >= backedUp && (isQueued || !restored.contains(j.latest)) {
			j.end(byRecovery)
		}
		j.letters, j.keptUntil, j.trimmedAt = nil, time.Time{}, time.Time{}
		j.note("restored")
	}
	clear(c.desk.latest)
	c.resetReaders()
	c.confirmSettings()
	c.endTransactions()
	c.auditReplicas()
	c.writeAll()
	c.serve(everything)
	c.finishJobs()
}
