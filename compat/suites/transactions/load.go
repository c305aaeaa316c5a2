package transactions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// Options say which clients run. The topics exist already, the second with as many partitions as the first.
type Options struct {
	// Seeds are addresses of brokers. With more than one, clients wait for a broker that does not answer
	// for a second or two and no longer.
	Seeds      []string
	In, Out    string // topics: the writers' and the copiers'
	Partitions int32
	// Seed decides what is sent and when.
	Seed uint64
	// Writers are transactional producers, of which the last Old are clients of transaction version 0. Copiers are
	// one group.
	Writers, Old, Copiers int
	// Timeout is how long a transaction may be open; with none it is ten seconds.
	Timeout time.Duration
	// Pause is the longest one between two transactions of a writer.
	Pause time.Duration
}

// Load is all the clients of a run.
type Load struct {
	o Options
	r *recorder

	writing, copying, reading context.Context // end the writers, the copiers, and readers with the auditor
	stop                      [3]context.CancelFunc
	writers, copiers, readers sync.WaitGroup

	mu   sync.Mutex
	errs []error
}

// group is the copiers'.
const group = "copiers"

// Start starts all clients. Finish ends them.
func Start(o Options) *Load {
	if o.Timeout == 0 {
		o.Timeout = 10 * time.Second
	}
	l := &Load{o: o, r: &recorder{history: History{Final: map[Place][]Entry{}, Copies: map[Place]Place{}}}}
	for p := range o.Partitions {
		if o.Copiers == 0 {
			break
		}
		l.r.history.Copies[Place{Topic: o.In, Partition: p}] = Place{Topic: o.Out, Partition: p}
	}
	for i, ctx := range []*context.Context{&l.writing, &l.copying, &l.reading} {
		*ctx, l.stop[i] = context.WithCancel(context.Background())
	}
	for i := range o.Writers {
		w := &writer{l: l, id: int32(i), old: i >= o.Writers-o.Old, rng: rand.New(rand.NewPCG(o.Seed, uint64(i))), at: map[Place]int64{}}
		l.writers.Go(w.run)
	}
	for i := range o.Copiers {
		l.copiers.Go((&copyist{l: l, id: 1000 + int32(i)}).run)
	}
	l.readers.Go(l.read)
	l.readers.Go(l.audit)
	return l
}

// Committed is how many transactions were committed, and their writers told so; Aborted how many were not to be.
func (l *Load) Committed() int64 { return l.r.committed.Load() }

// Aborted is how many transactions no commit was asked for.
func (l *Load) Aborted() int64 { return l.r.aborted.Load() }

func (l *Load) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.errs) < 20 {
		l.errs = append(l.errs, fmt.Errorf(format, args...))
	}
}

// client makes a franz-go client that comes back quickly after a crash of a broker.
func (l *Load) client(o ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(l.options(), o...)...)
}

func (l *Load) options() []kgo.Opt {
	o := []kgo.Opt{
		kgo.SeedBrokers(l.o.Seeds...),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryTimeout(30 * time.Second),
		kgo.AlwaysRetryEOF(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200 * time.Millisecond),
	}
	dialer := net.Dialer{Timeout: 10 * time.Second}
	if len(l.o.Seeds) > 1 {
		o, dialer.Timeout = append(o, kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second)), time.Second
	}
	return append(o, kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		return process.DialWith(ctx, dialer, address)
	}))
}

// from are the offsets to read the partitions of a topic from.
func (l *Load) from(topic string, at map[Place]int64) map[string]map[int32]kgo.Offset {
	all := map[int32]kgo.Offset{}
	for p := range l.o.Partitions {
		all[p] = kgo.NewOffset().At(at[Place{Topic: topic, Partition: p}])
	}
	return map[string]map[int32]kgo.Offset{topic: all}
}

