package txn_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/coord/coordtest"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/transport"
	"github.com/sluicelog/sluice/txn/coordinator"
	"github.com/sluicelog/sluice/txn/enlist"
	"github.com/sluicelog/sluice/txn/relay"
)

// remote is a coordinator on broker 2, as broker 1 reaches it.
type remote struct {
	*coordinator.Service
	log      *coordtest.Log
	relay    *relay.Relay
	enlister *enlist.Enlister
}

func newRemote(t *testing.T) *remote {
	r, next := &remote{log: coordtest.NewLog(true)}, kafkaproto.ProducerID(0)
	o := coordinator.Options{
		Clock: clock.NewManual(time.Unix(1, 0)), Logger: slog.New(slog.DiscardHandler), Config: coordinator.Config{IDExpiry: 1e9},
		Partitions: func() int32 { return 1 }, Open: func(int32) (coord.Log, error) { return r.log, nil },
		DrawID: func(reply func(kafkaproto.ProducerID, error)) { next++; reply(next, nil) },
	}
	r.Service = coordinator.New(o)
	r.Start(1)
	find := func(string) (kafkaproto.NodeID, bool, error) { return 2, false, nil }
	call := func(ctx context.Context, _ kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
		handle := relay.New(relay.Options{Coordinator: r.Service}).Handle
		if method == enlist.Method {
			handle = enlist.New(enlist.Options{Coordinator: r.Service}).Handle
		}
		resp, err := handle(ctx, body)
		if size := max(len(body), len(resp)); size > transport.MaxCall {
			t.Errorf("a call carries %d bytes", size)
		}
		return resp, err
	}
	r.relay = relay.New(relay.Options{Coordinator: coordinator.New(o), Find: find, Call: call,
		Coordinators: func() ([]kafkaproto.NodeID, error) { return []kafkaproto.NodeID{2}, nil }})
	r.enlister = enlist.New(enlist.Options{Find: find, Call: call})
	t.Cleanup(r.Close)
	t.Cleanup(r.enlister.Close)
	return r
}

func (r *remote) init(id string) (p coord.Producer) {
	r.Init(coordinator.InitRequest{ID: id, TimeoutMs: 1000, Expected: coordinator.None}, func(got, _ coord.Producer, _ error) { p = got })
	return p
}

func TestRemoteListKeepsAllIDs(t *testing.T) {
	r := newRemote(t)
	var ids []string
	for i := range 1000 {
		ids = append(ids, fmt.Sprintf("caf\xe9-%01000d", i))
		r.init(ids[i])
	}
	all, err := r.relay.List(t.Context(), false)
	if err != nil || !slices.EqualFunc(all, ids, func(d coordinator.Description, id string) bool { return d.ID == id }) {
		t.Errorf("the %d listed ids are not the %d created: %v", len(all), len(ids), err)
	}
	if d, err := r.relay.Describe(t.Context(), ids[7]); err != nil || d.ID != ids[7] {
		t.Errorf("an id that is not UTF-8 was not found: %v", err)
	}
}

func TestRemoteEnlistOfManyTopics(t *testing.T) {
	r := newRemote(t)
	req := enlist.Request{ID: "a", Producer: r.init("a"), Version: 2}
	for i := range 5000 {
		req.Partitions = append(req.Partitions, kafkaproto.TopicPartition{Topic: fmt.Sprintf("%0249d", i)})
	}
	done := make(chan error, 1)
	r.enlister.Enlist(req, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	r.Describe("a", func(d *coordinator.Description, err error) {
		if err == nil && !slices.Equal(d.Partitions, req.Partitions) {
			err = fmt.Errorf("%d partitions were added", len(d.Partitions))
		}
		done <- err
	})
	if err := <-done; err != nil {
		t.Error(err)
	}
	if _, err := r.relay.Describe(t.Context(), "a"); !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("describe: got %v, want MESSAGE_TOO_LARGE", err)
	}
}

func TestDeposedCoordinatorGivesNoVerdict(t *testing.T) {
	r := newRemote(t)
	m := coordinator.ClientMarker{Producer: r.init("a").ID}
	r.log.Depose(kerr.NotLeaderForPartition)
	if verdict, err := r.relay.JudgeMarker(t.Context(), []kafkaproto.NodeID{2}, m); !errors.Is(err, kerr.NotCoordinator) {
		t.Errorf("verdict %d, error %v; want NOT_COORDINATOR", verdict, err)
	}
}
