package xa

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/txn/twophase"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// transfers is how many a run makes.
const transfers = 3

// The two ways of the service, with their steps.
var ways = map[bool][]string{
	true:  {"written", "prepared", "prepared in Postgres", "decided", "committed in Postgres", "committed"},
	false: {"written", "prepared", "committed in Postgres", "committed"},
}

// recovery has steps of its own, where the life before left something open.
var recovery = []string{"recovery found it", "recovery decided", "recovery ended it"}

// The faults between two steps: kill -9 of one of the three, or a service that stands still while another one
// takes over.
var faults = []string{"service", "broker", "Postgres", "pause"}

// world is what all runs share.
type world struct {
	t       *testing.T
	service string
	pg      *postgres
	brokers []*cluster.Broker // nodes 1, 2, ...
	seeds   []string
	kafka   *kgo.Client
	phases  *twophase.Client
	// struck counts the faults by way, step and victim.
	struck map[string]int
	runs   int
}

// options are how a broker is started.
var options = cluster.Options{Overrides: []string{
	"transaction.two.phase.commit.enable=true", "transaction.state.log.num.partitions=4",
}}

// TestTransfers is the acceptance test of two-phase commit. Each seed has one fault of its own, so that 48 seeds in a
// row have all of them between all steps; more come by chance, and most of them in recoveries.
func TestTransfers(t *testing.T) {
	pg := startPostgres(t)
	o := options
	o.Overrides = append([]string{"sluice.http.listeners="}, o.Overrides...)
	prove(t, pg, tier.Of(t, 20, seed.OfCommit()), cluster.Start(t, o))
}

// TestTransfersOfSeveral does the same with three brokers: the one that is killed coordinates the transaction, or
// leads a partition of it.
func TestTransfersOfSeveral(t *testing.T) {
	pg := startPostgres(t)
	prove(t, pg, tier.Of(t, 5, seed.OfCommit()), cluster.StartSeveral(t, 3, options)...)
}

