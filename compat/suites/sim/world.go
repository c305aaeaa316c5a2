package sim

import (
	"errors"
	"fmt"
	"hash"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/raftdata"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// World is the brokers, what is between them, and who looks on.
type World struct {
	t         testing.TB
	seed      uint64
	rng       *rand.Rand
	clock     *clock.Manual
	began     time.Time
	net       *transport.Network
	brokers   []*Broker
	parts     []*Part
	meta      *Part
	newest    *meta.Image // that anybody has seen
	check     checker
	names     *names
	mood      Mood
	healing   bool
	slow      kafkaproto.NodeID // whose packets take long; 0: nobody's
	history   []string
	groups    *groups // nil: none
	starters  starters
	queue     *queue       // nil: none
	bucket    *objectStore // nil: none
	admins    *admins
	producers []*txnProducer
	viewers   []*viewConsumer
	readers   []*reader
	balancing bool                        // the balancer reassigns partitions
	drop      func(transport.Packet) bool // selects Raft messages to lose; may be nil
	strangers int                         // records of others than the clients
	digest    hash.Hash64                 // of all that happened
	Stats     Stats
}

// Stats says how much happened.
type Stats struct {
	Crashes, Acked, Fetched, Failovers, Moves, Packets, Lost, Files, Solo, Full, Broken, Cuts, Commands, Images, Deaf int

	Settings     int // setting changes submitted
	Transactions int // committed transactions
	Prepared     int // transactions prepared for two-phase commit
	Matches      int // records fetched from the view
	Overtakers   int // batches sent while their producer's first had no response
	Unapplied    int // crashes with several membership changes written but not applied
	Deliveries   int // to share consumers
	DeadLetters  int
	WALCommits   int // to the write-ahead logs of brokers that later crashed
	WALSaved     int // bytes, by compression of the same logs
	SingleCopy   int // records acknowledged by the only eligible replica of two
	Consumed     int // records that Fetch returned to readers
	Listed       int // end offsets that ListOffsets returned
	Cleaned      int // passes of the cleaner
	Removed      int // offsets found compacted, summed over all checks
	Balanced     int // reassignments by the balancer
	SlowSyncs    int
	BadSectors   int
	Discards     int // replicas given up on a full disk
	Tolerated    int // partitions that had to take writes during an outage

	Manifests, Backups, StaleBackups, DeletedObjects, LateRequests, CorruptReads, ColdFetches int // of object storage
}

// Add adds what happened in another world.
func (s *Stats) Add(o Stats) {
	s.Crashes += o.Crashes
	s.WALCommits += o.WALCommits
	s.WALSaved += o.WALSaved
	s.Acked += o.Acked
	s.Overtakers += o.Overtakers
	s.Fetched += o.Fetched
	s.Failovers += o.Failovers
	s.Moves += o.Moves
	s.Packets += o.Packets
	s.Lost += o.Lost
	s.Files += o.Files
	s.Solo += o.Solo
	s.Full += o.Full
	s.Broken += o.Broken
	s.BadSectors += o.BadSectors
	s.Cuts += o.Cuts
	s.Commands += o.Commands
	s.Images += o.Images
	s.Deaf += o.Deaf
	s.Settings += o.Settings
	s.Transactions += o.Transactions
	s.Prepared += o.Prepared
	s.Matches += o.Matches
	s.Unapplied += o.Unapplied
	s.SingleCopy += o.SingleCopy
	s.Deliveries += o.Deliveries
	s.DeadLetters += o.DeadLetters
	s.Consumed += o.Consumed
	s.Listed += o.Listed
	s.Cleaned += o.Cleaned
	s.Removed += o.Removed
	s.Balanced += o.Balanced
	s.SlowSyncs += o.SlowSyncs
	s.Tolerated += o.Tolerated
	s.Discards += o.Discards
	s.Manifests += o.Manifests
	s.Backups += o.Backups
	s.StaleBackups += o.StaleBackups
	s.DeletedObjects += o.DeletedObjects
	s.LateRequests += o.LateRequests
	s.CorruptReads += o.CorruptReads
	s.ColdFetches += o.ColdFetches
}

// Part is a partition.
type Part struct {
	id        kafkaproto.PartitionID
	tp        kafkaproto.TopicPartition
	first     []kafkaproto.NodeID // where it is made
	client    *Client
	minInSync int32              // set on the topic at creation; 0: inherited
	relaxed   bool               // sluice.durability
	settings  []meta.ConfigValue // other topic settings

	compacted   bool
	reassigned  bool     // a reassignment has been submitted
	assignments []string // all that were requested or seen
}

// segmentBytes is small: a short life is to see many segments.
const segmentBytes = 4 << 10

// Mood is how often things happen, per step of some milliseconds, in thousandths.
type Mood struct {
	Name                                                string
	Produce, Sync, Upkeep                               int
	Kill, Power, MidWrite, Restart                      int
	Cut, Heal, Lose, Repeat, Delay, Stall, Move, Delete int
	Full, SyncError, SlowSync, Slow, HandOver, Isolate  int
	Again                                               int // setting changes, beyond the base rate
	Deaf                                                int // to metadata
	AtWord                                              int // per such word, not per step
	Skew                                                int // thousandths by which a clock may run fast or slow
}

// Moods are gone through by the seed.
var Moods = []Mood{
	{Name: "fair", Deaf: 1, Produce: 600, Sync: 800, Upkeep: 50, Kill: 1, Power: 1, Restart: 20, Move: 2, Delete: 2},
	{Name: "lossy", Deaf: 3, Produce: 500, Sync: 700, Upkeep: 50, Kill: 2, Power: 2, MidWrite: 2, Restart: 20, Cut: 4, Heal: 20,
		Lose: 50, Repeat: 30, Delay: 200, Move: 3, Delete: 3, Slow: 5, Again: 5},
	{Name: "crashes", Deaf: 2, Produce: 500, Sync: 500, Upkeep: 50, Kill: 8, Power: 10, MidWrite: 10, Restart: 60, AtWord: 100, Lose: 5,
		Delay: 50, Move: 2, Delete: 2},
	{Name: "cuts", Deaf: 5, Produce: 500, Sync: 700, Upkeep: 50, Kill: 1, Power: 1, Restart: 20, Cut: 10, Isolate: 8, Heal: 12, Lose: 10,
		Delay: 100, Stall: 5, Move: 2, Delete: 2, HandOver: 2, Skew: 100},
	{Name: "moves", Deaf: 20, Produce: 500, Sync: 700, Upkeep: 100, Kill: 2, Power: 2, MidWrite: 1, Restart: 30, Lose: 5, Delay: 50,
		Move: 30, Delete: 10, Again: 30},
	{Name: "disks", Deaf: 3, Produce: 600, Sync: 500, Upkeep: 100, Kill: 2, Power: 4, MidWrite: 5, Restart: 40, Stall: 10, Full: 8,
		SyncError: 4, SlowSync: 6, Move: 3, Delete: 5, Again: 5},
	{Name: "idle", Deaf: 3, Produce: 20, Sync: 700, Upkeep: 50, Kill: 2, Power: 2, Restart: 20, Cut: 2, Isolate: 2, Heal: 10, Lose: 100,
		Delay: 50, Move: 3, Delete: 3, HandOver: 2},
	{Name: "terms", Deaf: 2, Produce: 700, Sync: 300, Upkeep: 30, Power: 15, MidWrite: 15, Restart: 150, AtWord: 300, Isolate: 10, Heal: 20,
		Lose: 20, Delay: 100, HandOver: 10},
	{Name: "all", Deaf: 6, Produce: 500, Sync: 600, Upkeep: 80, Kill: 3, Power: 4, MidWrite: 4, Restart: 40, Cut: 6, Isolate: 4, Heal: 15,
		Lose: 20, Repeat: 20, Delay: 80, Stall: 3, Move: 10, Delete: 8, Full: 3, SyncError: 1, Slow: 3, HandOver: 4,
		Again: 10, SlowSync: 2, AtWord: 50, Skew: 200},
}

// New makes a world of 3 to 5 brokers with a few partitions.
func New(t testing.TB, seed uint64) *World {
	w := &World{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), mood: Moods[seed%uint64(len(Moods))]}
	if w.hasOutage() {
		w.mood = calm
	}
	w.clock = clock.NewManual(time.UnixMilli(1_700_000_000_000))
	w.began = w.clock.Now()
	w.net = transport.NewNetwork(w.clock)
	w.net.Fate = w.fate
	w.digest = fnv.New64a()
	w.check.init(w)
	w.names = newNames(w)
	w.newest = meta.Empty()
	brokers := 3 + w.rng.IntN(3)
	if w.scripted() {
		brokers = 5
	}
	if w.hasControllers() {
		brokers = min(brokers, 4) + dedicatedControllers
	}
	for i := range brokers {
		b := &Broker{w: w, node: kafkaproto.NodeID(i + 1), disk: vfs.PowerLoss(seed*31 + uint64(i))}
		b.clock = skewed{w: w, b: b, rate: 1 + float64(w.rng.IntN(2*w.mood.Skew+1)-w.mood.Skew)/1000}
		w.brokers = append(w.brokers, b)
	}
	topics := 1 + w.rng.IntN(4)
	if w.hasOutage() {
		topics = 4
	}
	for i := range topics {
		p := &Part{tp: kafkaproto.TopicPartition{Topic: fmt.Sprint("topic", i)}, first: w.pick(w.factor(3))}
		p.minInSync = int32(max(0, w.rng.IntN(6)-2))
		// Its topic asks for as little durability as there is. That holds for a replica that is alone, and so it never is.
		if p.relaxed = (seed+uint64(i))%4 == 0; p.relaxed && len(p.first) < 2 || i == 0 && w.scripted() {
			p.first = w.pick(3)
		}
		p.client = newClient(w, p, kafkaproto.ProducerID(firstClientID+i))
		w.parts = append(w.parts, p)
	}
	for _, p := range w.parts {
		w.readers = append(w.readers, &reader{w: w, p: p})
	}
	at := w.rng.IntN(len(w.parts))
	source := w.parts[at]
	if last := len(w.parts) - 1; at != last {
		w.parts[last].compacted = true
		w.parts[last].settings = []meta.ConfigValue{{Name: "cleanup.policy", Value: new("compact,delete")}}
	}
	w.balancing = !w.scripted() && !w.hasBucket() && !w.hasOutage() && w.chance(500)
	w.viewers = []*viewConsumer{{w: w, source: source}, {w: w, source: source, readCommitted: true}}
	if seed/uint64(len(Moods))%2 == 0 || w.hasStarts() {
		w.groups = newGroups(w, w.addInternal(group.OffsetsTopic))
	} else {
		state := w.addInternal(coordinator.StateTopic)
		for _, id := range []string{"alpha", "beta"} {
			w.producers = append(w.producers, &txnProducer{w: w, id: id, state: state, producer: coordinator.None})
		}
	}
	if w.hasStarts() {
		w.starters = newStarters(w)
	}
	if w.hasBucket() {
		w.addBucket()
	} else if seed%queueEvery == queueRemainder {
		w.queue = newQueue(w)
	}
	w.meta = &Part{}
	w.meta.id, w.meta.tp = quorum.MetadataPartition()
	w.admins = newAdmins(w)
	w.found()
	return w
}

