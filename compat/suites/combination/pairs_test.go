//go:build synctests

package combination

import (
	"fmt"
	"iter"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// placement says where the subjects have a copy.
type placement string

const (
	alone    placement = "alone"
	mirrored placement = "mirrored"
	inBucket placement = "tiered"
)

var placements = []placement{alone, mirrored, inBucket}

// outage is a fault of the table. Its strike returns the function that ends it.
type outage struct {
	name   string
	only   []placement // nil means all
	strike func(*cell) (end func())
}

// outages gets new rows at its end, because the position of a row chooses the users of its cells.
var outages = []outage{
	{"kill", nil, func(c *cell) func() { c.requireCompressedWAL(); c.victim.Kill(); return c.victim.Restart }},
	{"pause", nil, func(c *cell) func() {
		c.victim.Signal(syscall.SIGSTOP)
		// Commands keep the victim's address. The test's own clients would wait 10 s for it again and again.
		c.ClientOpts = []kgo.Opt{kgo.SeedBrokers(slices.DeleteFunc(c.Seeds(), func(a string) bool { return a == c.victim.Address() })...)}
		return func() { c.victim.Signal(syscall.SIGCONT); c.ClientOpts = nil }
	}},
	{"cut", nil, func(c *cell) func() {
		heal := bubble.Cut(c.victim, c.Brokers...)
		return func() { c.leaveOnlyVictim(); heal() }
	}},
	{"byte", nil, (*cell).changeBytes},
	{"full", nil, func(c *cell) func() {
		bubble.SetDisk(c.victim, 1<<34, 1<<34-int64(c.turn("space", 0, 2))*(16<<20)) // Nothing is free, or a part of the reserve.
		return func() { bubble.SetDisk(c.victim, 1<<34, 0) }
	}},
	{"disks", nil, (*cell).strikeOneOfTwoDisks},
	{"lagging", []placement{mirrored, inBucket}, func(c *cell) func() { c.spare.stall(c, c.victim); return c.loseClusterLater }},
	{"stalled", []placement{mirrored, inBucket}, func(c *cell) func() { c.spare.stall(c, c.Brokers...); return c.loseClusterLater }},
	{"incomplete", []placement{inBucket}, (*cell).loseObjects},
	{"starts-ahead", []placement{alone}, wrongClock(month, month)},
	{"starts-behind", []placement{inBucket}, wrongClock(-month, -month)},
	{"jumps-ahead", []placement{mirrored}, wrongClock(0, month)},
	{"jumps-behind", []placement{alone}, wrongClock(0, -month)},
}

const (
	// horizon is the age at which a subject's first setting removes a record, if all brokers are near. A fault lasts longer.
	horizon = 12 * time.Second
	// localRetention is how long near brokers keep an uploaded record.
	localRetention = 5 * time.Second
	// backlogTrips is the number of round trips from the last plain write of the backlog to the fault. Most are transactions.
	backlogTrips = 60
	// keptFor is the delay of the queues that keep finished jobs.
	keptFor = 20 * time.Second
	// staleSettings is how long a broker that has lost the controller may apply the settings that it knows.
	staleSettings = 3 * time.Second
	// patience is how long a client or an operator waits for progress.
	patience = 40 * time.Second
)

// TestPairs runs every subject through every fault, in each placement. A cell is named as in seed=1/tiered/pause.
func TestPairs(t *testing.T) {
	t.Parallel()
	run := tier.Of(t, 1, 1)
	t.Cleanup(func() { run.Report(t, "seeds") })
	for seed := range run.Seeds() {
		for where, o := range cells() {
			t.Run(fmt.Sprintf("seed=%d/%s/%s", seed, where, o.name), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) { newCell(t, seed, where, o).play() })
			})
		}
	}
}

func cells() iter.Seq2[placement, outage] {
	return func(yield func(placement, outage) bool) {
		for _, where := range placements {
			for _, o := range outages {
				if (o.only == nil || slices.Contains(o.only, where)) && !yield(where, o) {
					return
				}
			}
		}
	}
}

