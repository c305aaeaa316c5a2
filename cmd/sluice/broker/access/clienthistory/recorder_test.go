package clienthistory

import (
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

const day = 24 * time.Hour

type rig struct {
	*Recorder
	t     testing.TB
	clock *clock.Manual
	fs    *vfs.ErrFS
	image *meta.Image
	limit int64
	run   uint64
}

// newRig has the brokers 1 and 2, and the topics orders and idle. Its test calls tick, because the loop would race with it.
func newRig(t testing.TB, limit int64) *rig {
	r := &rig{t: t, clock: clock.NewManual(time.Unix(1_800_000_000, 0)), fs: vfs.Inject(vfs.Memory()), image: meta.Empty(), limit: limit}
	r.execute(meta.RegisterBroker{ID: 1, Directory: "a"})
	r.execute(meta.RegisterBroker{ID: 2, Directory: "b"})
	r.create("orders")
	r.create("idle")
	r.start()
	return r
}

func (r *rig) execute(c meta.Command) {
	r.t.Helper()
	static, _, err := config.NewStatic()
	if err != nil {
		r.t.Fatal(err)
	}
	records, _, err := r.image.Execute(c, meta.Env{Static: static})
	if err == nil {
		r.image, err = r.image.Apply(records...)
	}
	if err != nil || len(records) == 0 {
		r.t.Fatalf("%+v gave %d records: %v", c, len(records), err)
	}
}

func (r *rig) create(name string) {
	r.execute(meta.CreateTopics{Topics: []meta.NewTopic{{Name: name, Partitions: 1, Replication: 1}}})
}

// start begins the next run. Without a Close before, it follows a crash.
func (r *rig) start() {
	r.run++
	r.Recorder = Open(Options{
		Clock: r.clock, Logger: slog.New(slog.DiscardHandler), FS: r.fs, Dir: "/", Image: func() *meta.Image { return r.image },
		LimitBytes: r.limit, Run: r.run, PreviousRun: r.run - 1,
	})
	r.tasks.Close()
}

func (r *rig) pass(d time.Duration) {
	r.clock.Advance(d)
	r.tick(r.t.Context())
}

func user(name, clientID string) *uses.Client {
	return &uses.Client{Principal: acl.NewPrincipal("User:" + name), ClientID: clientID, Host: netip.MustParseAddr("10.0.0.1"), Listener: "L"}
}

func (r *rig) reading(topic string) uses.Access { return Read(topic, r.image.Topic(topic).ID) }

func (r *rig) ask(q uses.Query) uses.Report {
	return r.Report(q, func(acl.Resource) bool { return true })
}

func (r *rig) topic(name string) uses.Topic {
	all := r.ask(uses.Query{View: uses.ByTopic}).Topics
	return all[slices.IndexFunc(all, func(t uses.Topic) bool { return t.Name == name })]
}

func TestRowSumsItsRequests(t *testing.T) {
	r := newRig(t, MaxBytes)
	var cache Cache
	first := r.clock.Now().UnixMilli()
	for range 60 {
		r.Note(&cache, user("a", "c"), r.reading("orders"), 1000)
		r.clock.Advance(time.Second)
	}

	want := uses.Totals{FirstMs: first, LastMs: first + 59_000, IdleMs: 1000, Bytes: 60_000, BytesPerSec: 1000}
	if rows := r.ask(uses.Query{}).Rows; len(rows) != 1 || rows[0].Totals != want {
		t.Errorf("got %+v, want %+v", rows, want)
	}
	r.pass(20 * time.Second)
	if rate := r.ask(uses.Query{}).Rows[0].BytesPerSec; rate != 0 {
		t.Errorf("an idle client has the rate %d", rate)
	}

	r.pass(uses.Retention - time.Minute)
	if len(r.ask(uses.Query{}).Rows) != 1 || len(r.ask(uses.Query{WithinMs: day.Milliseconds()}).Rows) != 0 {
		t.Error("the row must last for the retention, and be no recent one")
	}
	r.pass(2 * time.Hour)
	if len(r.clients) != 0 || r.weight.Load() != 0 {
		t.Errorf("after the retention, %d clients weigh %d", len(r.clients), r.weight.Load())
	}
	r.Note(&cache, user("a", "c"), r.reading("orders"), 1)
	if len(r.ask(uses.Query{}).Rows) != 1 {
		t.Error("a connection that outlives its rows is not recorded")
	}
}

func TestGaps(t *testing.T) {
	cases := map[string]struct {
		between func(*rig)
		watched time.Duration
		rows    int
	}{
		"a stop":  {between: func(r *rig) { r.Close() }, watched: day, rows: 1},
		"a crash": {between: func(*rig) {}, rows: 1},
		"a run of another release": {rows: 1, between: func(r *rig) {
			r.Close()
			r.run++
		}},
		"a stop on a full disk": {rows: 1, between: func(r *rig) {
			r.fs.Hook(func(vfs.Op, string) error { return syscall.ENOSPC })
			r.Close()
			r.fs.Hook(func(vfs.Op, string) error { return nil })
		}},
		"a removed broker": {rows: 1, between: func(r *rig) {
			r.Close()
			r.execute(meta.UnregisterBroker{ID: 2})
		}},
		"a lost file": {between: func(r *rig) {
			r.Close()
			if err := Discard(r.fs, "/"); err != nil {
				r.t.Fatal(err)
			}
		}},
		"a changed byte": {between: func(r *rig) {
			r.Close()
			data := r.file()
			data[len(data)-6]++
			r.replaceFile(data)
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, MaxBytes)
			r.Note(nil, user("a", "c"), r.reading("orders"), 1)
			r.pass(day)
			c.between(r)
			r.clock.Advance(40 * day)
			r.start()

			got := r.ask(uses.Query{})
			if got.WatchedMs != c.watched.Milliseconds() || len(got.Rows) != c.rows || len(got.Gaps) == 0 {
				t.Errorf("got %+v", got)
			}
			if c.rows > 0 && got.Rows[0].IdleMs != day.Milliseconds() {
				t.Errorf("the downtime has aged the row to %d ms", got.Rows[0].IdleMs)
			}
		})
	}
}

