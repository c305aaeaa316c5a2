package placement

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	throttle  = 50 * mib // bytes per second of each sender
	planEvery = 3 * time.Second
	day       = 24 * time.Hour

	failoverEvery = 2 * time.Hour
)

// production is a cluster of real sizes in which copies take time, while writes and retention continue. Its twin, which has
// no balancer, keeps the replicas of the beginning on the same brokers.
type production struct {
	*history
	twin []ids
	now  time.Duration

	base, phase []float64 // of each partition's size
	growth      float64   // of all sizes within the first two days
	done        map[int]float64

	// failsOver makes a new controller take over every few hours.
	failsOver bool
	// failedOver means that the controller has no report of the disks of fenced brokers.
	failedOver bool

	// These are since the last call of run.
	sent, received map[kafkaproto.NodeID]float64
	couldSend      map[kafkaproto.NodeID]bool
	largest        float64
	evacuatedAt    time.Duration
}

// drawProduction draws 3 to 30 brokers with disks of 1 to 16 TB, the fullest of which is 30 to 85 % full. Each topic has one of
// the replication factors, as far as the brokers can lose one.
func drawProduction(t tb, d dice, racks int, factors []int) *production {
	brokers := []int{4, 6, 6, 7, 9, 12, d.between(3, 30)}[d.IntN(7)]
	if racks > 0 {
		brokers -= brokers % racks
	}
	disk := 1e12 * math.Pow(16, d.Float64())
	fill := 0.3 + 0.55*math.Sqrt(d.Float64())

	m := &production{history: newHistory(t, d, brokers, racks), done: make(map[int]float64)}
	m.limits = DefaultLimits()
	m.grow("__consumer_offsets", 12, 3, 100*mib, 0)
	for left := disk * fill * float64(brokers); left > 0; {
		size := min(200e9, disk/15) / math.Pow(8, d.Float64())
		replicas := min(factors[m.topics%len(factors)], max(brokers-1, 3))
		count := min(brokers*d.between(1, 3), int(left/size)/replicas+1)
		m.grow(fmt.Sprint("t", m.topics), count, replicas, int64(size), 0)
		left -= size * float64(count*replicas)
	}
	m.settle()

	fullest := slices.Max(loads(m.Cluster, acceptsReplicas)[Bytes])
	for i := range m.Brokers {
		m.Brokers[i].Disk.Total = int64(fullest / fill)
	}
	for _, p := range m.Partitions {
		m.twin = append(m.twin, p.Replicas)
		m.base = append(m.base, float64(p.Bytes))
		m.phase = append(m.phase, d.Float64())
	}
	return m
}

func (m *production) String() string {
	stored, size := slices.Max(loads(m.Cluster, acceptsReplicas)[Bytes]), float64(m.Brokers[0].Disk.Total)
	return fmt.Sprintf("%d brokers in %d racks, %.1f TB %.0f %% full", len(m.Brokers), m.racks, size/1e12, 100*stored/size)
}

func (m *production) broker(id kafkaproto.NodeID) *Broker { return &m.Brokers[id-1] }

// join adds a broker that is equal to another.
func (m *production) join(like kafkaproto.NodeID) {
	old := m.broker(like)
	m.Brokers = append(m.Brokers, Broker{
		ID: kafkaproto.NodeID(len(m.Brokers) + 1), Rack: old.Rack, Disk: Disk{Total: old.Disk.Total},
	})
}

func (m *production) lose(brokers ...kafkaproto.NodeID) {
	for _, id := range brokers {
		m.broker(id).Fenced, m.broker(id).Away = true, m.limits.LostAfter
	}
}

func (m *production) bringBack() {
	for i := range m.Brokers {
		b := &m.Brokers[i]
		b.Returned, b.Fenced, b.Away = b.Fenced, false, 0
	}
}

