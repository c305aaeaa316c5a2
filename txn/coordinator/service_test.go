package coordinator

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/coord/coordtest"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// strictFrom is the first partition of an office that keeps its records when the power goes.
const strictFrom = 10

// office is a Service on logs in memory, in manual time, without goroutines.
type office struct {
	t     *testing.T
	s     *Service
	clock *clock.Manual
	logs  map[int32]*coordtest.Log
	topic int32 // partitions of StateTopic
	ids   kafkaproto.ProducerID
	// refuse marks of these partitions; told are those that were written.
	refuse map[int32]bool
	told   []Work
}

func newOffice(t *testing.T) *office {
	o := &office{t: t, clock: clock.NewManual(time.UnixMilli(1_000_000)), logs: map[int32]*coordtest.Log{}, refuse: map[int32]bool{}}
	o.start()
	t.Cleanup(func() { o.s.Close(); goleak.VerifyNone(t) })
	return o
}

func (o *office) start() {
	o.s = New(Options{
		Clock: o.clock, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)), Config: Config{
			IDExpiry: 1e9, TwoPhase: true,
			Relaxed: func(tp kafkaproto.TopicPartition) bool { return tp.Partition < strictFrom },
		},
		Partitions: func() int32 { return o.topic },
		Open: func(p int32) (coord.Log, error) {
			if o.logs[p] == nil {
				o.logs[p] = coordtest.NewLog(true)
			}
			return o.logs[p], nil
		},
		EnsureTopic: func() error {
			o.topic = 3
			o.s.Start(3)
			return nil
		},
		DrawID: func(reply func(kafkaproto.ProducerID, error)) { o.ids++; reply(o.ids, nil) },
		Mark: func(_ int32, w Work, done func([]kafkaproto.TopicPartition)) {
			o.told = append(o.told, w)
			var marked []kafkaproto.TopicPartition
			for _, p := range w.Partitions {
				if !o.refuse[p.Partition] {
					marked = append(marked, p)
				}
			}
			done(marked)
		},
	})
	o.s.Start(o.topic)
}

func (o *office) init(id string) (p coord.Producer, err error) {
	o.s.Init(InitRequest{ID: id, TimeoutMs: 60_000, Expected: None}, func(got, _ coord.Producer, e error) { p, err = got, e })
	return p, err
}

func (o *office) add(id string, p coord.Producer, partitions ...int32) (err error) {
	var tps []kafkaproto.TopicPartition
	for _, n := range partitions {
		tps = append(tps, kafkaproto.TopicPartition{Topic: "t", Partition: n})
	}
	o.s.Add(0, id, p, tps, 2, func(e error) { err = e })
	return err
}

func (o *office) status(id string) string { return o.describe(id).Status.String() }

func (o *office) describe(id string) *Description {
	var d *Description
	o.s.Describe(id, func(got *Description, err error) {
		if err != nil {
			o.t.Fatal(err)
		}
		d = got
	})
	return d
}

// TestMarkersGoOutUntilAllAreWritten: a partition that cannot be reached holds its transaction up, and
// nothing else; a restart finds what was decided.
func TestMarkersGoOutUntilAllAreWritten(t *testing.T) {
	o := newOffice(t)
	if err := o.add("nobody", None, 1); kafkaproto.Code(err) != kerr.InvalidProducerIDMapping.Code {
		t.Fatal(err)
	}
	p, err := o.init("a")
	if err != nil || p.ID != 1 {
		t.Fatal(p, err)
	}
	if err := o.add("a", p, 0, 1); err != nil {
		t.Fatal(err)
	}
	o.refuse[1] = true
	var next coord.Producer
	o.s.End("a", p, true, 2, func(got coord.Producer, e error) { next, err = got, e })
	if err != nil || next.Epoch != 1 {
		t.Fatal(next, err)
	}
	o.clock.Advance(10 * time.Second)
	if n := len(o.told); n < 5 || n > 30 || len(o.told[1].Partitions) != 1 {
		t.Fatalf("asked %d times, the second time for %v", n, o.told[1].Partitions)
	}
	want(t, "one is missing", o.status("a"), "PrepareCommit")
	want(t, "which", fmt.Sprint(o.describe("a").Partitions), "[t-1]")
	if err := o.add("a", next, 0); kafkaproto.Code(err) != kerr.ConcurrentTransactions.Code {
		t.Fatal(err)
	}

	o.s.Close()
	o.told = nil
	o.start()
	if len(o.told) != 1 || len(o.told[0].Partitions) != 2 || !o.told[0].Commit {
		t.Fatalf("after a restart: %v", o.told)
	}
	o.refuse[1] = false
	o.clock.Advance(time.Second)
	want(t, "all is marked", o.status("a"), "CompleteCommit")
	if err := o.add("a", next, 0); err != nil {
		t.Fatal(err)
	}
	o.clock.Advance(time.Minute)
	want(t, "its time is over", o.status("a"), "CompleteAbort")
}

