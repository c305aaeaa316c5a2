package quorum

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// inject appends a batch to the metadata log without executing a command.
func (f *fabric) inject(b batch.Batch) {
	f.t.Helper()
	_, err := f.leader().controller().rep.p.Append(b, engine.AppendOptions{
		Controller: true,
	})
	if err != nil {
		f.t.Fatal(err)
	}
}

func TestUnknownRecordFailsTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.startAll()
		builder := batch.NewBuilder(batch.BuilderOptions{})
		builder.Add(batch.Record{Value: []byte(`{"type":"FUTURE_RECORD","version":0,"data":{}}`)})
		unknown, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		f.inject(unknown)
		f.until("the record is committed", func() bool { return f.brokers[0].controller().Err() != nil })
		f.brokers[0].stop()
		f.brokers[0].start()
		for _, b := range f.brokers {
			f.until("the controller fails", func() bool { return b.controller() != nil && b.controller().Err() != nil })
			if err := b.controller().Err(); !errors.Is(err, ErrMetadataFailed) || !errors.Is(err, meta.ErrNewerRelease) {
				t.Errorf("%s: %v", b.addr, err)
			}
		}
	})
}

// unreadablePartition fails every read until a point in time.
type unreadablePartition struct {
	Partition
	until time.Time
}

func (p unreadablePartition) Read(off kafkaproto.Offset, size int, iso engine.Isolation, minOne bool) (engine.Read, error) {
	if time.Now().Before(p.until) {
		return engine.Read{}, io.ErrUnexpectedEOF
	}
	return p.Partition.Read(off, size, iso, minOne)
}

func TestPersistentReadErrorsFenceTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 3)
		defer f.close()
		f.startAll()
		leader := f.leader().controller()
		c := f.brokers[int(leader.NodeID())%3].controller()
		failReads := func(d time.Duration, topic string) {
			c.rep.post(func() { c.rep.p = unreadablePartition{c.rep.p, time.Now().Add(d)} })
			synctest.Wait()
			if err := made(leader.Do(createCmd(topic))); err != nil {
				t.Fatal(err)
			}
		}
		failReads(readRetryLimit/2, "transient")
		f.until("the read is retried", func() bool { return c.Image().Topic("transient") != nil })
		failReads(time.Hour, "persistent")
		f.until("the broker is fenced", func() bool {
			n := leader.Image().Node(c.NodeID())
			return n.Fenced && n.Stopping
		})
		if !errors.Is(c.Err(), io.ErrUnexpectedEOF) || leader.Err() != nil {
			t.Errorf("follower: %v; leader: %v", c.Err(), leader.Err())
		}
	})
}

func TestTransactionMarkerIsSkipped(t *testing.T) {
	w := newWorld(t)
	c := w.open()
	create(t, c, "before")
	_ = c.Close()
	if _, err := w.log.Append(batch.Control(batch.Abort, 0, 77, 0, 0), store.AppendOptions{}); err != nil {
		t.Fatal(err)
	}
	c = w.reopen(c)
	create(t, c, "after")
	c = w.reopen(c)
	defer c.Close()
	if _, err := c.Deleted(); err != nil || c.Image().TopicCount() != 2 {
		t.Errorf("topics %v: %v", topics(c.Image()), err)
	}
}