// failOver forgets what only a controller's memory has. The next one takes over the moves off fenced brokers.
func (m *production) failOver() {
	m.failedOver = true
	for i := range m.Brokers {
		m.Brokers[i].Returned = false
	}
	for at := range m.done {
		p := &m.Partitions[at]
		p.Automatic = slices.ContainsFunc(p.Removing, func(id kafkaproto.NodeID) bool { return m.broker(id).Fenced })
	}
}

// known returns the cluster as the controller knows it.
func (m *production) known() Cluster {
	c := Cluster{Brokers: slices.Clone(m.Brokers), Partitions: m.Partitions}
	for i := range c.Brokers {
		if b := &c.Brokers[i]; b.Fenced && m.failedOver {
			b.Disk = Disk{}
		}
	}
	return c
}

// holders returns the brokers that have all of a partition's records.
func holders(p *Partition) ids { return append(missing(p.Replicas, p.Adding), p.Removing...) }

// measure lets the sizes follow the time of day, elects leaders, fills in the disks, and compares with the twin.
func (m *production) measure() {
	m.t.Helper()
	used, twinUsed := make([]int64, len(m.Brokers)+1), make([]int64, len(m.Brokers)+1)
	for i := range m.Partitions {
		p := &m.Partitions[i]
		swing := 0.02 * math.Sin(m.phase[i]+2*math.Pi*float64(m.now)/float64(day))
		p.Bytes = int64(m.base[i] * (1 + swing + m.growth*min(float64(m.now)/float64(2*day), 1)))

		have := holders(p)
		for _, id := range have {
			used[id] += p.Bytes
		}
		for _, id := range p.Adding {
			used[id] += int64(m.done[i])
		}
		for _, id := range m.twin[i] {
			twinUsed[id] += p.Bytes
		}
		if !p.Moving || m.broker(p.Leader).Fenced {
			p.Leader = have[slices.IndexFunc(have, func(id kafkaproto.NodeID) bool { return !m.broker(id).Fenced })]
		}
	}
	for i := range m.Brokers {
		b := &m.Brokers[i]
		b.Disk.Free = b.Disk.Total - used[b.ID]
		if b.Disk.Free <= 0 && twinUsed[b.ID] < b.Disk.Total {
			m.t.Fatalf("after %s, the disk of broker %d is full only with the balancer: %+v", m.now, b.ID, m.Brokers)
		}
	}

	for i := range m.Partitions {
		if p := &m.Partitions[i]; m.accepts(m.twin[i], twinUsed) && !m.accepts(holders(p), used) {
			m.t.Fatalf("after %s, %s-%d on %v rejects writes only with the balancer: %+v", m.now, p.Topic, p.ID.Partition, holders(p), m.Brokers)
		}
	}
}

// accepts reports whether a majority of the replicas is up and has space.
func (m *production) accepts(replicas ids, used []int64) bool {
	usable := 0
	for _, id := range replicas {
		usable += oneIf(!m.broker(id).Fenced && used[id] < m.broker(id).Disk.Total)
	}
	return 2*usable > len(replicas)
}

func (m *production) start(move Move) {
	at := slices.IndexFunc(m.Partitions, func(p Partition) bool { return p.ID == move.Partition })
	p := &m.Partitions[at]
	have := holders(p)
	p.Replicas, p.Adding, p.Removing = move.To, missing(move.To, have), missing(have, move.To)
	p.Moving, p.Automatic = len(p.Adding) > 0, true
	m.moves = append(m.moves, move)

	delete(m.done, at)
	if p.Moving {
		m.done[at] = 0
	}
}

