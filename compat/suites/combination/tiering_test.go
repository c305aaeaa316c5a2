package combination

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

var tiered = is(config.RemoteEnableKey, "true")

// evicts reports whether a topic's records leave the disks. Each such topic has a local.retention.ms of a few seconds at most.
func evicts(s settings) bool { return tiered(s) && !compacts(s) }

// withoutTiering returns the plan with all topics on local disks alone.
func (p plan) withoutTiering() plan {
	for _, t := range p.topics {
		maps.DeleteFunc(t.settings, func(name, _ string) bool { return config.IsTieringKey(name) })
	}
	return p
}

// storeOutage requires writes to continue while the store fails, also on a broker that starts meanwhile.
func (w *world) storeOutage() {
	w.store.Fail()
	w.awaitWrites(10)
	w.restart()
	w.awaitWrites(10)
	w.store.Heal()
}

// pauseUploads pauses and resumes each tiered topic. As in Kafka, a paused topic has no local retention of its own.
func (w *world) pauseUploads() {
	var resume []string
	for _, t := range w.topics {
		if !tiered(t.settings) {
			continue
		}
		paused, resumed := settings{"remote.log.copy.disable": "true"}, settings{"remote.log.copy.disable": "false"}
		for _, name := range []string{"local.retention.ms", "local.retention.bytes"} {
			if t.settings[name] != unset {
				paused[name], resumed[name] = "-2", t.settings[name]
			}
		}
		w.do("config set topic " + t.name + paused.words(""))
		resume = append(resume, "config set topic "+t.name+resumed.words(""))
	}
	w.awaitWrites(20)
	for _, line := range resume {
		w.do(line)
	}
}

// restoreCopies restores each tiered topic under another name while its clients work. A copy must have every record that the
// topic has kept at its offsets, unless the restore has listed a transaction as aborted. It must have no other record.
func (w *world) restoreCopies() {
	found := 0
	for _, t := range w.topics {
		if !tiered(t.settings) {
			continue
		}

		name := t.name + ".copy"
		line := fmt.Sprintf("topic restore %s --as %s --yes --backup %s", t.name, name, time.Now().UTC().Format(time.RFC3339Nano))
		w.log("sluice %s", line)
		report := site.JSON[restore.Report](w.Site, line)
		copied := w.parse(w.Try("consume -e -J --read-committed " + name))
		kept := w.parse(w.Try("consume -e -J --read-committed " + t.name))
		w.do("topic alter " + name + " -c " + config.ProtectionKey + "=false")
		w.deleteTopic(name)
		w.do("topic restore --cancel --yes")

		w.requireCopy(t, report, copied, kept)
		found += len(copied)
	}
	if found == 0 && slices.ContainsFunc(w.topics, func(t topic) bool { return tiered(t.settings) }) {
		w.T.Error("the copies have no record")
	}
}

func (w *world) requireCopy(t topic, report restore.Report, copied, kept []printed) {
	offsets := make(map[string]int64) // by id
	for _, r := range copied {
		id := r.headers()["id"]
		offsets[id] = r.Offset
		w.locked(func() {
			wrote := func(each *write) bool {
				return each.id == id && each.outcome != aborted && (each.offset == r.Offset || each.offset < 0)
			}
			if !slices.ContainsFunc(w.ledger.writes[partition{t.name, r.Partition}], wrote) {
				w.T.Errorf("the copy of %s has %+v, which no producer has committed there", t.name, r)
			}
		})
	}

	split := slices.ContainsFunc(report.Lost, func(line string) bool { return strings.Contains(line, "partly uploaded") })
	for _, r := range kept {
		at, has := offsets[r.headers()["id"]]
		if p := report.Partitions[r.Partition]; r.Offset < p.End && !split && (!has || at != r.Offset) {
			w.T.Errorf("the copy of %s ends at %d, and lacks %+v", t.name, p.End, r)
		}
	}
}