func (r *rig) file() []byte {
	data, err := vfs.ReadFile(r.fs, "/"+FileName, maxFileBytes)
	if err != nil {
		r.t.Fatal(err)
	}
	return data
}

func (r *rig) replaceFile(data []byte) {
	if err := vfs.WriteFileAtomic(r.fs, "/"+FileName, data); err != nil {
		r.t.Fatal(err)
	}
}

func TestWallClockAgesNothing(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.Note(nil, user("a", "c"), r.reading("orders"), 1)
	r.clock.Step(400 * day)
	r.pass(time.Minute)
	r.Close()
	r.clock.Step(400 * day)
	r.start()

	if got := r.topic("orders"); got.IdleMs != 60_000 || got.KnownMs != 60_000 || r.ask(uses.Query{}).WatchedMs != 60_000 {
		t.Errorf("got %+v", got)
	}
}

func TestRecreatedTopicInheritsNothing(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.Note(nil, user("a", "c"), r.reading("orders"), 1)
	r.pass(day)
	r.execute(meta.DeleteTopics{Topics: []meta.TopicRef{{Name: "orders"}}})
	r.create("orders")

	if got := r.topic("orders"); got != (uses.Topic{Name: "orders"}) {
		t.Errorf("got %+v", got)
	}
	if len(r.ask(uses.Query{Topic: "orders"}).Rows)+len(r.ask(uses.Query{View: uses.ByRecords}).Rows) > 0 || len(r.ask(uses.Query{}).Rows) != 1 {
		t.Error("the old row must count for the name, and not for the new topic")
	}
}

func TestTopicsThatAreNeededWithoutARow(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.o.Followed = func() string { return "idle" }
	for _, name := range []string{"my-app-counts-changelog", "gone-counts-changelog", "my-app-output"} {
		r.create(name)
	}
	want := func(names ...string) {
		t.Helper()
		var got []string
		for _, topic := range r.ask(uses.Query{View: uses.ByTopic}).Topics {
			if topic.Job != "" {
				got = append(got, topic.Name)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, names) {
			t.Errorf("%q have a job, want %q", got, names)
		}
	}

	member := uses.Access{Operation: acl.Read, Resource: acl.Group("my-app")}
	r.Note(nil, user("a", "c"), member, 0)
	r.Note(nil, user("b", "c"), uses.Access{Operation: acl.Describe, Resource: acl.Group("gone")}, 0)
	want("idle", "my-app-counts-changelog")
	r.Note(nil, user("b", "c"), unnamed(member), 0)
	want("gone-counts-changelog", "idle", "my-app-counts-changelog")
}

func TestFloodCostsOnlyItsUsersDetails(t *testing.T) {
	const limit = 256 << 10
	floods := map[string]func(r *rig, n int) (*uses.Client, uses.Access){
		"client ids": func(r *rig, n int) (*uses.Client, uses.Access) {
			return user("noisy", fmt.Sprint(n)), r.reading("idle")
		},
		"hosts": func(r *rig, n int) (*uses.Client, uses.Access) {
			c := user("noisy", "c")
			c.Host = netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
			return c, r.reading("idle")
		},
		"groups": func(_ *rig, n int) (*uses.Client, uses.Access) {
			return user("noisy", "c"), uses.Access{Operation: acl.Read, Resource: acl.Group(fmt.Sprint(n))}
		},
		"missing topics": func(_ *rig, n int) (*uses.Client, uses.Access) {
			return user("noisy", fmt.Sprint(n)), uses.Access{Operation: acl.Describe, Resource: acl.Topic(fmt.Sprint(n))}
		},
	}
	for name, flood := range floods {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, limit)
			for n := range 20 {
				r.Note(nil, user("quiet", fmt.Sprint(n)), uses.Access{Operation: acl.Read, Resource: acl.Group("monthly")}, 0)
			}
			r.Note(nil, user("noisy", "old"), r.reading("orders"), 7)
			r.clock.Advance(day)

			var floods sync.WaitGroup
			for part := range 2 {
				floods.Go(func() {
					for n := range 10_000 {
						who, what := flood(r, 2*n+part)
						r.Note(nil, who, what, 1)
					}
				})
			}
			floods.Wait()

			var quiet, bytes int64
			rows := r.ask(uses.Query{}).Rows
			for _, row := range rows {
				bytes += row.Bytes
				if row.Principal.String() == "User:quiet" && !row.Merged {
					quiet++
				}
			}
			if quiet != 20 || bytes != 20_007 || r.weight.Load() > limit+limit/8 || len(rows) > limit/rowBytes {
				t.Errorf("%d rows of the other user, %d bytes, %d rows of weight %d", quiet, bytes, len(rows), r.weight.Load())
			}
			if got := r.ask(uses.Query{Topic: "orders"}).Rows; len(got) != 1 || got[0].Principal.String() != "User:noisy" {
				t.Errorf("the users of the topic are %+v", got)
			}
		})
	}
}

