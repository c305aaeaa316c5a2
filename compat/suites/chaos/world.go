package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/history"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
)

// world is a cluster, the network between its brokers, and the clients.
type world struct {
	t       *testing.T
	rng     *rand.Rand
	net     network
	brokers []*cluster.Broker                // by their places in the network, and one place for a guest; there is no 0
	reached []atomic.Pointer[cluster.Broker] // the same, for the network's goroutines
	numbers []int32                          // node.id of each
	last    int32                            // the highest of them so far
	dirs    []string
	disks   bool     // each broker has a file system of its own
	seeds   []string // for clients
	peers   []string // the brokers that have founded the cluster
	secret  string   // the file that all brokers know
	load    *history.Load
	churn   *churn // nil: topics stay
	began   time.Time
	healed  time.Time // when the last fault was over
	watch   watch

	machines    map[int]*machine // by place; nil unless the layout asks for them
	wrongClocks []wrongClock

	controllers int        // how many of the first places have dedicated controllers
	store       *rig.Store // nil without object storage

	steady     int      // the place of a broker that is never restarted, or 0
	steadyHTTP string   // its HTTP listener
	spared     int      // a place that some does not choose for the present fault, or 0
	settings   []string // of all brokers, above the usual ones
}

const (
	diskSize   = 1024 // MiB of a broker's file system; only what is written takes room
	partitions = 6
	lasting    = "lasting" // the topic of the history
)

// newWorld founds a cluster of n brokers and starts clients, as many as load says.
func newWorld(t *testing.T, n int, seed uint64, load history.Options) *world {
	t.Helper()
	return newWorldWith(t, layout{brokers: n}, seed, load)
}

// layout is the shape of a cluster.
type layout struct {
	controllers, brokers int
	tiered               bool // all topics are in object storage
	machines             bool // each broker has a disk that can lose power, and a clock of its own

	steady     int // as in world
	steadyHTTP string
	settings   []string
}

// newWorldWith is newWorld for any layout.
func newWorldWith(t *testing.T, l layout, seed uint64, load history.Options) *world {
	t.Helper()
	n := l.controllers + l.brokers
	w := &world{controllers: l.controllers, t: t, rng: rand.New(rand.NewPCG(seed, uint64(n))), brokers: make([]*cluster.Broker, n+2),
		reached: make([]atomic.Pointer[cluster.Broker], n+2), numbers: make([]int32, n+2), dirs: make([]string, n+2),
		steady: l.steady, steadyHTTP: l.steadyHTTP, settings: l.settings,
		disks: true, secret: filepath.Join(t.TempDir(), "secret")}
	if l.machines {
		w.machines = map[int]*machine{}
	}
	if l.tiered {
		w.store = rig.NewStore(t)
	}
	w.net = newNetwork(t, n+1, func(i int) int {
		if b := w.reached[i].Load(); b != nil {
			return b.PID()
		}
		return 0
	})
	if err := os.WriteFile(w.secret, []byte("what all brokers of the test hold"), 0o600); err != nil {
		t.Fatal(err)
	}
	for i := 1; i <= n; i++ {
		w.peers = append(w.peers, w.net.site(i).toPeer)
		if !w.isController(i) {
			w.seeds = append(w.seeds, w.net.site(i).toClient)
		}
	}
	t.Cleanup(w.keepLogs)
	for _, i := range w.all() {
		w.last++
		w.numbers[i] = w.last
		w.put(i)
		if err := w.brokers[i].Launch(); err != nil {
			t.Fatal(err)
		}
	}
	w.awaitReady(w.all()...)
	w.began = time.Now()
	load.Seeds, load.Places, load.Seed = w.seeds, w.topics(), seed
	w.load = history.Start(load)
	done, ended := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() {
		close(done)
		<-ended
	})
	go func() {
		defer close(ended)
		w.watch.run(w.load, done, func(s silence) {
			w.say("so far %s", s)
			w.views(s.Place)
		})
	}()
	return w
}

// say logs with the time, by which the brokers' logs are found.
func (w *world) say(format string, args ...any) {
	w.t.Logf(time.Now().UTC().Format("15:04:05.000 ")+format, args...)
}

// put has a new broker at a place.
func (w *world) put(i int) {
	w.brokers[i] = w.newBroker(i)
	w.reached[i].Store(w.brokers[i])
}

