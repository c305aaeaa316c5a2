//go:build synctests

package zones

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/history"
)

// leaderChanges strike a broker, and return the function that ends the fault.
var leaderChanges = []func(c cloud, b *cluster.Broker) (end func()){
	func(_ cloud, b *cluster.Broker) func() { b.Kill(); return b.Restart },
	func(c cloud, b *cluster.Broker) func() { return bubble.Cut(b, c.Brokers...) },
	func(c cloud, b *cluster.Broker) func() { c.Must(b.Stop()); return b.Restart },
	func(_ cloud, b *cluster.Broker) func() {
		b.Signal(syscall.SIGSTOP)
		return func() { b.Signal(syscall.SIGCONT) }
	},
}

// TestHistoryThroughTheBucket changes leaders while appends are in the store, and half of the time while that fails.
func TestHistoryThroughTheBucket(t *testing.T) {
	t.Parallel()
	for seed := range len(storeFaults) / 2 {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inCloud(t, func(c cloud) { c.checkHistory(seed) })
		})
	}
}

func (c cloud) checkHistory(seed int) {
	c.Sluice("topic create t -p 3 -c " + throughBucket)
	c.Healthy()
	places := []history.Place{{Topic: "t"}, {Topic: "t", Partition: 1}, {Topic: "t", Partition: 2}}
	load := history.Start(history.Options{Seeds: c.Seeds(), Places: places, Seed: uint64(seed), Writers: 2, Rate: 20, Members: 2, Readers: 1})
	c.T.Cleanup(func() { load.Stop() })

	for step := range leaderChanges {
		c.Poll("records through the bucket", func() bool { return c.growth(viaBucket, time.Second) > 0 })
		if step%2 == 1 {
			c.setFault(storeFaults[2*seed+step/2].fault)
			time.Sleep(300 * time.Millisecond)
		}

		end := leaderChanges[(step+seed)%len(leaderChanges)](c, c.Leader("t"))
		since := load.Moment()
		c.Poll("writes during the fault", func() bool { return len(load.Silent(since)) == 0 })
		end()
		c.setFault(nil)
		c.Healthy()
	}

	load.StopWriters()
	c.Poll("the members' commits", func() bool { return len(load.Unread()) == 0 })
	c.Must(errors.Join(load.Stop()...))
	h, err := load.Finish()
	c.Must(err)
	for _, violation := range history.Check(h) {
		c.T.Error(violation)
	}
}