// TestResign: the next coordinator sends what is left, the former one nothing more.
func TestResign(t *testing.T) {
	o := newOffice(t)
	p, _ := o.init("a")
	if err := o.add("a", p, 1); err != nil {
		t.Fatal(err)
	}
	o.refuse[1] = true
	o.s.End("a", p, false, 2, func(coord.Producer, error) {})
	shard := coord.PartitionOf("a", o.topic)
	o.s.Resign(shard)
	o.clock.Advance(time.Second)
	n := len(o.told)
	o.clock.Advance(time.Minute)
	if len(o.told) != n {
		t.Fatal("who has resigned goes on")
	}
	o.refuse[1] = false
	o.s.Lead(shard)
	o.clock.Advance(time.Second)
	want(t, "the next one", o.status("a"), "CompleteAbort")
}

// TestDecisionThatWasCommittedLate: a disk that stalls for longer than answers wait holds the markers up, and
// loses none of them.
func TestDecisionThatWasCommittedLate(t *testing.T) {
	o := newOffice(t)
	p, _ := o.init("a")
	if err := o.add("a", p, 1); err != nil {
		t.Fatal(err)
	}
	log := o.logs[coord.PartitionOf("a", o.topic)]
	log.Auto(false)
	o.s.End("a", p, true, 2, func(coord.Producer, error) {})
	o.clock.Advance(time.Minute)
	if len(o.told) > 0 {
		t.Fatal("markers before the decision was durable")
	}
	log.Auto(true)
	log.Commit()
	o.clock.Advance(time.Minute)
	want(t, "after the stall", o.status("a"), "CompleteCommit")
}

// TestMarkerOfAnEarlierTransaction: a coordinator that has lost its state, and read it again, does not go on with
// the markers of before: those of an old client would end its next transaction.
func TestMarkerOfAnEarlierTransaction(t *testing.T) {
	o := newOffice(t)
	p, _ := o.init("a")
	begin := func() {
		t.Helper()
		o.s.Add(0, "a", p, []kafkaproto.TopicPartition{{Topic: "t", Partition: 1}}, 0, func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	begin()
	o.refuse[1] = true
	o.s.End("a", p, false, 0, func(coord.Producer, error) {})
	o.clock.Advance(10 * time.Second) // by now it is tried once a second
	log := o.logs[coord.PartitionOf("a", o.topic)]
	log.Fail(errors.New("disk"))
	same := ""
	for i := 0; coord.PartitionOf(same, o.topic) != coord.PartitionOf("a", o.topic) || same == ""; i++ {
		same = fmt.Sprint("other", i)
	}
	if _, err := o.init(same); err == nil {
		t.Fatal("nothing failed")
	}
	o.refuse[1] = false
	for range 10 {
		o.clock.Advance(20 * time.Millisecond)
	}
	want(t, "after it was loaded again", o.status("a"), "CompleteAbort")
	begin()
	o.told = nil
	o.clock.Advance(10 * time.Second)
	if len(o.told) > 0 {
		t.Fatalf("a marker within the next transaction: %+v", o.told)
	}
}