// cell is one placement and one fault, with all subjects. The test's goroutine is the operator and every client.
type cell struct {
	*lossWorld
	seed   uint64
	where  placement
	outage outage
	victim *cluster.Broker // it has a replica of every topic
	spare  spare           // nil if the subjects are alone, and after the cluster is lost
	desk   *desk

	roundTrip time.Duration // the longest between two brokers

	readers         []reader // one for each subject
	advice          []advice
	delays          map[string]time.Duration // of acked retention, by queue
	leaders         map[string]int32         // of each topic, before the fault
	backlog         map[partition]int64      // the first offset of the last writes before the fault
	copied          map[partition]int64      // the ends that the copy is known to have reached
	padding         int                      // bytes that are added to each value outside the queues
	inFault         bool                     // the partitions that only the victim has may be offline
	acceptedLoss    bool                     // the operator has restored a bucket that lacks objects
	mayLackSettings bool                     // the copy has taken over, and the operator has not repeated the changes
	isDamaged       bool                     // the victim may have a changed byte that no broker has read
	isDegraded      bool                     // replicas were reported as stuck, so audits leave them out
}

var pairSettings = []string{
	"sluice.wal.compression=always", // Virtual time saturates no disk.
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"log.segment.delete.delay.ms=0", "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=1000",
	"group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false",
}

// startCell starts three brokers, and chooses the victim.
func startCell(t *testing.T, seed uint64, where placement, o outage, ofBucket ...string) *cell {
	w := &world{rng: stream(seed, string(where)+o.name), log: logTo(t), ledger: newLedger()}
	c := &cell{lossWorld: &lossWorld{world: w}, seed: seed, where: where, outage: o, desk: newDesk(t), leaders: map[string]int32{}, delays: map[string]time.Duration{}}
	if c.brokerSettings = slices.Concat(quickSettings, pairSettings); where == inBucket {
		c.objectStorage = newObjectStorage(t, slices.Concat(pairSettings, ofBucket)...)
	}
	c.Site = site.StartWithRegistry(t, 3, c.brokerSettings...)
	c.Healthy()
	c.victim = pick(c.lossWorld, c.Brokers...)

	far := c.victim
	if c.turn("distance", 0, 2) == 0 {
		far = c.Brokers[c.otherID(1)-1]
	}
	c.spread(layoutTurn(seed, where, o.name), far)
	c.roundTrip = roundTripOf(seed, where, o)
	return c
}

func roundTripOf(seed uint64, where placement, o outage) time.Duration {
	return bubble.LayoutOf(layoutTurn(seed, where, o.name)).Longest()
}

// pastBacklog extends a retention limit by the time that distance adds to writeBacklog. Otherwise the backlog would
// expire before the fault, which could then lose nothing.
func pastBacklog(limit, roundTrip time.Duration) time.Duration { return limit + backlogTrips*roundTrip }

// layoutTurn advances with the seed, the placement and the fault, so four seeds give each cell every layout.
func layoutTurn(seed uint64, where placement, fault string) uint64 {
	row := max(0, slices.IndexFunc(outages, func(o outage) bool { return o.name == fault })) // The oracle has no fault.
	return seed + uint64(row+slices.Index(placements, where))
}

// TestEachPlacementMeetsEachLayout checks the draw of single seeds.
func TestEachPlacementMeetsEachLayout(t *testing.T) {
	type pair struct {
		where  placement
		layout bubble.Layout
	}
	for seed := range uint64(len(bubble.Layouts)) {
		met := map[pair]bool{}
		for where, o := range cells() {
			met[pair{where, bubble.LayoutOf(layoutTurn(seed, where, o.name))}] = true
		}
		if len(met) != len(placements)*len(bubble.Layouts) {
			t.Errorf("seed %d has only %v", seed, met)
		}
	}
}