// newBroker makes the broker of a place, with the number that it has now.
func (w *world) newBroker(i int) *cluster.Broker {
	if w.machines == nil && w.dirs[i] == "" {
		w.dirs[i] = w.t.TempDir()
		data := filepath.Join(w.dirs[i], "data")
		if err := os.Mkdir(data, 0o755); err != nil {
			w.t.Fatal(err)
		}
		if err := cluster.MountDisk(w.t, data, diskSize); err != nil {
			w.disks = false
			w.t.Logf("no disk will be full: %v", err)
		}
	}
	s := w.net.site(i)
	return cluster.New(w.t, w.withRole(i, w.onMachine(i, cluster.Options{Dir: w.dirs[i], Within: s.within, Address: s.client, Reach: s.toClient,
		Args: []string{"--verbose"}, Env: w.extraEnv(i), ReadyWithin: time.Minute, Overrides: append([]string{
			fmt.Sprint("node.id=", w.numbers[i]),
			"sluice.peer.secret.file=" + w.secret, "sluice.http.listeners=", "auto.create.topics.enable=false",
			"log.segment.bytes=1048576", "offsets.topic.segment.bytes=65536", "offsets.topic.num.partitions=4",
			"transaction.state.log.num.partitions=4", "group.initial.rebalance.delay.ms=0", "default.replication.factor=3", "min.insync.replicas=2",
			"log.segment.delete.delay.ms=1000", "log.retention.check.interval.ms=1000", "share.coordinator.state.topic.num.partitions=4",
			"share.coordinator.state.topic.segment.bytes=65536",
			"group.share.min.record.lock.duration.ms=3000", "group.share.record.lock.duration.ms=3000",
			"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500",
			"group.share.min.session.timeout.ms=3000", "group.share.session.timeout.ms=3000",
		}, slices.Concat(w.tieringSettings(), w.extraSettings(i))...)})))
}

// topics makes the topic that lives through the whole run.
func (w *world) topics() []history.Place {
	w.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.seeds...))
	if err != nil {
		w.t.Fatal(err)
	}
	defer cl.Close()
	weekly := map[string]*string{"segment.ms": new("604800000")} // whatever the brokers' default, since it keeps every segment
	if _, err := kadm.NewClient(cl).CreateTopic(w.t.Context(), partitions, 3, weekly, lasting); err != nil {
		w.t.Fatal(err)
	}
	var places []history.Place
	for p := range int32(partitions) {
		places = append(places, history.Place{Topic: lasting, Partition: p})
	}
	return places
}

// site runs commands against the cluster.
func (w *world) site() *rig.Site {
	return &rig.Site{T: w.t, Bootstrap: strings.Join(w.seeds, ",")}
}

// size is how many brokers there are.
func (w *world) size() int { return len(w.brokers) - 2 }

// spares tells whether every partition goes on without so many brokers. Each has three replicas, however many
// brokers there are: any two may be two of them.
func (w *world) spares(brokers int) bool { return brokers < 2 }

func (w *world) all() []int {
	var all []int
	for i := 1; i <= w.size(); i++ {
		all = append(all, i)
	}
	return all
}

// some are k brokers.
func (w *world) some(k int) []int {
	var some []int
	for _, i := range w.rng.Perm(w.size()) {
		if len(some) < k && i+1 != w.spared {
			some = append(some, i+1)
		}
	}
	return some
}

// each calls f for some brokers at once.
func each(brokers []int, f func(i int)) {
	var wg sync.WaitGroup
	for _, i := range brokers {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}

// start starts brokers that are down, all at once.
func (w *world) start(brokers ...int) {
	each(brokers, func(i int) {
		if err := w.brokers[i].Launch(); err != nil {
			w.t.Errorf("broker %d: %v", i, err)
		}
	})
	w.awaitReady(brokers...)
}

func (w *world) awaitReady(brokers ...int) {
	each(brokers, func(i int) {
		if err := w.brokers[i].AwaitReady(); err != nil {
			w.t.Errorf("broker %d: %v", i, err)
		}
	})
}

func (w *world) signal(s syscall.Signal, brokers ...int) {
	for _, i := range brokers {
		w.brokers[i].Signal(s)
	}
}

// keepLogs puts what the brokers said where go test -artifacts keeps it.
func (w *world) keepLogs() {
	if !w.t.Failed() && !*keep {
		return
	}
	for i, b := range w.brokers {
		if b != nil {
			_ = os.WriteFile(filepath.Join(w.t.ArtifactDir(), fmt.Sprintf("broker%d.log", i)), []byte(b.Output()), 0o644)
		}
	}
}

// explain says what each broker takes for true, and ends them all, with the stacks of their goroutines in
// their logs.
func (w *world) explain() {
	w.views()
	w.signal(syscall.SIGCONT, w.all()...)
	w.signal(syscall.SIGQUIT, w.all()...)
	each(w.all(), func(i int) { _ = w.brokers[i].Wait() })
}

// views logs what each broker tells its clients of some partitions, or of all.
func (w *world) views(of ...history.Place) {
	for _, i := range w.all()[w.controllers:] {
		w.say("broker %d: %s", i, leadersBy(w.brokers[i].Address(), of))
	}
}

// leadersBy asks one broker who leads which partition, in which epoch.
func leadersBy(address string, of []history.Place) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTimeout(time.Second))
	if err != nil {
		return err.Error()
	}
	defer cl.Close()
	r, err := cl.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return err.Error()
	}
	m := r.(*kmsg.MetadataResponse)
	says := fmt.Sprintf("controller %d, brokers", m.ControllerID)
	for _, b := range m.Brokers {
		says += fmt.Sprintf(" %d", b.NodeID)
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			at := history.Place{Topic: *t.Topic, Partition: p.Partition}
			if of == nil || slices.Contains(of, at) {
				says += fmt.Sprintf("; %s led by %d in %d, in sync %v", at, p.Leader, p.LeaderEpoch, p.ISR)
			}
		}
	}
	return says
}
