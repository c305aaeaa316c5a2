package combination

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// quickSettings make retention, compaction and rebalances happen within seconds.
var quickSettings = []string{
	"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "share.coordinator.state.topic.num.partitions=2",
	"log.retention.check.interval.ms=300", "log.cleaner.backoff.ms=300", "sluice.balancer.enable=false",
	"group.share.min.heartbeat.interval.ms=300", "group.share.min.session.timeout.ms=3000", "group.share.min.record.lock.duration.ms=1000",
}

// objectStorage is the store of a cluster, and the settings of the brokers that use it.
type objectStorage struct {
	store          *site.Store
	brokerSettings []string
}

func newObjectStorage(t testing.TB, extra ...string) objectStorage {
	store := site.NewStore(t)
	return objectStorage{store, slices.Concat(quickSettings, store.Settings(), extra)}
}

// world is one run: a cluster, its plan and its ledger. The test's goroutine is the operator.
type world struct {
	*site.Site // the standby, after a promotion
	plan
	objectStorage
	standby     *standby // nil unless a mirror runs
	rng         *rand.Rand
	clientSeeds *rand.Rand
	log         func(format string, args ...any)

	schemaID     int
	lastUploaded map[partition]int64 // before the latest recovery; -1 without an upload
	fromBucket   int                 // how many records the audits have read below the local start
	lastID       atomic.Int64
	killConsumer atomic.Bool

	mu     sync.Mutex
	ledger *ledger
	seen   map[string]*queueHistory // by group
}

func logTo(t testing.TB) func(format string, args ...any) {
	began := time.Now()
	return func(format string, args ...any) {
		t.Logf("%s %5.1fs %s", time.Now().UTC().Format("15:04:05.000"), time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// zonedSite returns brokers that have not started, each in the rack of its number.
func zonedSite(t testing.TB, brokers int, storage objectStorage) *site.Site {
	s := site.New(t, brokers, cluster.Options{Overrides: storage.brokerSettings, Registry: true})
	for i, b := range s.Brokers {
		b.Override(fmt.Sprint("broker.rack=zone-", i+1))
	}
	return s
}

// newWorld starts brokers and creates what the seed draws.
func newWorld(t *testing.T, seed uint64, p plan, brokers int) *world {
	log, storage := logTo(t), newObjectStorage(t, aclSettings(t)...)
	w := &world{
		Site: zonedSite(t, brokers, storage), plan: p, objectStorage: storage,
		rng: stream(seed, "actions"), clientSeeds: stream(seed, "clients"),
		ledger: newLedger(), seen: map[string]*queueHistory{}, log: log,
	}
	w.Timeout = site.Patience
	member := admitMember(w.Site)
	w.spread(seed, w.Brokers[stream(seed, "distance").IntN(brokers)])
	w.Start()
	w.Healthy()
	grantMember(w.Site, member)
	w.do(fmt.Sprintf("topic create %s -p 1 -r %d%s", letterTopic, min(3, brokers), w.letters.words("-c ")))
	for _, each := range w.topics {
		if validates(each.settings) {
			w.schemaID = w.registerSchema(each)
		}
	}
	for _, g := range w.groups {
		w.do("config set group " + g.name + g.settings.words(""))
		w.seen[g.name] = &queueHistory{}
	}
	for _, each := range w.topics {
		w.do(fmt.Sprintf("topic create %s -p %d -r %d%s", each.name, partitionCount, min(each.replicas, brokers), each.settings.words("-c ")))
		// The topic breaks its limit from the start, which may stop no record, repair or restore.
		w.do("limit set " + each.name + " min_replicas=4 max.message.bytes=..100")
		w.do("limit set " + each.name + ".saved min_replicas=1 max.message.bytes=any") // for writeBack
		if w.ledger.rules[each.name] = each.rules(); each.view != nil {
			line := "topic create " + each.viewName() + each.view.words("-c ")
			w.log("as a member: sluice %s", line)
			member.Sluice(line)
		}
		if each.transactional {
			w.log("%s is written in transactions", each.name)
		}
	}
	w.Healthy()
	return w
}

// spread puts the brokers into the nth layout. Its distances also apply to the brokers that start later, and to a standby.
func (w *world) spread(n uint64, far *cluster.Broker) {
	layout := bubble.LayoutOf(n)
	w.log("layout: %s; if one broker is distant, it is broker %d", layout.Name, slices.Index(w.Brokers, far)+1)
	layout.Apply(far)
}

// do logs and runs a command that must succeed.
func (w *world) do(line string) string {
	w.T.Helper()
	w.log("sluice %s", line)
	return w.Sluice(line)
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// awaitWrites waits until every topic has taken n more records, which also shows that its producer makes progress.
func (w *world) awaitWrites(n int) {
	w.T.Helper()
	count := func(t topic) (total int) {
		w.locked(func() {
			for p := range int32(partitionCount) {
				for _, each := range w.ledger.writes[partition{t.name, p}] {
					if each.outcome == acknowledged {
						total++
					}
				}
			}
		})
		return total
	}
	goals := make([]int, len(w.topics))
	for i, t := range w.topics {
		goals[i] = count(t) + n
	}
	for i, t := range w.topics {
		w.AwaitProgress(func() (int64, error) {
			if n := count(t); n < goals[i] {
				return int64(n), fmt.Errorf("%s has taken %d writes, want %d", t.name, n, goals[i])
			}
			return 0, nil
		})
	}
}

// underLoad runs a function while producers and consumers work. The consumers stop first, so the queues keep a backlog.
func (w *world) underLoad(f func()) {
	producers := w.startProducers()
	w.awaitWrites(1) // the first records wait for their group's first member
	consumers := w.startConsumers()
	f()
	consumers.stop()
	w.awaitWrites(1)
	w.finish(producers)
}

// finish waits for the last batch of each producer.
func (w *world) finish(producers *crew) {
	stopped := make(chan struct{})
	go func() { producers.stop(); close(stopped) }()
	select {
	case <-stopped:
	case <-time.After(site.Patience):
		w.T.Fatal("a producer cannot finish its last batch")
	}
}

// require fails the test on violations.
func (w *world) require(found []violation) {
	w.T.Helper()
	if len(found) > 0 {
		w.T.Fatal(summary(found))
	}
}

// summary lists the first few violations of each kind.
func summary(found []violation) string {
	var lines strings.Builder
	counts := map[string]int{}
	for _, v := range found {
		line := fmt.Sprintf("%s: %.700s", v.fault, v.detail)
		kind := strings.Join(strings.Fields(line)[:4], " ") // the fault and its partition, or the rule and its group
		if counts[kind]++; counts[kind] <= 4 {
			lines.WriteString("\n" + line)
		}
	}
	return fmt.Sprintf("%d violations:%s", len(found), &lines)
}