// read is the life of a reader of all that is committed.
func (l *Load) read() {
	from := l.from(l.o.In, nil)
	from[l.o.Out] = l.from(l.o.Out, nil)[l.o.Out]
	cl, err := l.client(kgo.ConsumePartitions(from))
	if err != nil {
		l.fail("reader: %w", err)
		return
	}
	defer cl.Close()
	sessions := map[Place]*Session{}
	for l.reading.Err() == nil {
		l.note(cl.PollRecords(l.reading, 500), sessions, nil)
	}
}

// note adds what was polled to sessions, which begin with it.
func (l *Load) note(fetches kgo.Fetches, sessions map[Place]*Session, each func(Entry)) {
	at := l.r.tick()
	fetches.EachRecord(func(r *kgo.Record) {
		p := Place{Topic: r.Topic, Partition: r.Partition}
		e := decode(p, r.Offset, r.Value)
		e.At = at
		if sessions[p] == nil {
			sessions[p] = l.r.session(p, 0)
		}
		sessions[p].Entries = append(sessions[p].Entries, e)
		if each != nil {
			each(e)
		}
	})
}

// Finish lets everything come to its end, reads what is committed, and gives all that the clients saw. Healed is when
// the last fault was over: nothing is to happen to the brokers from then on, and the time of G12 runs, whatever the
// clients still wait for.
func (l *Load) Finish(healed time.Time) (*History, error) {
	l.stop[0]()
	cl, err := l.client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	copied := make(chan error, 1)
	go func() { copied <- l.freed(admin, l.o.Out, healed) }() // its copiers still write to it
	ends, err := l.settled(admin, l.o.In, healed, ended(&l.writers))
	l.writers.Wait()
	late := errors.Join(err, <-copied)
	if late != nil { // the history of a run that missed the deadline must still be checked
		ends, err = l.settled(admin, l.o.In, time.Now(), nil)
	}
	if err == nil {
		err = l.drain(l.o.In, ends)
	}
	if err == nil && l.o.Copiers > 0 {
		err = until("the copiers have not copied all", time.Now(), nil, func(ctx context.Context) error { return l.copiedAll(ctx, admin) })
	}
	l.stop[1]()
	l.copiers.Wait()
	if err == nil {
		if ends, err = l.settled(admin, l.o.Out, time.Now(), nil); err == nil {
			err = l.drain(l.o.Out, ends)
		}
	}
	l.stop[2]()
	l.readers.Wait()
	return &l.r.history, errors.Join(append(l.errs, late, err)...)
}

// drain reads what is committed on a topic, from its beginning to its ends.
func (l *Load) drain(topic string, ends map[Place]int64) error {
	// Markers are asked for, too, so that the last one can tell that the end is reached.
	cl, err := l.client(kgo.ConsumePartitions(l.from(topic, nil)), kgo.KeepControlRecords())
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	final := l.r.history.Final
	for at := (map[Place]int64{}); ; {
		if !slices.ContainsFunc(l.places(topic), func(p Place) bool { return at[p] < ends[p] }) {
			return nil
		}
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("read %s to its ends: at %v of %v", topic, at, ends)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			p := Place{Topic: r.Topic, Partition: r.Partition}
			at[p] = r.Offset + 1
			if !r.Attrs.IsControl() {
				final[p] = append(final[p], decode(p, r.Offset, r.Value))
			}
		})
	}
}

func (l *Load) places(topic string) []Place {
	var all []Place
	for p := range l.o.Partitions {
		all = append(all, Place{Topic: topic, Partition: p})
	}
	return all
}

// copiedAll tells whether the copiers have committed offsets behind the last record of each partition.
func (l *Load) copiedAll(ctx context.Context, admin *kadm.Client) error {
	offsets, err := admin.FetchOffsets(ctx, group)
	for _, p := range l.places(l.o.In) {
		log := l.r.history.Final[p]
		o, _ := offsets.Lookup(p.Topic, p.Partition)
		if len(log) > 0 && o.At <= log[len(log)-1].Offset {
			err = errors.Join(err, fmt.Errorf("%s: %d of %d", p, o.At, log[len(log)-1].Offset+1))
		}
	}
	return err
}