func TestFloodOfUsersKeepsTheLastUseOfATopic(t *testing.T) {
	r := newRig(t, 64<<10)
	r.Note(nil, user("monthly", "c"), r.reading("orders"), 1)
	r.clock.Advance(day)
	for n := range 5000 {
		r.Note(nil, user(fmt.Sprint(n), "c"), r.reading("idle"), 1)
	}

	if got := r.topic("orders"); got.IdleMs != day.Milliseconds() || len(r.clients) > 100 {
		t.Errorf("got %+v, with %d clients", got, len(r.clients))
	}
}

func TestClientListIsFair(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.Note(nil, user("quiet", "c"), uses.Access{}, 0)
	r.clock.Advance(day)
	for n := range uses.MaxClients + 1 {
		r.Note(nil, user("noisy", fmt.Sprint(n)), uses.Access{}, 1)
	}

	got := r.ask(uses.Query{View: uses.ByClient})
	if !got.Truncated || len(got.Rows) != uses.MaxClients || !slices.ContainsFunc(got.Rows, func(r uses.Row) bool { return r.ClientID == "c" }) {
		t.Errorf("%d rows, truncated: %t", len(got.Rows), got.Truncated)
	}
}

func TestOpenListenerHasItsLatestClients(t *testing.T) {
	r := newRig(t, MaxBytes)
	for n := range uses.MaxVisitors + 2 {
		r.Note(nil, user("ANONYMOUS", fmt.Sprint(n)), r.reading("orders"), 1)
		r.clock.Advance(time.Second)
	}
	r.Note(nil, user("ANONYMOUS", "0"), r.reading("idle"), 1)
	r.Note(nil, user("known", "logged-in"), r.reading("idle"), 1)

	l := uses.OpenListener{Name: "L", Anonymous: true}
	r.Describe(&l)
	var got []string
	for _, c := range l.Clients {
		got = append(got, c.ClientID)
	}
	if !slices.Equal(got, []string{"0", "6", "5", "4", "3"}) || l.WatchedMs != 7000 {
		t.Errorf("got %+v", l)
	}
}

func FuzzFile(f *testing.F) {
	r := newRig(f, MaxBytes)
	who := user("a", "\xff\x1b[2J")
	groups, _ := acl.NewGroups("sre")
	who.Principal = who.Principal.WithGroups(groups).WithAliases(acl.NewAliases("User:A"))
	r.Note(nil, who, r.reading("orders"), 5)
	r.Note(nil, who, uses.Access{Operation: acl.Create, Resource: acl.Topic("\xfe"), OrCluster: acl.Create, Denied: true}, 0)
	r.Close()
	if got, err := uses.DecodeReport(r.ask(uses.Query{}).Encode()); err != nil || len(got.Rows) != 2 || got.Rows[0].Client != *who {
		f.Fatalf("got %+v, %v", got, err)
	}
	file := r.file()
	f.Add(file[len(magic) : len(file)-4])

	f.Fuzz(func(t *testing.T, body []byte) {
		r := newRig(t, 4<<10)
		r.replaceFile(seal(append([]byte(magic), body...)))
		r.start()
		r.Note(nil, user("b", "c"), Read("gone", kafkaproto.TopicID{1}), 1)
		r.pass(time.Minute)
		r.ask(uses.Query{View: uses.ByTopic})

		head, rows, err := decodeFile(r.file())
		_, again, _ := uses.DecodeRows[saved](uses.EncodeRows(head, rows))
		if err != nil || !reflect.DeepEqual(rows, again) {
			t.Fatalf("the next file has %+v, then %+v: %v", rows, again, err)
		}
	})
}

func BenchmarkFlood(b *testing.B) {
	r := newRig(b, MaxBytes)
	who := user("noisy", "c")
	for n := 0; b.Loop(); n++ {
		r.Note(nil, who, uses.Access{Operation: acl.Read, Resource: acl.Group(fmt.Sprint(n))}, 0)
	}
}
