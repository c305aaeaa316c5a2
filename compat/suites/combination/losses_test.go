//go:build synctests

package combination

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/config"
)

const (
	// shortRetention is also the brokers' default, so that a topic which loses its settings loses records.
	shortRetention = 1500 * time.Millisecond
	// stall is how long a client may make no progress.
	stall = site.Patience / 2
)

var lossSettings = []string{
	fmt.Sprint("log.retention.ms=", shortRetention.Milliseconds()), "log.segment.delete.delay.ms=0",
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"sluice.wal.max.bytes=1048576", fmt.Sprint("sluice.disk.reserve.bytes=", diskReserve), "auto.create.topics.enable=false",
}

// TestLosses makes a small cluster lose history in every way, and follows each job to its end.
func TestLosses(t *testing.T) {
	t.Parallel()
	eachSeed(t, 3, func(t *testing.T, seed uint64) {
		bubble.TrackWrites(seed)
		newLossWorld(t, seed).play()
	})
}

// subject is a queue or a plain topic, with the settings that the user wants it to have.
type subject struct {
	name          string
	queue         bool
	compacted     bool // it has no jobs, because a record replaces another
	config, group settings
}

func (s *subject) policy(confirmed bool, from time.Time) policy {
	p := policy{
		topic: s.name, retention: s.config.millis("retention.ms"), filtered: s.group["share.filter"] != unset,
		sparesDelayed: s.group["share.delay.header"] != unset, confirmed: confirmed, from: from,
	}
	if s.config["retention.ms"] == unset && !isQueue(s.config) {
		p.retention = shortRetention
	}
	return p
}

// lossWorld is one run of TestLosses. The test's goroutine is the operator and every client, one at a time.
type lossWorld struct {
	*world
	jobs     jobLedger
	subjects []*subject
	queues   []*subject
	settings []string // of the brokers, apart from those of object storage

	transactions int
	setUpEnd     int64           // of the metadata log, once it has all topics
	stalled      map[string]bool // the queues that were reported as stuck
	mayHang      bool            // a recovery may have left a hanging transaction
	diskSizes    map[*cluster.Broker]int64
	disksFull    bool
}

// newLossWorld starts three brokers for every third seed, and otherwise one.
func newLossWorld(t *testing.T, seed uint64) *lossWorld {
	w := &lossWorld{world: &world{rng: stream(seed, "losses"), log: logTo(t)}, stalled: map[string]bool{}, diskSizes: map[*cluster.Broker]int64{}}
	// With the longer interval, finished jobs are still in the log when it is damaged.
	w.settings = append(slices.Clone(lossSettings), "log.retention.check.interval.ms="+pick(w, "300", "4000"))
	w.objectStorage = newObjectStorage(t, w.settings...)
	w.log("the brokers have %v", w.settings)
	brokers := 1
	if seed%3 == 0 {
		brokers = 3
	}
	w.Site = w.newSite(t, brokers, w.objectStorage)
	w.spread(seed, w.Brokers[stream(seed, "distance").IntN(brokers)])
	w.Start()
	w.Healthy()
	delays := w.rng.IntN(2) == 0
	for i, isTiered := range shuffled(w.rng, []bool{true, false}) {
		w.create(&subject{name: fmt.Sprint("q", i), queue: true}, isTiered, delays)
		w.create(&subject{name: fmt.Sprint("p", i)}, isTiered, false)
	}
	w.endTransactions() // creates the last internal topic
	w.markSetUp()
	for _, s := range w.subjects {
		if !isQueue(s.config) {
			w.change(s, settings{"retention.ms": "-1"}, nil)
		}
	}
	return w
}

// newSite creates brokers, each with a small disk of another size.
func (w *lossWorld) newSite(t testing.TB, brokers int, storage objectStorage) *site.Site {
	s := site.New(t, brokers, cluster.Options{Overrides: storage.brokerSettings})
	sizes := shuffled(w.rng, []int64{64 << 20, 80 << 20, 112 << 20})
	for i, b := range s.Brokers {
		w.diskSizes[b] = sizes[i]
		bubble.SetDisk(b, sizes[i], 0)
	}
	return s
}