// firstClientID is the first producer id of the idempotent clients, apart from those that the brokers allocate.
const firstClientID = 1_000_000

// scripted reports whether the run begins with crashDuringReassignment.
func (w *World) scripted() bool { return w.seed%10 == 3 && w.seed < pairSeeds }

// addInternal adds a partition that only brokers write to. Its client only finds the leader.
func (w *World) addInternal(topic string) *Part {
	p := &Part{minInSync: 1, tp: kafkaproto.TopicPartition{Topic: topic}, first: w.pick(3)}
	p.client = newClient(w, p, 0)
	w.parts = append(w.parts, p)
	return p
}

// userParts are the partitions that clients write to. They come first.
func (w *World) userParts() []*Part {
	return w.parts[:slices.IndexFunc(w.parts, func(p *Part) bool { return p.client.pid == 0 })]
}

// all are the partitions, that of the metadata included.
func (w *World) all() []*Part { return append(w.parts[:len(w.parts):len(w.parts)], w.meta) }

// factor draws how many replicas a partition has: mostly usual, else 1, 3 or 5, as far as there are brokers.
func (w *World) factor(usual int) int {
	if w.hasPairs() && w.chance(700) || w.hasOutage() && w.chance(300) {
		return 2
	}
	if w.rng.IntN(2) == 0 {
		return usual
	}
	return min(1+2*w.rng.IntN(3), (len(w.hosts())-1)/2*2+1)
}