func newWorld(t *testing.T, pg *postgres, service string, brokers ...*cluster.Broker) *world {
	w := &world{t: t, pg: pg, service: service, brokers: brokers, struck: make(map[string]int)}
	for _, b := range brokers {
		w.seeds = append(w.seeds, b.Address())
	}
	var err error
	if w.kafka, err = kgo.NewClient(kgo.SeedBrokers(w.seeds...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.kafka.Close)
	if w.phases, err = twophase.New(kgo.SeedBrokers(w.seeds...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.phases.Close)
	return w
}

func prove(t *testing.T, pg *postgres, amount tier.Run, brokers ...*cluster.Broker) {
	w := newWorld(t, pg, buildTransfer(t), brokers...)
	for seed := range amount.Seeds() {
		newRun(w, seed).prove()
	}
	w.everywhere(amount)
	total := 0
	for n := range maps.Values(w.struck) {
		total += n
	}
	amount.Report(t, "%d transfers through %d faults at %d places, all on both sides, nothing left prepared",
		transfers*w.runs, total, len(w.struck))
}

// everywhere wants each fault between all steps, if there were runs enough. A fault of a recovery that chance has left
// out gets a run of its own.
func (w *world) everywhere(amount tier.Run) {
	if amount.Amount < uint64(2*len(faults)*len(ways[true])) {
		return
	}
	unused := 2 * (amount.Seed + amount.Amount) // An even seed lets Postgres prepare.
	for way, steps := range ways {
		for _, step := range slices.Concat(steps, recovery) {
			for _, fault := range faults {
				if w.struck[place(way, step, fault)] == 0 && slices.Contains(recovery, step) {
					unused++
					if (unused%2 == 0) != way {
						unused++
					}
					r := newRun(w, unused)
					r.step, r.whom, r.recoveryStep, r.recoveryFault = "prepared", "service", step, fault
					r.prove()
				}
				if w.struck[place(way, step, fault)] == 0 {
					w.t.Errorf("no %s", place(way, step, fault))
				}
			}
		}
	}
}

func place(prepare bool, step, fault string) string {
	return fmt.Sprintf("%s after %q (Postgres prepares: %v)", fault, step, prepare)
}

// run is one seed: a service with its own topic and tables.
type run struct {
	*world
	rng     *rand.Rand
	name    string
	prepare bool
	// The fault of this seed: in which transfer, after which step, and of whom.
	in         int
	step, whom string
	hit        bool     // it has happened
	did        []string // what happened
	said       string   // by the services
	// The next fault after that one, if it is planned.
	recoveryStep, recoveryFault string
}

func newRun(w *world, seed uint64) *run {
	r := &run{world: w, rng: rand.New(rand.NewPCG(seed, 1)), name: fmt.Sprintf("run%d", seed), prepare: seed%2 == 0}
	steps := ways[r.prepare]
	r.in = 1 + r.rng.IntN(transfers)
	r.whom = faults[seed/2%uint64(len(faults))]
	r.step = steps[seed/2/uint64(len(faults))%uint64(len(steps))]
	adm := kadm.NewClient(w.kafka)
	if _, err := adm.CreateTopic(w.t.Context(), 2, int16(len(w.brokers)), nil, r.name); err != nil {
		w.t.Fatal(err)
	}
	w.query("public", func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.Exec(ctx, "CREATE SCHEMA IF NOT EXISTS "+r.name)
		return err
	})
	return r
}

func (r *run) begin(steps bool, more ...string) *life {
	args := []string{"-postgres", r.pg.dsn(r.name), "-brokers", strings.Join(r.seeds, ","), "-id", r.name, "-topic", r.name,
		"-transfers", fmt.Sprint(transfers)}
	if r.prepare {
		args = append(args, "-prepare")
	}
	if steps {
		args = append(args, "-steps")
	}
	return begin(r.t, r.service, append(args, more...)...)
}

// prove plays the run and checks its result.
func (r *run) prove() {
	r.runs++
	r.play()
	r.check()
	if r.t.Failed() {
		r.t.Fatalf("in %s: %v\n%s", r.name, r.did, r.said)
	}
}

// play runs the service until it has made all transfers.
func (r *run) play() {
	for lives := 1; ; lives++ {
		l := r.begin(true)
		made := 0
		for step := l.next(); step != ""; step = l.next() {
			if step == "written" {
				made++
			}
			fault := ""
			switch {
			case !r.hit && made == r.in && step == r.step:
				fault, r.hit = r.whom, true
			case r.hit && step == r.recoveryStep:
				fault, r.recoveryStep = r.recoveryFault, ""
			case r.recoveryStep != "": // Another fault could end the recovery first.
			case r.hit && slices.Contains(recovery, step) && r.rng.IntN(5) < 3:
				fault = r.rarest(step)
			case r.hit && r.rng.IntN(8) == 0: // not before: the seed's own might not get its turn
				fault = faults[r.rng.IntN(len(faults))]
			}
			r.strike(l, step, fault)
		}
		status := l.end()
		r.said += l.said.String()
		r.did = append(r.did, fmt.Sprintf("exit %d", status))
		switch {
		case status == 0, status == 3 && l.replaced:
			return
		case status > 0 || lives > 50:
			r.t.Errorf("the service ended with %d in life %d", status, lives)
			return
		}
	}
}

// rarest is the fault that has come least often after a step: nobody plans how often there is a recovery.
func (r *run) rarest(step string) string {
	return slices.MinFunc(faults, func(a, b string) int {
		return r.struck[place(r.prepare, step, a)] - r.struck[place(r.prepare, step, b)]
	})
}

// strike does what is to happen after a step, and lets the service go on.
func (r *run) strike(l *life, step, fault string) {
	if fault != "" {
		r.did = append(r.did, fault+" after "+step)
		r.struck[place(r.prepare, step, fault)]++
	}
	// Who goes on at once meets a broker or Postgres that is away.
	early := r.rng.IntN(2) == 0
	switch fault {
	case "service":
		l.signal(syscall.SIGKILL)
	case "broker":
		b := r.broker()
		b.Kill()
		if early {
			l.goOn()
		}
		b.Restart()
	case "Postgres":
		r.pg.kill()
		if early {
			l.goOn()
		}
		r.pg.start()
	case "pause":
		r.replace(l)
		return
	default:
		early = false
	}
	if !early || fault == "service" {
		l.goOn()
	}
}

// broker is the one to be killed.
func (r *run) broker() *cluster.Broker {
	if len(r.brokers) == 1 {
		return r.brokers[0]
	}
	adm := kadm.NewClient(r.kafka)
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	node := adm.FindTxnCoordinators(ctx, r.name)[r.name].NodeID
	if topics, err := adm.ListTopics(ctx, r.name); err == nil && r.rng.IntN(2) == 0 {
		node = topics[r.name].Partitions[0].Leader
	}
	return r.brokers[max(node, 1)-1] // nobody is known: the election goes on
}

// replace lets a service stand still until another one has done all there is. When it goes on it must find that
// out, and change nothing.
func (r *run) replace(l *life) {
	l.signal(syscall.SIGSTOP)
	other := r.begin(false)
	if status := other.end(); status != 0 {
		r.t.Errorf("the second instance ended with %d", status)
	}
	r.said += other.said.String()
	l.replaced = true
	l.signal(syscall.SIGCONT)
	l.goOn()
}

// query asks Postgres.
func (w *world) query(schema string, ask func(context.Context, *pgx.Conn) error) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 30*time.Second)
	defer cancel()
	c, err := pgx.Connect(ctx, w.pg.dsn(schema))
	if err == nil {
		err = ask(ctx, c)
		_ = c.Close(ctx) // it was of use
	}
	if err != nil {
		w.t.Fatalf("Postgres: %v", err)
	}
}