func (w *lossWorld) create(s *subject, isTiered, delays bool) {
	s.config, s.group = settings{}, settings{}
	replicas := pick(w, 1, len(w.Brokers), len(w.Brokers))
	if isTiered {
		s.config[config.RemoteEnableKey] = "true"
	} else {
		s.config["sluice.durability"] = "relaxed"
	}
	if s.queue {
		flags := pick(w, "", "", " --key-order")
		if delays {
			s.group["share.delay.header"] = queuecheck.DelayHeader
			flags += " --delay-header " + queuecheck.DelayHeader
		}
		if w.rng.IntN(4) == 0 {
			s.config["retention.ms"] = fmt.Sprint(shortRetention.Milliseconds())
		}
		w.do(fmt.Sprintf("queue create %s -p 1 -r %d --lock 3s --max-deliveries 10 --max-held 500 --keep-finished 0 --backoff 0%s%s",
			s.name, replicas, flags, s.config.words("-c ")))
		w.do("config set group " + s.name + " share.heartbeat.interval.ms=300 share.session.timeout.ms=3000 share.assignment.interval.ms=0")
		s.config["retention.policy"] = "acked"
		w.queues = append(w.queues, s)
	} else {
		if s.config["segment.ms"] = "1000"; w.rng.IntN(2) == 0 {
			s.config["retention.policy"], s.config["retention.acked.groups"] = "acked", "idle"
		}
		w.do(fmt.Sprintf("topic create %s -p 1 -r %d%s", s.name, replicas, s.config.words("-c ")))
	}
	w.subjects = append(w.subjects, s)
	w.jobs.adopt(s.policy(true, time.Now()), time.Now())
	if s.queue {
		w.work(s)
	}
}

func pick[T any](w *lossWorld, values ...T) T { return values[w.rng.IntN(len(values))] }

// play runs a round for each way of losing history. Nothing waits for health between a loss and the clients' next work.
func (w *lossWorld) play() {
	for _, loss := range shuffled(w.rng, losses) {
		if loss.applies != nil && !loss.applies(w) {
			continue
		}
		w.everyday(true)
		if len(w.Brokers) > 1 { // the replicas must be repaired before the next loss
			w.Healthy()
		}
		w.log("loss: %s", loss.name)
		loss.run(w)
	}
	w.drain()
	ends := w.jobs.ends()
	if w.log("%d jobs; their ends: %v", len(w.jobs.jobs), ends); ends[byWorker] == 0 || ends[byRecovery] == 0 {
		w.T.Errorf("the run lacks accepted or lost jobs: %v", ends)
	}
}

// everyday uses the cluster as its users do. With reconfigure it also changes settings.
func (w *lossWorld) everyday(reconfigure bool) {
	for _, s := range shuffled(w.rng, w.subjects) {
		steps := []func(*subject){w.write}
		if s.queue {
			steps = append(steps, pick(w, w.work, w.work, w.write), pick(w, w.redrive, w.redrive, w.write))
		} else {
			steps = append(steps, pick(w, w.trim, w.write, w.write))
		}
		if reconfigure && w.rng.IntN(3) == 0 {
			steps = slices.Insert(steps, 1, pick(w, w.reconfigure, w.reconfigure, w.reconfigure, w.addPartition))
		}
		for _, step := range steps {
			step(s)
		}
	}
}

// resume is what clients do as soon as the brokers accept connections after a loss.
func (w *lossWorld) resume() {
	if w.rng.IntN(4) > 0 {
		topics := w.layout(w.Site)
		for _, s := range w.subjects {
			count := pick(w, 3, 30)
			for n := range int32(len(topics[s.name].Partitions)) {
				w.insist("a write to "+s.name, w.writeJobs(s, partition{s.name, n}, count, false))
			}
		}
	}
	w.endTransactions()
	for _, q := range w.queues {
		w.work(q)
	}
}

// drain lifts the delays, and requires that workers receive every job that has not ended.
func (w *lossWorld) drain() {
	for _, q := range w.queues {
		w.do("config set group " + q.name + " --unset share.delay.header")
		delete(q.group, "share.delay.header")
		w.jobs.adopt(q.policy(true, time.Now()), time.Now())
		left, progress := w.jobs.unfinished(q.name, time.Now()), time.Now()
		for len(left) > 0 && time.Since(progress) < stall {
			w.redriveAll(q)
			w.consume(q, 0, len(w.jobs.jobs))
			w.audit()
			before := len(left)
			if left = w.jobs.unfinished(q.name, time.Now()); len(left) < before {
				progress = time.Now()
			}
		}
		var found []violation
		for _, j := range left {
			found = append(found, j.violates(stuck, "no worker receives it"))
		}
		w.report(found...)
	}
	w.audit()
}

// report fails the test on violations, and lets it continue.
func (w *lossWorld) report(found ...violation) {
	w.T.Helper()
	if len(found) > 0 {
		w.log("the audit fails")
		w.T.Error(summary(found))
	}
}

func (w *lossWorld) insist(what string, err error) {
	w.T.Helper()
	if err != nil {
		health := strings.Join(strings.Fields(w.Try("cluster health --timeout=10s").Stdout), " ")
		w.report(violation{stuck, fmt.Sprintf("%s fails: %v; health: %s", what, err, health)})
	}
}
