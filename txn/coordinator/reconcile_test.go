package coordinator

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// cutPower starts the coordinator anew on what the power has left, and tells it of what partitions have open.
func (o *office) cutPower(open ...Open) (fates []Fate) {
	o.t.Helper()
	o.s.Close()
	for p, l := range o.logs {
		o.logs[p] = l.Crashed(l.Lasting())
	}
	topic := o.topic
	o.topic, o.told = 0, nil
	o.start()
	o.topic = topic
	o.s.Reconcile(open, true, func(got []Fate, err error) {
		if fates = got; err != nil {
			o.t.Fatal(err)
		}
	})
	o.s.Start(topic)
	return fates
}

func (o *office) end(id string, p coord.Producer, commit bool, version int16) (next coord.Producer) {
	o.t.Helper()
	o.s.End(id, p, commit, version, func(got coord.Producer, err error) {
		if next = got; err != nil {
			o.t.Fatal(err)
		}
	})
	return next
}

// TestPowerCut: the end of a transaction is as durable as its records, and what others decide by is synced (T8).
func TestPowerCut(t *testing.T) {
	const loose, kept = 1, strictFrom
	for _, c := range []struct {
		name       string
		version    int16
		partitions []int32
		end        func(o *office, p coord.Producer)
		want       string
	}{
		{"relaxed", 2, []int32{loose}, func(o *office, p coord.Producer) { o.end("a", p, true, 2) }, "CompleteAbort"},
		{"strict", 2, []int32{kept}, func(o *office, p coord.Producer) { o.end("a", p, true, 2) }, "CompleteCommit"},
		{"both", 2, []int32{loose, kept}, func(o *office, p coord.Producer) { o.end("a", p, true, 2) }, "CompleteCommit"},
		{"of an old client", 0, []int32{loose}, func(o *office, p coord.Producer) { o.end("a", p, true, 0) }, "CompleteCommit"},
		{"open, relaxed", 2, []int32{loose, kept}, func(*office, coord.Producer) {}, "CompleteAbort"},
		{"open, strict", 2, []int32{kept}, func(*office, coord.Producer) {}, "Ongoing"},
		{"prepared", 2, []int32{loose}, func(o *office, p coord.Producer) { o.prepare("a", p) }, "Ongoing"},
		{"prepared and committed", 2, []int32{loose}, func(o *office, p coord.Producer) {
			o.prepare("a", p)
			o.end("a", p, true, 2)
		}, "CompleteCommit"},
		{"by its token", 2, []int32{loose}, func(o *office, p coord.Producer) {
			o.prepare("a", p)
			o.s.Complete("a", p, true, func(err error) {
				if err != nil {
					o.t.Fatal(err)
				}
			})
		}, "CompleteCommit"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOffice(t)
			p, _ := o.init("a")
			var tps []kafkaproto.TopicPartition
			for _, n := range c.partitions {
				tps = append(tps, kafkaproto.TopicPartition{Topic: "t", Partition: n})
			}
			o.s.Add(0, "a", p, tps, c.version, func(err error) {
				if err != nil {
					t.Fatal(err)
				}
			})
			c.end(o, p)
			o.cutPower()
			want(t, "after the power cut", o.status("a"), c.want)
		})
	}
}

func (o *office) prepare(id string, p coord.Producer) {
	o.t.Helper()
	o.s.Prepare(id, p, func(err error) {
		if err != nil {
			o.t.Fatal(err)
		}
	})
}

// TestProducerGoesOnAfterAPowerCut: the pair that came with an end that was lost is good for the next transaction, and
// so for no other producer.
func TestProducerGoesOnAfterAPowerCut(t *testing.T) {
	o := newOffice(t)
	p, _ := o.init("a")
	if err := o.add("a", p, 1); err != nil {
		t.Fatal(err)
	}
	next := o.end("a", p, true, 2)
	o.cutPower()
	if err := o.add("a", p, 1); err == nil {
		t.Error("the transaction goes on whose records may be missing")
	}
	if err := o.add("a", next, 1); err != nil {
		t.Error(err)
	}
	if other, err := o.init("b"); err != nil || other.ID == p.ID {
		t.Error(other, err)
	}
}

// TestFates: what partitions have open is judged by the epoch that wrote it.
func TestFates(t *testing.T) {
	o := newOffice(t)
	p, _ := o.init("a")
	transact := func(commit, prepared bool) (token coord.Producer) {
		t.Helper()
		token = p
		if err := o.add("a", p, 1); err != nil {
			t.Fatal(err)
		}
		if prepared {
			o.prepare("a", p)
		}
		p = o.end("a", p, commit, 2)
		return token
	}
	committed, aborted := transact(true, true), transact(false, true)
	forgotten, last := transact(true, false), transact(true, false)
	if err := o.add("a", p, strictFrom); err != nil { // what came before is on disk with it
		t.Fatal(err)
	}
	at := func(partition int32, p coord.Producer) Open {
		return Open{kafkaproto.TopicPartition{Topic: "t", Partition: partition}, p}
	}
	got := o.cutPower(at(1, committed), at(1, aborted), at(1, forgotten), at(1, last), at(strictFrom, p), at(1, p), at(1, pair(99, 0)))
	want(t, "fates", fmt.Sprint(got), fmt.Sprint([]Fate{Committed, Aborted, Aborted, Aborted, Live, Aborted, Unheard}))
	o.end("a", p, true, 2)
	got = o.cutPower(at(1, p), at(strictFrom, p))
	want(t, "after the end", fmt.Sprint(got), fmt.Sprint([]Fate{Committed, Committed}))
}