// newCell creates the subjects on three brokers, and starts a fourth to which the operator can move replicas.
func newCell(t *testing.T, seed uint64, where placement, o outage) *cell {
	local := pastBacklog(localRetention, roundTripOf(seed, where, o))
	c := startCell(t, seed, where, o, "sluice.remote.storage.enable.default=true", fmt.Sprint("log.local.retention.ms=", local.Milliseconds()))
	c.createSubjects()
	c.Brokers = append(c.Brokers, cluster.Start(t, cluster.Options{
		ReadyWithin: site.Patience, Registry: true, Args: []string{"--seeds", c.Brokers[0].Peer()},
		Overrides: append(slices.Clone(c.brokerSettings), "node.id=4", "sluice.peer.listener="+cluster.FreeAddress(t)),
	}))
	c.Healthy()
	switch where {
	case mirrored:
		c.spare = newMirror(c)
	case inBucket:
		c.spare = &backup{}
	}
	return c
}

// trips returns the time of n round trips between brokers. A copy that has taken over has only one broker.
func (c *cell) trips(n int) time.Duration {
	if len(c.Brokers) == 1 {
		return 0
	}
	return time.Duration(n) * c.roundTrip
}

func (c *cell) victimID() int32 { return int32(slices.Index(c.Brokers, c.victim) + 1) }

// otherID returns the first or second of the three brokers after the victim.
func (c *cell) otherID(n int32) int32 { return (c.victimID()+n-1)%3 + 1 }

func (c *cell) mayBeOffline(p kadm.PartitionDetail) bool {
	return c.inFault && slices.Equal(p.Replicas, []int32{c.victimID()})
}

// turn chooses one of n alternatives. For each fault, the choice advances with the placement and with the subject.
func (c *cell) turn(purpose string, subject, n int) int {
	return (stream(c.seed, c.outage.name+purpose).IntN(n) + slices.Index(placements, c.where) + subject) % n
}

func (c *cell) play() {
	c.writeAll()
	c.serve(everything)
	c.setAll(func(k keeper) settings { return k.less }) // No worker runs meanwhile, so no job may lose its letter.
	c.awaitCopy()
	expiry := c.writeBacklog().Add(pastBacklog(horizon, c.roundTrip))

	c.log("fault: %s, with broker %d as the victim", c.outage.name, c.victimID())
	end := c.outage.strike(c)
	c.inFault = true
	time.Sleep(time.Duration(c.rng.IntN(2000)) * time.Millisecond)
	c.keepMore()
	c.reshape()
	time.Sleep(time.Until(expiry.Add(3 * time.Second)))
	c.writeAll()
	c.serve(some)
	c.redriveBothWays()
	time.Sleep(time.Duration(2500+c.rng.IntN(2000)) * time.Millisecond)
	c.askHealth(false)
	c.log("the fault ends")
	c.inFault = false
	end()

	if c.resumeAndCheck(); c.spare != nil {
		c.awaitRecords()
		c.spare.awaitSettings(c)
		c.loseCluster()
		c.resumeAndCheck()
	}
	c.useQueues()
	c.finishJobs()
	c.requireHealth()
	c.log("%d jobs; their ends: %v; removed from the compacted topic: %v", len(c.jobs.jobs), c.jobs.ends(), c.ledger.removals())
}

// resumeAndCheck requires progress without an operator, then lets the operator follow the advice, and audits after each.
func (c *cell) resumeAndCheck() {
	c.writeAll()
	c.serve(everything)
	c.awaitReplicas()
	c.writeAll() // advice needs records that it can lose
	c.auditReplicas()
	c.askHealth(true)
	if c.followAdvice() {
		linger()
		c.auditReplicas()
	}
}

// within repeats a call until it succeeds, and returns its last error after patience.
func within(try func() error) error {
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		if err := try(); err == nil || time.Since(began) > patience {
			return err
		}
	}
}
