package admin

import (
	"log/slog"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/engine"
)

func TestReplicationForgetsADeletedReplica(t *testing.T) {
	logger := slog.New(slog.DiscardHandler)
	s, err := store.Open(store.Options{FS: vfs.Memory(), Dir: "/data", Clock: clock.System, Logger: logger, BootID: "boot"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var r Replication
	r.Start(clock.System, func(kafkaproto.NodeID) bool { return true })
	e := engine.New(engine.Options{
		Store: s, Clock: clock.System, Logger: logger,
		OnLeadership: func(p *engine.Partition, _ engine.Leadership) { r.LeaderChanged(p) },
	})
	defer e.Close()

	id := kafkaproto.PartitionID{Topic: kafkaproto.TopicID{1}}
	if err := e.Open(engine.Spec{ID: id, TP: kafkaproto.TopicPartition{Topic: "t"}, Config: store.Config{SegmentBytes: 1 << 20}}); err != nil {
		t.Fatal(err)
	}
	r.LeaderChanged(e.ByID(id))
	r.vacant[id] = clock.System.Now() // as during an election
	if err := e.Delete(id); err != nil {
		t.Fatal(err)
	}
	if len(r.vacant) != 0 || len(r.led) != 0 {
		t.Errorf("%d vacancies and %d led partitions remain", len(r.vacant), len(r.led))
	}
}
