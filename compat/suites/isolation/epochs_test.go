//go:build synctests

package isolation

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// sighting is a Metadata entry without an error.
type sighting struct {
	from                     int
	partition, leader, epoch int32
}

// sightings are what clients that start during a fault are told about topic t.
type sightings struct {
	mu  sync.Mutex
	all []sighting
}

// ask sends one request on a new connection. A broker that is down is no failure.
func (h *sightings) ask(s *site.Site, broker int, version int16) {
	conn, err := process.DialContext(s.T.Context(), "tcp", s.Brokers[broker-1].Address())
	if err != nil {
		return
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	resp, err := wire{conn}.request(metadata(version, "t"))
	if err != nil {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	for _, p := range resp.(*kmsg.MetadataResponse).Topics[0].Partitions {
		if p.ErrorCode == 0 && p.Leader >= 0 && p.LeaderEpoch >= 0 {
			h.all = append(h.all, sighting{from: broker, partition: p.Partition, leader: p.Leader, epoch: p.LeaderEpoch})
		}
	}
}

// checkNames starts clients at every broker while a fault runs. It requires one leader for each epoch, no epoch from before
// the last records, and that a producer which starts during the fault can write.
func checkNames(s *site.Site, partitions int32, fault func()) {
	producer(s).write(s, partitions, time.Duration(partitions)*200*time.Millisecond)
	var before, during sightings
	before.ask(s, 1, 12)
	if len(before.all) != int(partitions) {
		s.T.Fatalf("before the fault: %+v", before.all)
	}

	var clients sync.WaitGroup
	over := make(chan struct{})
	clients.Go(func() {
		for n := 0; ; n++ {
			clients.Go(func() { during.ask(s, 1+n%len(s.Brokers), []int16{8, 9, 12, 13}[n%4]) })
			select {
			case <-over:
				return
			case <-time.After(30 * time.Millisecond):
			}
		}
	})
	clients.Go(func() {
		time.Sleep(600 * time.Millisecond)
		producer(s).write(s, partitions, time.Second)
	})

	fault()
	time.Sleep(500 * time.Millisecond)
	s.Healthy()
	close(over)
	clients.Wait()

	leaders := map[[2]int32]int32{}
	for _, x := range append(before.all, during.all...) {
		key := [2]int32{x.partition, x.epoch}
		if other, named := leaders[key]; named && other != x.leader {
			s.T.Fatalf("%+v: broker %d was named for the same epoch", x, other)
		}
		if x.epoch < before.all[x.partition].epoch {
			s.T.Fatalf("%+v: records were committed in epoch %d", x, before.all[x.partition].epoch)
		}
		leaders[key] = x.leader
	}
}

func TestPausesGiveNoEpochASecondLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1}, []int32{3, 1, 2}, []int32{1, 2, 3})

		for _, ms := range []time.Duration{200, 600, 900, 1150, 3000} {
			t.Logf("a pause of %d ms", ms)
			checkNames(s, 3, func() {
				s.Brokers[2].Signal(syscall.SIGSTOP)
				time.Sleep(ms * time.Millisecond)
				s.Brokers[2].Signal(syscall.SIGCONT)
			})
		}
	})
}

func TestRestartOfAllBrokersNamesNoOldEpoch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{3, 2, 1}, []int32{2, 1, 3}, []int32{1, 2, 3})

		checkNames(s, 3, func() {
			for _, b := range s.Brokers {
				b.Kill()
			}
			time.Sleep(2 * time.Second)
			s.Start(1, 3)
			time.Sleep(3 * time.Second)
			s.Start(2)
		})
	})
}

// The brokers are apart, so that an election outlasts the way from the Metadata response to the first batch.
func TestWritesWithoutAcksReachANewTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const records = 24

		s := site.Start(t, 3, "default.replication.factor=3", "num.partitions=6")
		bubble.SetDistances(bubble.Distances{Brokers: 150 * time.Millisecond})
		time.Sleep(5 * time.Second) // until the round trips are measured

		script := connect(s, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite(), kgo.AllowAutoTopicCreation())
		for n := range records {
			script.Produce(t.Context(), &kgo.Record{Topic: "new", Key: fmt.Append(nil, n), Value: fmt.Append(nil, n)}, nil)
		}
		s.Must(script.Flush(t.Context()))
		script.Close()

		reader := consume(s, "new")
		s.Poll("the records", func() bool { return reader.received.Load() == records })
	})
}