// check holds the run to X1, X2 and X3.
func (r *run) check() {
	var rows []string
	r.query(r.name, func(ctx context.Context, c *pgx.Conn) error {
		found, err := c.Query(ctx, `SELECT n || ' ' || debtor || ' ' || -amount FROM transfers
			UNION ALL SELECT n || ' ' || creditor || ' ' || amount FROM transfers`)
		if err == nil {
			rows, err = pgx.CollectRows(found, pgx.RowTo[string])
		}
		return err
	})
	records := r.records()
	slices.Sort(rows)
	slices.Sort(records)
	if !slices.Equal(rows, records) {
		r.t.Errorf("rows    %q\nrecords %q", rows, records)
	}
	if len(rows) != 2*transfers {
		r.t.Errorf("%d transfers were made, not %d", len(rows)/2, transfers)
	}
	r.query(r.name, func(ctx context.Context, c *pgx.Conn) error {
		var prepared int
		var money int64
		err := c.QueryRow(ctx, `SELECT (SELECT count(*) FROM pg_prepared_xacts), (SELECT sum(balance) FROM accounts)`).Scan(&prepared, &money)
		if prepared != 0 || money != 2000 {
			r.t.Errorf("Postgres has %d transactions prepared, and %d in the accounts", prepared, money)
		}
		return err
	})
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	open, err := r.phases.List(ctx, "Ongoing", twophase.StatePrepared)
	if err != nil || len(open) > 0 {
		r.t.Errorf("left open: %+v %v", open, err)
	}
}

// records are those that readers of what is committed see, up to the end of the topic: a transaction that
// is open would keep them from it.
func (r *run) records() []string {
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	var ends kadm.ListedOffsets
	for err := errors.New("not asked"); err != nil; {
		if ends, err = kadm.NewClient(r.kafka).ListEndOffsets(ctx, r.name); err == nil {
			err = ends.Error() // leaders are being elected
		}
		if ctx.Err() != nil {
			r.t.Fatal(err)
		}
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(r.seeds...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.name: {0: kgo.NewOffset().AtStart(), 1: kgo.NewOffset().AtStart()}}))
	if err != nil {
		r.t.Fatal(err)
	}
	defer cl.Close()
	var all []string
	left := 2
	for left > 0 {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			r.t.Fatalf("the ends of the topic are not reached: %v", fetches.Err())
		}
		fetches.EachRecord(func(rec *kgo.Record) {
			if !rec.Attrs.IsControl() {
				all = append(all, string(rec.Value))
			}
			if end, _ := ends.Lookup(r.name, rec.Partition); rec.Offset == end.Offset-1 {
				left--
			}
		})
	}
	return all
}
