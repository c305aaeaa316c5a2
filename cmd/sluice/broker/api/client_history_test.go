package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

func (r *rig) history(q uses.Query) []uses.Row {
	return r.broker.Uses.Report(q, func(acl.Resource) bool { return true }).Rows
}

func (r *rig) accesses() (all []string) {
	for _, row := range r.history(uses.Query{}) {
		all = append(all, fmt.Sprintf("%s %s records=%t denied=%t", row.Operation, row.Resource, row.Records(), row.Denied))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// The history of an open broker must have what an authorizer is asked, or ACLs that are derived from it deny a client.
func TestHistoryIsTheSameWithoutAnAuthorizer(t *testing.T) {
	rigs := map[string]*rig{
		"open":    newRig(t, rigOptions{config: map[string]string{"transaction.two.phase.commit.enable": "true"}}),
		"no ACLs": authorizerRig(t, true),
		"super user": newRig(t, rigOptions{config: map[string]string{
			config.AuthorizerKey: config.StandardAuthorizer, "super.users": "User:ANONYMOUS", "transaction.two.phase.commit.enable": "true",
		}}),
	}
	for _, row := range rigs["open"].broker.rows {
		seen := make(map[string][]string)
		for name, r := range rigs {
			topic := r.create(fmt.Sprint("t", row.Key), 1)
			for v := row.Min; v <= row.Max; v++ {
				c, req := r.dial(), sample(row.Key, v, topic)
				c.send(req)
				c.receive(req)
			}
			seen[name] = r.accesses()
		}
		if !slices.Equal(seen["open"], seen["no ACLs"]) || !slices.Equal(seen["open"], seen["super user"]) {
			t.Fatalf("after %s the histories differ:\n%q", row.Name, seen)
		}
	}
	if n := len(rigs["open"].accesses()); n < 20 {
		t.Errorf("all APIs together have left %d rows", n)
	}
}

func TestListingsLeaveNoAccessInTheHistory(t *testing.T) {
	for _, r := range []*rig{newRig(t, rigOptions{}), authorizerRig(t, true), authorizerRig(t, false)} {
		r.create("t", 1)
		all := kmsg.NewPtrMetadataRequest()
		all.IncludeTopicAuthorizedOperations = true
		c := r.dial()
		ask[*kmsg.MetadataResponse](c, all, 12)
		ask[*kmsg.ListGroupsResponse](c, kmsg.NewPtrListGroupsRequest(), 4)
		ask[*kmsg.ListTransactionsResponse](c, kmsg.NewPtrListTransactionsRequest(), 0)

		if got := r.accesses(); len(got) > 0 {
			t.Errorf("listings have left %q", got)
		}
		clients := r.history(uses.Query{View: uses.ByClient})
		if len(clients) != 1 || !clients[0].Anonymous || !clients[0].Cleartext || !clients[0].Host.IsLoopback() {
			t.Errorf("the clients are %+v", clients)
		}
	}
}

func TestIdleFetchSessionKeepsItsTopicsUsed(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := newTailingConsumer(r, 2, 1)
	r.broker.Uses.Close()
	r.broker.Uses = clienthistory.Open(clienthistory.Options{
		Clock: r.broker.Clock, Logger: r.broker.Log, FS: r.fs, Dir: "/", Image: r.broker.Controller.Image, LimitBytes: clienthistory.MaxBytes,
	})
	c.c = r.dial()

	c.fetch(nil)
	want := []string{"Read Topic:t-2-1-0 records=true denied=false", "Read Topic:t-2-1-1 records=true denied=false"}
	if got := r.accesses(); !slices.Equal(got, want) {
		t.Errorf("a fetch that names no topic has left %q", got)
	}
}

func TestIdleFetchAsABrokerUsesItsTopic(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("t", 1)
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = 7
	topic := appendNew(&req.Topics)
	topic.Topic = "t"
	appendNew(&topic.Partitions)

	ask[*kmsg.FetchResponse](r.dial(), req, 12)
	if got := r.accesses(); !slices.Contains(got, "Read Topic:t records=true denied=false") {
		t.Errorf("the fetch has left %q", got)
	}
}

func TestConnectionKeepsItsFirstLibrary(t *testing.T) {
	r := newRig(t, rigOptions{})
	c := r.dial()
	for _, version := range []string{"1.0", "admin"} {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName = "library"
		req.ClientSoftwareVersion = version
		ask[*kmsg.ApiVersionsResponse](c, req, 3)
		ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 12)
	}

	if clients := r.history(uses.Query{View: uses.ByClient}); len(clients) != 1 || clients[0].Version != "1.0" {
		t.Errorf("the clients are %+v", clients)
	}
}

func TestRepeatedRowsAllocateNothing(t *testing.T) {
	r := newRig(t, rigOptions{})
	topic := r.create("t", 1)
	requests := make(chan *Request, 1)
	replaceRule(t, kmsg.ApiVersions, func(req *Request) kmsg.Response { // The server goes on using req.
		requests <- &Request{Request: &server.Request{Conn: req.Conn}, broker: req.broker, row: req.row, ClientID: req.ClientID}
		return nil
	})
	ask[*kmsg.ApiVersionsResponse](r.dial(), kmsg.NewPtrApiVersionsRequest(), 0)
	req := <-requests

	keys := []kmsg.Key{
		kmsg.Produce, kmsg.Fetch, kmsg.Metadata, kmsg.Heartbeat, kmsg.OffsetCommit, kmsg.ListOffsets, kmsg.ConsumerGroupHeartbeat,
		kmsg.AddPartitionsToTxn, kmsg.EndTxn,
	}
	for _, key := range keys {
		req.Key, req.Version = key.Int16(), 3
		req.Body = sample(req.Key, req.Version, topic)
		results := []fetchResult{{topic: topic, filtered: recordsOf(batch.BuilderOptions{}, 10)}}
		allocs := testing.AllocsPerRun(50, func() {
			r.broker.authorize(req)
			req.noteFetched(results)
			if _, err := req.authorizedTopic(acl.Write, topic.Name, topic.ID, false); err != nil {
				t.Fatal(err)
			}
			req.noteRecords(acl.Write, topic, 100)
		})
		if allocs != 0 {
			t.Errorf("%s: %v allocations", key.Name(), allocs)
		}
	}
	if len(r.history(uses.Query{Topic: "t"})) == 0 {
		t.Error("the requests have left no row")
	}
}

// BenchmarkHistory compares what the history adds to a Produce request with a whole request of one small batch.
func BenchmarkHistory(b *testing.B) {
	r := newRig(b, rigOptions{})
	topic, c := r.create("t", 1), r.dial()
	requests := make(chan *Request, 1)
	old := accessRules[kmsg.ApiVersions]
	accessRules[kmsg.ApiVersions] = func(req *Request) kmsg.Response {
		requests <- req
		return nil
	}
	ask[*kmsg.ApiVersionsResponse](c, kmsg.NewPtrApiVersionsRequest(), 0)
	accessRules[kmsg.ApiVersions] = old
	req := <-requests

	b.Run("note", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			req.noteRecords(acl.Write, topic, 100)
		}
	})
	b.Run("produce", func(b *testing.B) {
		raw := kmsg.NewRequestFormatter().AppendRequest(nil, sample(kmsg.Produce.Int16(), 12, topic), 1)
		for b.Loop() {
			c.write(raw)
			if _, err := c.frame(); err != nil {
				b.Fatal(err)
			}
		}
	})
}
