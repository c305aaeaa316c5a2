//go:build synctests

package overload

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/overload"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

const (
	mib = 1 << 20
	// A point's loads fill its disks or links for loadTime, unless they would exceed maxLoadBytes.
	loadTime, maxLoadBytes = 25 * time.Second, 64 * mib
	historyBytes           = 4 * mib
)

// point is three equal brokers, their loads, and what happens to them.
type point struct {
	volume     bubble.Volume
	link       float64 // in bytes per second, from each broker to the others
	partitions int
	minISR     int
	loads      []overload.Load
	ordersAcks int // of the light writer to another topic
	replays    int
	// stopAfter is when a broker stops cleanly, or 0.
	stopAfter time.Duration
	victim    int
}

func drawPoint(seed uint64) point {
	random := rand.New(rand.NewPCG(seed, 0))
	oneOf := func(values ...int) int { return values[random.IntN(len(values))] }
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }

	p := point{
		volume: bubble.Volume{
			BytesPerSecond: between(1*mib, 500*mib), IOPS: float64(oneOf(300, 3000, 3000)), Latency: time.Millisecond,
			ColdTopic: "history", DelaysProbe: true,
		},
		link:       between(8e6, 10e9) / 8,
		partitions: oneOf(1, 6, 24),
		minISR:     oneOf(1, 2, 2, 3),
		ordersAcks: oneOf(1, -1),
		replays:    oneOf(0, 0, 0, 1, 4),
		victim:     oneOf(1, 2, 3),
	}

	bytes := min(p.capacity()*loadTime.Seconds(), maxLoadBytes)
	writers := oneOf(1, 1, 2, 3)
	for range writers {
		p.loads = append(p.loads, overload.Load{
			Clients: oneOf(1, 1, 4), Acks: oneOf(0, 0, 1, -1), BatchBytes: oneOf(16<<10, 100<<10, 1e6), RecordBytes: 15 << 10,
			Bytes: int64(bytes) / int64(writers),
		})
	}

	if stops := random.IntN(4) > 0; stops {
		p.stopAfter = time.Duration(between(0.05, 0.8) * bytes / p.capacity() * float64(time.Second))
	}
	return p
}

// capacity is in bytes per second. Each broker writes every record, and sends its share of them twice.
func (p point) capacity() float64 {
	return min(p.volume.BytesPerSecond, p.link/2*float64(min(p.partitions, 3)))
}

func (p point) String() string {
	text := fmt.Sprintf("%.1f MiB/s, %.0f IOPS, %.0f Mbit/s, %d partitions, min.insync.replicas=%d, %d replays, orders with acks=%d",
		p.volume.BytesPerSecond/mib, p.volume.IOPS, p.link*8/1e6, p.partitions, p.minISR, p.replays, p.ordersAcks)
	for _, l := range p.loads {
		text += fmt.Sprintf("; %d MiB with acks=%d from %d clients in batches of %d KiB", l.Bytes/mib, l.Acks, l.Clients, l.BatchBytes>>10)
	}
	if p.stopAfter > 0 {
		text += fmt.Sprintf("; broker %d stops after %v", p.victim, p.stopAfter.Round(time.Millisecond))
	}
	return text
}

func (p point) hasOneWayLoad() bool {
	for _, l := range p.loads {
		if l.Acks == 0 {
			return true
		}
	}
	return false
}

// TestFaultsUnderLoad lets a seed choose the volumes, the links, the loads and a clean stop. At every point:
//
//   - The loads alone shrink no ISR, move no leader and fail no send.
//   - The stop loses no acknowledged record, and fails no send to another topic.
func TestFaultsUnderLoad(t *testing.T) {
	run := tier.Of(t, 4, 0)
	for seed := range run.Seeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := drawPoint(seed)
				t.Log(p)
				startPoint(t, p).check()
			})
		})
	}
	run.Report(t, "%d points of volumes, links and loads", run.Amount)
}

// pointRig is a cluster at a point.
type pointRig struct {
	*rig
	point
}

