package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// stormCase kills a broker while many clients ask the others for all metadata, and again without those clients.
// It measures Sluice alone, because views supply most of the listed partitions: 30,000 replicas on each broker would need
// more file descriptors than many machines allow.
type stormCase struct {
	partitions int // that store records
	views      int // of each partition
	clients    int
}

// stormResult has times in milliseconds.
type stormResult struct {
	writeP99    float64 // the wait for the next acknowledgement of a partition whose leader survives
	metadataP99 float64 // the same for a small Metadata request on a new connection
	failover    float64
	lastClient  float64
	elections   float64 // of partitions whose leader survives
	peakMB      float64
}

const (
	stormTopicSize = 100
	stormTimeout   = 30 * time.Second // the default request timeout of Kafka's clients
)

func (c stormCase) key() string {
	return fmt.Sprintf("metadata storm, %d partitions listed and %d stored", c.partitions*(1+c.views), c.partitions)
}

func (c stormCase) size() int { return 3 }

func (c stormCase) run(t *table, systems []*system, s settings) (err error) {
	ours := systems[0]
	topics, err := c.createTopics(ours)
	defer func() {
		for _, topic := range slices.Backward(topics) {
			err = errors.Join(err, ours.deleteTopic(topic))
		}
	}()
	if err != nil {
		return err
	}

	for _, clients := range []int{0, c.clients} {
		results := make([]stormResult, s.pairs)
		for i := range results {
			if results[i], err = sampleStorm(ours, topics[0], clients); err != nil {
				return fmt.Errorf("%s: %w", c.key(), err)
			}
			progress("%s, %d clients: %+v", c.key(), clients, results[i])
		}

		add := func(what string, of func(stormResult) float64) {
			var figures []float64
			for _, r := range results {
				figures = append(figures, of(r))
			}
			t.add(fmt.Sprintf("%s, %d clients", c.key(), clients), strict.name, "", line{what: what, format: "%.0f"}, [][]float64{figures})
		}
		add("write p99 ms", func(r stormResult) float64 { return r.writeP99 })
		add("small Metadata p99 ms", func(r stormResult) float64 { return r.metadataP99 })
		add("failover ms", func(r stormResult) float64 { return r.failover })
		add("last response ms", func(r stormResult) float64 { return r.lastClient })
		add("further elections", func(r stormResult) float64 { return r.elections })
		add("peak resident MB", func(r stormResult) float64 { return r.peakMB })
	}
	return nil
}

// createTopics returns each topic before its views, also after an error.
func (c stormCase) createTopics(s *system) (topics []string, err error) {
	for range c.partitions / stormTopicSize {
		source, err := s.createTopic(stormTopicSize, nil)
		if err != nil {
			return topics, err
		}
		topics = append(topics, source)

		for range c.views {
			view, err := s.createTopic(-1, map[string]string{"view.source": source, "view.filter": "key = 'a'"})
			if err != nil {
				return topics, err
			}
			topics = append(topics, view)
		}
	}
	return topics, nil
}

// sampleStorm kills the last broker, and starts it again afterwards.
func sampleStorm(s *system, topic string, clients int) (r stormResult, err error) {
	victim, survivors := s.brokers[2], s.brokers[:2]
	before, err := awaitPreferredLeaders(s)
	if err != nil {
		return r, err
	}
	app, err := startSmallApplication(s, before, topic)
	if err != nil {
		return r, err
	}
	time.Sleep(time.Second)

	killed := time.Now()
	victim.signal(syscall.SIGKILL)

	var storm sync.WaitGroup
	failures := make([]error, clients)
	for i := range clients {
		storm.Go(func() { failures[i] = discardAllMetadata(survivors[i%2].address) })
	}
	storm.Wait()
	r.lastClient = time.Since(killed).Seconds() * 1e3

	time.Sleep(observed - time.Since(killed))
	appErr := app.finish(killed, &r)

	after, err := allMetadata(s)
	r.elections = furtherElections(before, after, victim.address)

	victim.reap()
	return r, errors.Join(append(failures, appErr, err, victim.launch(), victim.await())...)
}

func discardAllMetadata(address string) error {
	conn, err := net.DialTimeout("tcp", address, stormTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := conn.SetDeadline(time.Now().Add(stormTimeout)); err != nil {
		return err
	}
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.MetadataRequest{Version: 12}, 1)); err != nil {
		return err
	}

	var size int32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, conn, int64(size))
	return err
}

func allMetadata(s *system) (m kadm.Metadata, err error) {
	err = s.administer(func(ctx context.Context, admin *kadm.Client) (err error) {
		m, err = admin.Metadata(ctx)
		return err
	})
	return m, err
}

// awaitPreferredLeaders returns once no leadership is about to move.
func awaitPreferredLeaders(s *system) (kadm.Metadata, error) {
	for began := time.Now(); time.Since(began) < givenUp; time.Sleep(time.Second) {
		m, err := allMetadata(s)
		settled := err == nil
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			settled = settled && p.Leader == p.Replicas[0] && len(p.ISR) == len(p.Replicas)
		})
		if settled {
			return m, nil
		}
	}
	return kadm.Metadata{}, errors.New("the preferred leaders did not return")
}

func isLedAt(m kadm.Metadata, p kadm.PartitionDetail, address string) bool {
	return slices.ContainsFunc(m.Brokers, func(b kadm.BrokerDetail) bool {
		return b.NodeID == p.Leader && strings.HasSuffix(address, fmt.Sprint(":", b.Port))
	})
}

func furtherElections(before, after kadm.Metadata, killed string) (n float64) {
	before.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if !isLedAt(before, p, killed) && after.Topics[p.Topic].Partitions[p.Partition].LeaderEpoch != p.LeaderEpoch {
			n++
		}
	})
	return n
}