// pick draws n different brokers.
func (w *World) pick(n int) []kafkaproto.NodeID {
	var nodes []kafkaproto.NodeID
	for _, i := range w.rng.Perm(len(w.hosts()))[:n] {
		nodes = append(nodes, w.brokers[i].node)
	}
	return nodes
}

func (w *World) broker(n kafkaproto.NodeID) *Broker { return w.brokers[n-1] }

// broken tells whether an error comes of the disk, as things are with it. It is tried again.
func (w *World) broken(b *Broker, err error) bool {
	return b.crashed != nil || errors.Is(err, syscall.EIO) || vfs.IsNoSpace(err) || b.store != nil && b.store.Err() != nil
}

// fate says what becomes of a packet.
func (w *World) fate(p transport.Packet) transport.Fate {
	w.Stats.Packets++
	fmt.Fprint(w.digest, p.From, p.To, p.Kind)
	if w.drop != nil && p.Kind == transport.PacketRaft && w.drop(p) {
		return transport.Fate{}
	}
	if left := w.pauseLeft(p); left > 0 {
		return transport.Fate{Delays: []time.Duration{left}}
	}
	w.atWord(p)
	delay := func() time.Duration { return time.Duration(w.rng.IntN(400)) * time.Microsecond }
	if w.healing {
		return transport.Fate{Delays: []time.Duration{delay() + w.distance(p)}}
	}
	f := transport.Fate{Late: w.rng.IntN(2) == 0}
	switch {
	case w.chance(w.mood.Lose):
		w.Stats.Lost++
		f.Refused = w.rng.IntN(2) == 0
		return f
	case w.chance(w.mood.Delay):
		f.Delays = append(f.Delays, time.Duration(w.rng.IntN(200))*time.Millisecond)
	default:
		f.Delays = append(f.Delays, delay())
	}
	if w.slow == p.From || w.slow == p.To {
		f.Delays[0] += time.Duration(100+w.rng.IntN(400)) * time.Millisecond
	}
	if w.chance(w.mood.Repeat) {
		f.Delays = append(f.Delays, time.Duration(w.rng.IntN(100))*time.Millisecond)
	}
	for i := range f.Delays {
		f.Delays[i] += w.distance(p)
	}
	return f
}