func startPoint(t *testing.T, p point) pointRig {
	s := site.Start(t, 3, "sluice.balancer.enable=false")
	r := pointRig{rig: &rig{Site: s, admin: kadm.NewClient(s.Connect())}, point: p}

	ordersMinISR := p.minISR
	if p.stopAfter > 0 { // Two brokers cannot acknowledge more.
		ordersMinISR = min(ordersMinISR, 2)
	}
	s.Sluice(fmt.Sprintf("topic create bulk -p %d -r 3 -c min.insync.replicas=%d", p.partitions, p.minISR))
	s.Sluice(fmt.Sprintf("topic create orders -p 3 -r 3 -c min.insync.replicas=%d", ordersMinISR))
	s.Sluice("topic create history -p 1 -r 3")
	time.Sleep(2 * time.Second) // Every broker learns of the first elections.

	r.limit(p.volume, p.link)
	if p.replays > 0 {
		history := overload.Load{Clients: 1, Acks: -1, BatchBytes: 256 << 10, RecordBytes: 15 << 10, Bytes: historyBytes}
		s.Must(history.Run(t.Context(), s.Seeds(), "history"))
	}
	return r
}

func (r pointRig) limit(volume bubble.Volume, link float64) {
	bubble.SetLinks(link)
	for _, b := range r.Brokers {
		bubble.UseVolume(b, volume)
	}
}

func (r pointRig) check() {
	before := r.epochs()
	events := r.startLedger("bulk", 1)
	orders := r.startLedger("orders", r.ordersAcks)
	loaded, endLoads := r.startLoads()

	var stopAt <-chan time.Time
	if r.stopAfter > 0 {
		stopAt = time.After(r.stopAfter)
		loaded = nil
	}
	for watching := true; watching; {
		select {
		case <-time.After(time.Second):
			watching = r.isUndisturbed(before)
		case <-stopAt:
			watching = false
		case <-loaded:
			watching = false
		}
	}

	if r.stopAfter > 0 && r.isUndisturbed(before) {
		r.stop()
	}
	time.Sleep(3 * time.Second) // A flood's last records leave its sockets, or the clients find the new leaders.
	endLoads()
	events.end()
	orders.end()
	if r.stopAfter == 0 {
		r.isUndisturbed(before)
	}

	r.T.Logf("the longest send took %v, and %v to another topic", events.longest, orders.longest)
	if len(orders.failures) > 0 {
		r.T.Errorf("%d sends to another topic have failed, first with: %v", len(orders.failures), orders.failures[0])
	}

	r.limit(bubble.Volume{BytesPerSecond: 1e9, IOPS: 1e5}, 0)
	events.verify()
	orders.verify()
}

// startLoads also starts the replays. The channel is closed once the loads have sent everything.
func (r pointRig) startLoads() (loaded <-chan struct{}, end func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	var loads, all sync.WaitGroup
	for _, l := range r.loads {
		loads.Go(func() {
			if err := l.Run(ctx, r.Seeds(), "bulk"); err != nil && ctx.Err() == nil {
				r.T.Errorf("a load has failed: %v", err)
			}
		})
	}
	for range r.replays {
		all.Go(func() { r.replay(ctx) })
	}

	done := make(chan struct{})
	all.Go(func() {
		loads.Wait()
		close(done)
	})

	return done, func() {
		cancel()
		all.Wait()
	}
}

// replay reads the topic history again and again. On a fast volume it stops after as many bytes as the loads have.
func (r pointRig) replay(ctx context.Context) {
	client := r.Connect(kgo.ConsumeTopics("history"))
	defer client.Close()

	for left := maxLoadBytes / r.replays; left > 0 && ctx.Err() == nil; {
		for _, record := range client.PollFetches(ctx).Records() {
			left -= len(record.Value)
			if record.Offset == historyBytes/(15<<10)-1 {
				client.SetOffsets(map[string]map[int32]kgo.EpochOffset{"history": {0: {Epoch: -1}}})
			}
		}
	}
}

func (r pointRig) isUndisturbed(before overload.Epochs) bool {
	topics, err := r.admin.ListTopics(r.T.Context())
	r.Must(err)

	undisturbed := true
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if undisturbed && (len(p.ISR) < 3 || p.LeaderEpoch != before[fmt.Sprint(p.Topic, "-", p.Partition)]) {
			r.T.Errorf("the loads alone have changed the leader or the ISR of %+v", p)
			undisturbed = false
		}
	})
	return undisturbed
}

// stop may fail only for records with acks=0 that still wait in sockets.
func (r pointRig) stop() {
	victim := r.Brokers[r.victim-1]
	began := time.Now()
	err := victim.Stop()
	r.T.Logf("the stop took %v, with the error %v", time.Since(began), err)

	onlyUnread := r.hasOneWayLoad() && strings.Contains(victim.Output(), `"unreplicated_partitions":0`)
	if err != nil && !onlyUnread {
		r.T.Error("the stop has failed")
	}
}