// advance copies until the first plan after a copy has ended, for at most an hour. A sender's copies share its throttle.
func (m *production) advance() {
	sends := make(map[kafkaproto.NodeID]float64)
	for at := range m.done {
		p := &m.Partitions[at]
		sends[p.Leader] += float64(len(p.Adding))
	}

	step := time.Hour
	for at, done := range m.done {
		p := &m.Partitions[at]
		seconds := max(float64(p.Bytes)-done, 0) * sends[p.Leader] / throttle
		step = min(step, time.Duration(seconds*float64(time.Second)).Truncate(planEvery)+planEvery)
	}

	if m.failsOver && (m.now+step)/failoverEvery > m.now/failoverEvery {
		m.failOver()
	}

	m.now += step
	for at := range m.done {
		p := &m.Partitions[at]
		m.done[at] += step.Seconds() * throttle / sends[p.Leader]
		if m.done[at] >= float64(p.Bytes) {
			m.finish(at)
		}
	}
}

func (m *production) finish(at int) {
	p := &m.Partitions[at]
	if b := m.broker(p.Removing[0]); b.Fenced || b.Draining {
		m.evacuatedAt = m.now
		m.largest = max(m.largest, float64(p.Bytes))
		for _, id := range p.Adding {
			m.sent[p.Leader] += float64(p.Bytes)
			m.received[id] += float64(p.Bytes)
		}
		for _, id := range holders(p) {
			m.couldSend[id] = !m.broker(id).Fenced
		}
	}

	m.copied += p.Bytes * int64(len(p.Adding))
	p.Moving, p.Adding, p.Removing = false, nil, nil
	delete(m.done, at)
}

// checkReceivers requires that no broker gets large copies from more senders than the limits and one urgent move allow.
func (m *production) checkReceivers() {
	m.t.Helper()
	senders := make(map[kafkaproto.NodeID]ids)
	for at := range m.done {
		p := &m.Partitions[at]
		for _, id := range p.Adding {
			if p.Bytes > smallCopies && !slices.Contains(senders[id], p.Leader) {
				senders[id] = append(senders[id], p.Leader)
			}
			if len(senders[id]) > m.limits.Peers+1 {
				m.t.Fatalf("broker %d receives from %v", id, senders[id])
			}
		}
	}
}

// run plans and copies until nothing is left to do. It returns the last plan, and how long the repairs and drains took.
func (m *production) run() (last Plan, took time.Duration) {
	m.t.Helper()
	began := m.now
	m.moves, m.copied, m.largest, m.evacuatedAt = nil, 0, 0, began
	m.sent, m.received = make(map[kafkaproto.NodeID]float64), make(map[kafkaproto.NodeID]float64)
	m.couldSend = make(map[kafkaproto.NodeID]bool)

	for m.now-began < 60*day {
		m.measure()
		last = Next(m.known(), m.limits)
		for _, move := range last.Moves {
			m.start(move)
		}

		m.checkReceivers()
		switch {
		case len(m.done) > 0 && !slices.ContainsFunc(last.Moves, func(move Move) bool { return move.Copy == 0 }):
			m.advance()
		case len(last.Moves) > 0:
			m.now += planEvery
		default:
			return last, m.evacuatedAt - began
		}
	}
	m.t.Fatalf("the plans do not end:\n%s", tell(last))
	return last, 0
}

// wait lets two days pass without a move, in which the partitions reach their largest sizes.
func (m *production) wait() {
	m.t.Helper()
	for range 16 {
		m.now += 3 * time.Hour
		m.measure()
	}
}

// least returns the shortest time for the bytes of the last repairs and drains: with their senders and receivers, and if
// all brokers with a replica of those partitions had sent equal parts to those receivers.
func (m *production) least() (asAssigned, ideal time.Duration) {
	var total, sender, receiver float64
	for _, bytes := range m.sent {
		total += bytes
		sender = max(sender, bytes)
	}
	for _, bytes := range m.received {
		receiver = max(receiver, bytes/float64(m.limits.Peers))
	}

	senders := 0
	for _, up := range m.couldSend {
		senders += oneIf(up)
	}

	at := func(bytes float64) time.Duration { return time.Duration(bytes / throttle * float64(time.Second)) }
	return at(max(sender, receiver)), at(max(total/float64(max(senders, 1)), receiver, m.largest))
}