// atWord may have the power go just when a broker has given its vote, or begun to send a change of the
// configuration: it must stand by that when it is back, which is often at once.
func (w *World) atWord(p transport.Packet) {
	if p.Kind != transport.PacketRaft || w.healing {
		return
	}
	word := p.Message.Raft.Type == raftdata.MsgVoteResp
	for _, e := range p.Message.Raft.Entries {
		word = word || e.Type != raftdata.EntryNormal
	}
	if !word || !w.chance(w.mood.AtWord) {
		return
	}
	b := w.broker(p.From)
	after, kind := time.Duration(w.rng.IntN(300))*time.Microsecond, vfs.PowerCrash
	if p.Message.Raft.Type == raftdata.MsgApp && w.rng.IntN(3) == 0 { // kill the receiver between writing and applying instead
		b, after, kind = w.broker(p.To), time.Millisecond, vfs.KillCrash
	}
	boot, again := b.boot, w.rng.IntN(3) > 0
	w.clock.AfterFunc(after, func() {
		if !b.up || b.boot != boot || w.healing {
			return
		}
		b.crash(kind)
		if again {
			b.start()
		}
	})
}

func (w *World) chance(thousandths int) bool { return w.rng.IntN(1000) < thousandths }

// pass lets time pass, and everything happen that is due.
func (w *World) pass(d time.Duration) {
	end := w.clock.Now().Add(d)
	for {
		for _, b := range w.brokers {
			b.run()
		}
		due, ok := w.net.Next()
		if !ok || due.After(end) {
			due = end
		}
		w.clock.Advance(max(0, due.Sub(w.clock.Now())))
		for _, b := range w.brokers {
			b.run()
		}
		if !w.net.Step() && !w.clock.Now().Before(end) {
			break
		}
	}
	for _, b := range w.brokers {
		b.run()
	}
	w.check.look()
	w.clean()
}

// led hears of a leader.
func (w *World) led(node kafkaproto.NodeID, id kafkaproto.PartitionID, epoch kafkaproto.LeaderEpoch) {
	w.check.led(node, id, epoch)
	w.names.led(node, leaderKey{id, epoch})
}

// forget drops what was known of a broker that has crashed.
func (w *World) forget(*Broker) { w.Stats.Crashes++ }

func (w *World) logger(n kafkaproto.NodeID) *slog.Logger {
	if !Verbose {
		return quietLogger
	}
	return slog.New(slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", n)
}

// Verbose has the brokers write their logs.
var Verbose = false

// note adds a line to the history that a failure prints.
func (w *World) note(format string, args ...any) {
	line := fmt.Sprintf("%9.3f ", w.clock.Now().Sub(w.began).Seconds()) + fmt.Sprintf(format, args...)
	_, _ = w.digest.Write([]byte(line))
	if Verbose {
		w.t.Log(line)
	}
	w.history = append(w.history, line)
	if len(w.history) > 200 {
		w.history = w.history[len(w.history)-100:]
	}
}

// fail ends the run.
func (w *World) fail(invariant, format string, args ...any) {
	w.t.Helper()
	last := w.history[max(0, len(w.history)-60):]
	w.t.Fatalf("seed %d (%s), %s: %s\n%s", w.seed, w.mood.Name, invariant, fmt.Sprintf(format, args...), strings.Join(last, "\n"))
}
