package transactions

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// meddler lies between clients and a broker (F7). Some requests of transactions it keeps back: it closes the
// client's connection, so that the client asks again, and delivers what it kept when the client is long past it.
// Others it delivers twice.
//
//	client ──▶ front ──▶ broker
//	              └─ kept, or copied ── later, on a connection of its own ──▶ broker
type meddler struct {
	t     *testing.T
	front net.Listener
	to    string
	wg    sync.WaitGroup
	done  chan struct{}

	mu         sync.Mutex
	rng        *rand.Rand
	open       map[net.Conn]bool
	kept, sent map[int16]int // by API key
}

// latest is how long a request is kept at most.
const latest = 1500 * time.Millisecond

// meddled are the requests that are kept back or repeated, one in so many.
var meddled = map[int16]int{
	int16(kmsg.EndTxn): 5, int16(kmsg.AddPartitionsToTxn): 5, int16(kmsg.AddOffsetsToTxn): 5,
	int16(kmsg.TxnOffsetCommit): 10, int16(kmsg.Produce): 20,
}

func newMeddler(t *testing.T, to string, seed uint64) *meddler {
	t.Helper()
	l, err := process.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &meddler{t: t, front: l, to: to, done: make(chan struct{}), rng: rand.New(rand.NewPCG(seed, 3)),
		open: map[net.Conn]bool{}, kept: map[int16]int{}, sent: map[int16]int{}}
	m.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			m.wg.Go(func() { m.serve(c) })
		}
	})
	t.Cleanup(m.close)
	return m
}

func (m *meddler) close() {
	close(m.done)
	m.front.Close()
	m.mu.Lock()
	for c := range m.open {
		c.Close()
	}
	m.mu.Unlock()
	m.wg.Wait()
}

// note keeps a connection for close.
func (m *meddler) note(c net.Conn) (forget func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open[c] = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.open, c)
		c.Close()
	}
}

// serve is one connection of a client's.
func (m *meddler) serve(c net.Conn) {
	defer m.note(c)()
	b, err := process.Dial(m.to)
	if err != nil {
		return
	}
	defer m.note(b)()
	m.wg.Go(func() {
		_, _ = io.Copy(c, b)
		c.Close()
	})
	for {
		frame, err := readFrame(c)
		if err != nil {
			return
		}
		key := int16(binary.BigEndian.Uint16(frame[4:]))
		switch m.fate(key) {
		case keep:
			m.later(frame)
			return
		case repeat:
			m.later(frame)
		}
		if _, err := b.Write(frame); err != nil {
			return
		}
	}
}

// readFrame reads a request with its size.
func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4, 512)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = slices.Grow(frame, int(binary.BigEndian.Uint32(frame)))
	frame = frame[:4+binary.BigEndian.Uint32(frame)]
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}

type fate int

const (
	pass fate = iota
	keep
	repeat
)

func (m *meddler) fate(key int16) fate {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sent[key]++
	if n := meddled[key]; n == 0 || m.rng.IntN(n) > 0 {
		return pass
	}
	m.kept[key]++
	return keep + fate(m.rng.IntN(2))
}

// later delivers a request on a connection of its own. Its answer is nobody's.
func (m *meddler) later(frame []byte) {
	m.mu.Lock()
	wait := time.Duration(m.rng.Int64N(int64(latest)))
	m.mu.Unlock()
	m.wg.Go(func() {
		select {
		case <-time.After(wait):
		case <-m.done:
			return
		}
		b, err := process.Dial(m.to)
		if err != nil {
			return
		}
		defer m.note(b)()
		if _, err := b.Write(frame); err == nil {
			_ = b.SetReadDeadline(time.Now().Add(10 * time.Second))
			_, _ = readFrame(b)
		}
	})
}

// enough tells whether a request of each kind was meddled with for every second of the run, and five at least.
func (m *meddler) enough(run tier.Run, kinds ...kmsg.Key) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.ContainsFunc(kinds, func(k kmsg.Key) bool { return m.kept[int16(k)] < max(5, int(run.Amount)) })
}

// delayed runs clients through a meddler, and gives what they saw.
func delayed(t *testing.T, run tier.Run, o Options) []Violation {
	t.Helper()
	address := cluster.FreeAddress(t)
	m := newMeddler(t, address, run.Seed)
	reach := m.front.Addr().String()
	cluster.Start(t, cluster.Options{Address: address, Overrides: append(slices.Clone(settings),
		"advertised.listeners=PLAINTEXT://"+reach)})
	o.Seed, o.Seeds, o.Timeout = run.Seed, []string{reach}, 5*time.Second
	l, _ := start(t, o, 1)
	time.Sleep(time.Duration(run.Amount) * time.Second)
	kinds := []kmsg.Key{kmsg.EndTxn}
	if o.Old > 0 { // the others have no request for it
		kinds = append(kinds, kmsg.AddPartitionsToTxn)
	}
	site.Poll(t, "enough delayed requests to prove anything", func() bool { return m.enough(run, kinds...) })
	found := finish(t, l)
	m.mu.Lock()
	defer m.mu.Unlock()
	run.Report(t, "%d transactions committed, %d aborted, %d violations; delayed or repeated: %d ends of %d, %d additions of %d",
		l.Committed(), l.Aborted(), len(found), m.kept[26], m.sent[26], m.kept[24], m.sent[24])
	return found
}

// TestDelayedRequests is the hazard of KAFKA-17754: a request of a transaction arrives when its producer is in a
// later one. Clients of version 2 see nothing of it.
func TestDelayedRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		report(t, delayed(t, tier.Of(t, 4, seed.OfCommit()), Options{Writers: 4, Copiers: 1}))
	})
}

// TestDelayedRequestsOfOldClients: clients of version 0 do not tell a late end from that of the present transaction,
// nor can the broker: it ends the one that is open, as with Kafka. A late batch may take the sequence of a record in a
// later transaction, which is then acknowledged with the batch's offset ("late") and lost, as with Kafka: case
// late/old-batch-late of compat/suites/diff. Nothing else may come of it.
func TestDelayedRequestsOfOldClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		open := map[string]int{"aborted read": 0, "early read": 0, "late": 0, "lost": 0, "torn": 0}
		var others []Violation
		for _, v := range delayed(t, tier.Of(t, 4, seed.OfCommit()), Options{Writers: 4, Old: 4}) {
			if _, ok := open[v.Rule]; ok {
				open[v.Rule]++
			} else {
				others = append(others, v)
			}
		}
		t.Logf("what late requests of old clients did: %v", open)
		report(t, others)
	})
}
