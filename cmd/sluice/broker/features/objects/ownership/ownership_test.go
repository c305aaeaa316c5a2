package ownership

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remotetest"
)

const interval = time.Minute

var settings = config.Remote{URL: "file:///bucket", OwnerInterval: interval, DeleteDelay: 15 * interval}

// bubbleClock counts monotonic time from the start of a synctest bubble.
type bubbleClock struct{ clock.Clock }

func (bubbleClock) Steady() time.Duration {
	return time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))
}

// cluster is real metadata and three nodes, of which one is the active controller.
type cluster struct {
	mounted  func() error
	t        *testing.T
	mu       sync.Mutex
	image    atomic.Pointer[meta.Image]
	active   atomic.Int32
	backedUp atomic.Int64
	agedAt   atomic.Pointer[time.Time]
	nodes    []*Service
	// intervals are the owner intervals of the nodes, if not the default.
	intervals []time.Duration
	// committed runs between a commit and its reply.
	committed atomic.Pointer[func()]
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t}
	c.image.Store(meta.Empty())
	c.must(meta.InitCluster{ClusterID: "4L6g3nShT-eMCtK--X86sw"})
	return c
}

func (c *cluster) do(cmd meta.Command) (meta.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	static, _, _ := config.NewStatic(config.Layer{Values: map[string]string{config.RemoteURLKey: settings.URL}})
	records, result, err := c.image.Load().Execute(cmd, meta.Env{Static: static, BootstrapLevel: feature.Level6})
	if err != nil {
		return nil, err
	}
	next, err := c.image.Load().Apply(records...)
	if err == nil {
		c.image.Store(next)
	}
	return result, err
}

func (c *cluster) must(cmd meta.Command) {
	if _, err := c.do(cmd); err != nil {
		c.t.Fatal(err)
	}
}

// start restarts all nodes on a store.
func (c *cluster) start(store bucket.Store) *cluster {
	c.stop()
	// A node that starts after a token is committed distrusts it, and waits for the next renewal.
	started := make(chan struct{})
	defer close(started)
	for i := range int32(3) {
		settings := settings
		if c.intervals != nil {
			settings.OwnerInterval = c.intervals[i]
		}
		c.nodes = append(c.nodes, Start(NewGuard(store, bubbleClock{clock.System}), Options{
			Settings: settings, Clock: bubbleClock{clock.System}, Logger: slog.New(slog.DiscardHandler), Image: c.image.Load,
			Submit: func(cmd meta.Command, reply func(meta.Result, error)) {
				<-started
				result, err := c.do(cmd)
				if hook := c.committed.Swap(nil); hook != nil {
					(*hook)()
				}
				reply(result, err)
			},
			Active:   func() bool { return c.active.Load() == i },
			Mounted:  c.mounted,
			BackedUp: func(version int64) bool { return c.backedUp.Load() > version },
			Aged: func(meta.Purge) (time.Time, bool) {
				if at := c.agedAt.Load(); at != nil {
					return *at, true
				}
				return time.Time{}, false
			},
		}))
	}
	c.t.Cleanup(c.stop)
	return c
}

func (c *cluster) stop() {
	for _, n := range c.nodes {
		n.Close()
	}
	c.nodes = nil
}

// copied returns a stopped cluster with a copy of the data directories.
func (c *cluster) copied() *cluster {
	twin := &cluster{t: c.t}
	twin.image.Store(c.image.Load())
	return twin
}

func (c *cluster) writes() bool {
	return slices.ContainsFunc(c.nodes, func(n *Service) bool { return n.guard.Owned() })
}

// after waits, and then wants every node in a state.
func (c *cluster) after(d time.Duration, want State) {
	c.t.Helper()
	synctest.Sleep(d)
	for i, n := range c.nodes {
		if got := n.Status(); got.State != want {
			c.t.Fatalf("node %d is %+v, want %s", i, got, want)
		}
	}
}

func (c *cluster) claim() (active bool) {
	c.t.Helper()
	active, err := c.nodes[2].Claim(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return active
}

func failing(ops ...remotetest.Op) func(remotetest.Op, string) (f remotetest.Fault) {
	return func(op remotetest.Op, _ string) (f remotetest.Fault) {
		f.Hang = slices.Contains(ops, op)
		return f
	}
}

func TestOnlyANewEmptyPrefixIsClaimedAutomatically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, other := new(remotetest.Bucket), new(remotetest.Bucket)
		store.SetObject(bucket.CheckPrefix+"interrupted/empty", nil)
		other.SetObject(bucket.CheckPrefix+"interrupted/empty", nil)
		c := newCluster(t).start(store)
		c.after(5*time.Second, Owned)
		c.start(other).after(time.Hour, Missing)
		guard := c.nodes[0].guard
		for _, err := range []error{guard.Put(t.Context(), "k", bucket.BodyOf(nil)), guard.Delete(t.Context(), "k")} {
			if !errors.Is(err, bucket.ErrNotOwner) || other.Count(remotetest.Put)+other.Count(remotetest.Delete) > 0 {
				t.Errorf("in the wrong bucket: %v", err)
			}
		}
		c.start(store).after(5*time.Second, Owned)

		other.SetObject("photo.jpg", []byte("x"))
		fresh := newCluster(t).start(other)
		fresh.after(time.Hour, Missing)
		other.SetObject(ownerKey, []byte("not JSON"))
		fresh.after(interval, Foreign)
	})
}

func TestCopyOfARunningClusterNeverWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		original := newCluster(t).start(store)
		original.after(10*interval+10*time.Second, Owned)
		twin := original.copied().start(store)
		for range 600 {
			if original.after(time.Second, Owned); twin.writes() {
				t.Fatal("the copy may write")
			}
		}
		twin.after(0, Foreign)

		// A copy of a stopped cluster takes its place.
		original.stop()
		original.copied().start(store).after(2*interval+5*time.Second, Owned)
		original.start(store).after(time.Second, Foreign)
	})
}

func TestOutagesDoNotLoseTheOwnership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		c := newCluster(t).start(store)
		c.after(5*time.Second, Owned)
		store.SetFaults(failing(remotetest.Get))
		if c.after(settings.Lease(), Unreachable); c.writes() {
			t.Error("a lease outlasts its reading")
		}
		if got := c.nodes[0].Status(); !strings.HasSuffix(got.Problem, "timed out after 20s") {
			t.Errorf("while reads hang: %+v", got)
		}
		store.SetFaults(failing(remotetest.Put))
		time.Sleep(100 * interval) // more renewals fail than the metadata keeps tokens
		if got := c.nodes[0].Status(); !strings.Contains(got.Problem, "failed to renew") {
			t.Errorf("while writes fail: %+v", got)
		}
		store.SetFaults(nil)
		c.active.Store(1)
		c.after(2*interval, Owned)

		c.active.Store(-1)
		c.start(store).after(3*settings.Lease(), Confirming)
		if got := c.nodes[0].Status(); !strings.Contains(got.Problem, "no controller renews") {
			t.Errorf("without a controller: %+v", got)
		}
	})
}

func TestFormerControllerWritesNoDisplacedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.intervals = slices.Repeat([]time.Duration{500 * time.Millisecond}, 3)
		c.start(new(remotetest.Bucket)).after(5*time.Second, Owned)

		c.committed.Store(new(func() { // as when its disk is full
			c.active.Store(1)
			time.Sleep(15 * time.Second)
		}))
		c.after(time.Minute, Owned)
	})
}

func TestClaimOfAnErasedPrefixEndsEveryTenure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		c := newCluster(t).start(store)
		c.after(5*time.Second, Owned)
		tenures := func() (all []uint64) {
			for _, n := range c.nodes {
				all = append(all, n.guard.Tenure())
			}
			return all
		}
		before := tenures()
		if c.after(10*interval, Owned); !slices.Equal(tenures(), before) {
			t.Errorf("renewals change the tenures from %v to %v", before, tenures())
		}
		store.SetObject(ownerKey, nil)
		c.claim() // before any node has read the empty prefix
		c.after(2*settings.Lease(), Owned)
		for i, tenure := range tenures() {
			if tenure <= before[i] {
				t.Errorf("node %d is in tenure %d, and was in %d", i, tenure, before[i])
			}
		}
	})
}

// TestClaimsNeverOverlap: two clusters take the prefix from each other, with slow and failing requests and failovers.
func TestClaimsNeverOverlap(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			store, random, faults := new(remotetest.Bucket), rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
			owner := newCluster(t).start(store)
			owner.after(5*time.Second, Owned)
			claimant := newCluster(t).start(store)
			for range 3 {
				store.SetFaults(nil)
				claimant.after(time.Duration(2+random.IntN(90))*time.Second, Foreign)
				if time.Sleep(time.Millisecond); !claimant.claim() {
					t.Error("the owner is not reported as active")
				}
				store.SetFaults(func(remotetest.Op, string) remotetest.Fault {
					return remotetest.Fault{Delay: time.Duration(faults.IntN(5000)) * time.Millisecond, Hang: faults.IntN(3) > 0}
				})
				claimantWrote := false
				for range 600 {
					time.Sleep(time.Second)
					if claimantWrote = claimantWrote || claimant.writes(); claimantWrote && owner.writes() {
						t.Fatalf("seed %d: the old owner may write after the new one", seed)
					}
					if random.IntN(200) == 0 {
						claimant.active.Store(random.Int32N(3))
					}
				}
				store.SetFaults(nil)
				claimant.after(2*settings.Lease(), Owned)
				owner, claimant = claimant, owner
			}
		})
	}
}

func TestClaimWaitsForAnOwnerThatCannotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, cutOff := new(remotetest.Bucket), new(remotetest.Bucket)
		old := newCluster(t).start(store)
		old.after(5*time.Second, Owned)
		// The old owner's brokers keep the leases that they have.
		var leases []*Guard
		for _, n := range old.nodes {
			g := NewGuard(cutOff, n.guard.clock)
			g.lease.Store(n.guard.lease.Load())
			leases = append(leases, g)
		}
		old.stop()
		c := newCluster(t).start(store)
		c.claim()
		for c.after(5*time.Second, Fencing); !c.writes(); {
			time.Sleep(time.Second)
		}
		if slices.ContainsFunc(leases, (*Guard).Owned) {
			t.Error("the claim ended before the old leases")
		}
	})
}

func TestPurge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(remotetest.Bucket)
		c := newCluster(t).start(store)
		c.must(meta.RegisterBroker{ID: 1, Directory: "d", Features: []meta.FeatureRange{
			{Name: feature.Name, Min: 1, Max: 6}, {Name: "metadata.version", Min: 1, Max: 99}, {Name: "transaction.version", Max: 9},
		}})
		c.after(5*time.Second, Owned)
		prefix := map[string]string{}
		for _, name := range []string{"kept", "deleted", "empty"} {
			c.must(meta.CreateTopics{Topics: []meta.NewTopic{{Name: name, Partitions: 1, Replication: 1}}})
			prefix[name] = bucket.Partition{Topic: c.image.Load().Topic(name).ID}.Prefix()
		}
		store.SetObject(prefix["kept"]+"a", []byte("x"))
		store.SetObject("topics/unknown/0/a", []byte("x"))
		for i := range purgeBatch + 1 {
			store.SetObject(fmt.Sprint(prefix["deleted"], i), []byte("x"))
		}
		want := func(wait time.Duration, when string, objects, purges int) {
			t.Helper()
			synctest.Sleep(wait)
			if got, pending := len(store.Keys("topics/")), len(slices.Collect(c.image.Load().Purges())); got != objects+2 || pending != purges {
				t.Fatalf("%s: %d objects and %d purges, want %d and %d", when, got, pending, objects+2, purges)
			}
		}
		c.backedUp.Store(c.image.Load().Version())
		c.must(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "deleted"}, {Name: "empty"}}})
		want(time.Hour, "before the next backup", purgeBatch+1, 2)
		c.backedUp.Store(c.image.Load().Version())
		want(settings.DeleteDelay-time.Second, "within the delay", purgeBatch+1, 2)
		c.start(new(remotetest.Bucket))
		want(time.Hour, "in the wrong bucket", purgeBatch+1, 2)
		c.start(store)
		store.SetFaults(func(op remotetest.Op, key string) (f remotetest.Fault) {
			if op == remotetest.Delete && key == prefix["deleted"]+"0" {
				f.Err = errors.New("held")
			}
			return f
		})
		want(settings.DeleteDelay+2*interval, "with an object under a hold", 1, 1)
		if failure := c.nodes[0].PurgeFailure(); !strings.Contains(failure, "held") {
			t.Errorf("the failure is %q", failure)
		}
		store.SetFaults(nil)
		want(2*interval, "after the hold", 0, 1)
		if failure := c.nodes[0].PurgeFailure(); failure != "" {
			t.Errorf("the failure is still %q", failure)
		}
		store.SetObject(prefix["deleted"]+"late", []byte("x"))
		want(secondPassAfter+2*interval, "a day later", 0, 0)
	})
}

// After a recovery of the metadata, a backup from before the topic's creation can have a later version.
func TestPurgeByAgedBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &remotetest.Bucket{}
		c := newCluster(t).start(store)
		c.must(meta.RegisterBroker{ID: 1, Directory: "d", Features: []meta.FeatureRange{
			{Name: feature.Name, Min: 1, Max: 6}, {Name: "metadata.version", Min: 1, Max: 99}, {Name: "transaction.version", Max: 9},
		}})
		beforeCreation := time.Now()
		c.after(5*time.Second, Owned)
		c.must(meta.CreateTopics{Topics: []meta.NewTopic{{Name: "t", Partitions: 1, Replication: 1}}})
		store.SetObject(bucket.Partition{Topic: c.image.Load().Topic("t").ID}.Prefix()+"a", []byte("x"))
		c.must(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "t"}}})
		c.backedUp.Store(c.image.Load().Version())

		for wantObjects, agedAt := range slices.Backward([]time.Time{time.Now().Add(time.Second), beforeCreation}) {
			c.agedAt.Store(&agedAt)
			c.after(2*interval, Owned)
			if got := store.Keys("topics/"); len(got) != wantObjects {
				t.Fatalf("with a backup of %v, the bucket has %v", agedAt, got)
			}
		}
	})
}