// auditBucket is an audit after every record of the evicting topics has left its leader's disk.
func (w *world) auditBucket() []violation {
	w.T.Helper()
	w.Eventually(func() error {
		local, ends := w.offsets(w.Site, (*kadm.Client).ListLocalLogStartOffsets), w.offsets(w.Site, (*kadm.Client).ListEndOffsets)
		for _, t := range w.topics {
			for n := range int32(partitionCount) {
				if p := (partition{t.name, n}); evicts(t.settings) && local[p] < ends[p] {
					return fmt.Errorf("%s still has offsets %d to %d on disk\n%s", p, local[p], ends[p], w.Try("remote status").Stdout)
				}
			}
		}
		return nil
	})
	before := w.fromBucket
	found := w.audit()
	if w.fromBucket == before && len(found) == 0 {
		w.T.Fatal("the audit has read no record from the bucket")
	}
	return found
}

// restore restores the bucket to a new cluster and kills the old one, which runs until then. Unless the old cluster is
// idle, its producers write throughout. The result is the audited world of the new cluster.
func (w *world) restore(brokers int, idle bool) *world {
	w.log("action: restore to %d brokers", brokers)
	r := &world{
		Site: zonedSite(w.T, brokers, w.objectStorage), plan: w.plan, objectStorage: w.objectStorage,
		rng: w.rng, clientSeeds: w.clientSeeds, log: w.log, schemaID: w.schemaID, seen: map[string]*queueHistory{},
	}
	r.Timeout = w.Timeout
	r.Start()
	r.Healthy()
	uploaded := w.awaitUploads(r.Site)
	var report restore.Report
	run := func() { report = site.JSON[restore.Report](r.Site, "cluster restore --yes") }
	if idle {
		run()
	} else {
		producers := w.startProducers()
		w.awaitWrites(20)
		run()
		w.finish(producers)
	}
	starts, exported := w.offsets(w.Site, (*kadm.Client).ListStartOffsets), w.Sluice("export")
	for _, b := range w.Brokers {
		b.Kill()
	}

	w.log("restored %+v", report.Partitions)
	ends := map[partition]int64{}
	for _, each := range report.Partitions {
		p := partition{each.Topic, each.Partition}
		if start, written := starts[p]; written && each.Start > start {
			w.T.Errorf("%s started at %d, and starts at %d after the restore", p, start, each.Start)
		}
		ends[p] = each.End
	}
	for p, end := range uploaded {
		if ends[p] < end {
			w.T.Errorf("%s was uploaded up to %d, and ends at %d after the restore", p, end, ends[p])
		}
	}
	r.ledger = w.ledger.below(ends)
	r.lastID.Store(w.lastID.Load())
	for name := range w.seen {
		r.seen[name] = &queueHistory{}
	}
	r.requireMembersViews()
	r.requireExport(exported)
	r.require(r.auditBucket())
	return r
}

// awaitUploads waits until a restore would have the current settings, trims and records. It returns the ends of the tiered
// partitions that have records.
func (w *world) awaitUploads(to *site.Site) map[partition]int64 {
	ends, starts := w.offsets(w.Site, (*kadm.Client).ListEndOffsets), w.offsets(w.Site, (*kadm.Client).ListStartOffsets)
	maps.DeleteFunc(ends, func(p partition, end int64) bool {
		return starts[p] == end || !tiered(w.settingsOf(p))
	})
	to.AwaitBackup(func(each restore.Partition) error {
		if p := (partition{each.Topic, each.Partition}); each.End < ends[p] || each.Start < min(starts[p], each.End) {
			return fmt.Errorf("%s has offsets %d to %d, and the bucket %d to %d", p, starts[p], ends[p], each.Start, each.End)
		}
		return nil
	})
	return ends
}

// requireExport requires the topics, views and queues of an export, before and after it is applied.
func (w *world) requireExport(want string) {
	file := filepath.Join(w.T.TempDir(), "cluster.yaml")
	w.Must(os.WriteFile(file, []byte(want), 0o600))
	same := func() error {
		if got := w.Sluice("export"); got != want {
			return fmt.Errorf("the export is\n%s\nwant\n%s", got, want)
		}
		return nil
	}
	w.Eventually(same)
	w.do("apply -f " + file)
	w.Must(same())
}
