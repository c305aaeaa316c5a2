package api

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/controller/acl"
	records "github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/replica/engine"
)

// pairs appends one batch of records, given as key, value, key, value.
func (r *rig) pairs(t *Topic, partition int32, ts int64, kv ...string) {
	r.t.Helper()
	b := batch.NewBuilder(batch.BuilderOptions{})
	for i := 0; i < len(kv); i += 2 {
		b.Add(batch.Record{Timestamp: ts, Key: []byte(kv[i]), Value: []byte(kv[i+1])})
	}
	out, err := b.Build()
	if err == nil {
		_, err = t.Partitions[partition].Append(out, engine.AppendOptions{NowMs: ts})
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (c *client) find(q records.Query) *records.Response {
	c.t.Helper()
	return ask[*records.Response](c, &records.Request{Query: q}, 0)
}

func values(a *records.Answer) string {
	var out []string
	for _, r := range a.Records {
		out = append(out, string(r.Value))
	}
	return strings.Join(out, " ")
}

func TestFindRecords(t *testing.T) {
	r := newRig(t, rigOptions{})
	topic := r.create("orders", 3)
	r.pairs(topic, 0, 1000, "u1", "a", "u2", "b", "u1", "c")
	r.pairs(topic, 2, 2000, "u1", "d")
	r.pairs(topic, 2, 1500, "u1", "e", "u3", "f")
	c := r.dial()
	got := c.find(records.Query{Topic: "orders", Value: []byte("u1"), Latest: true}).Answer
	// In partition 2 the newest is e, by its offset; by time it is still above what partition 0 has.
	if values(got) != "e" || !got.Complete || got.Next != "" || len(got.Partitions) != 3 || got.Field != "key" ||
		got.TopicID != topic.ID.String() {
		t.Fatalf("%+v", got)
	}
	if one := got.Records[0]; one.Topic != "orders" || one.ID != (records.ID{Topic: topic.ID, Partition: 2, Offset: 1}) ||
		one.Location.Broker != 7 {
		t.Errorf("%+v", one)
	}
	by := c.find(records.Query{TopicID: topic.ID.String(), At: &records.At{Partition: 2, Offset: 1}}).Answer
	if values(by) != "e" {
		t.Errorf("by id: %+v", by)
	}
	// Page by page, each partition by offset, and between them the newest first.
	var all []string
	q := records.Query{Topic: "orders", Value: []byte("u1"), Limit: 1}
	for {
		a := c.find(q).Answer
		if all = append(all, values(a)); a.Next == "" {
			break
		}
		q.Next = a.Next
	}
	if got := strings.TrimSpace(strings.Join(all, " ")); got != "e d c a" {
		t.Errorf("history: %s", got)
	}
	none := c.find(records.Query{Topic: "orders", Value: []byte("nobody")}).Answer
	if len(none.Records) > 0 || !none.Complete {
		t.Errorf("%+v", none)
	}
	if _, err := none.One(); err != records.ErrNone { //nolint:errorlint // it is the plain one
		t.Error(err)
	}
}

func TestFindRecordsRefuses(t *testing.T) {
	r := newRig(t, rigOptions{})
	r.create("orders", 1)
	c := r.dial()
	for _, x := range []struct {
		q    records.Query
		want *kerr.Error
		say  string
	}{
		{records.Query{Topic: "nope"}, kerr.UnknownTopicOrPartition, "topic nope does not exist"},
		{records.Query{TopicID: "short"}, kerr.InvalidRequest, `"short"`},
		{records.Query{Topic: "orders", Field: "value"}, kerr.InvalidRequest, `"value"`},
		{records.Query{Topic: "orders", Partitions: []int32{1}}, kerr.UnknownTopicOrPartition, "partitions 0 to 0, not 1"},
		{records.Query{Topic: "orders", Next: "x"}, kerr.InvalidRequest, `"x"`},
		{records.Query{Topic: "orders", Next: "5:9"}, kerr.InvalidRequest, "no partition 5"},
	} {
		resp := c.find(x.q)
		wantCode(t, x.say, resp.ErrorCode, x.want)
		if resp.Answer != nil || resp.ErrorMessage == nil || !strings.Contains(*resp.ErrorMessage, x.say) {
			t.Errorf("%+v says %v", x.q, resp.ErrorMessage)
		}
	}
}

func TestFindRecordsWhileAReauthenticationDropsAGroup(t *testing.T) {
	r := newRig(t, rigOptions{config: map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "Group:sre",
	}})
	r.pairs(r.create("orders", 1), 0, 1000, "u1", "a")
	sre, err := acl.NewGroups("sre")
	if err != nil {
		t.Fatal(err)
	}
	for after, want := range map[acl.Groups]error{sre: nil, {}: kerr.TopicAuthorizationFailed} {
		groups := sre
		actor := func() (a audit.Actor) {
			a.Principal, groups = acl.NewPrincipal("User:sam").WithGroups(groups), after
			return a
		}
		answer, err := r.broker.findAs(t.Context(), actor, records.Query{Topic: "orders", Value: []byte("u1"), Latest: true}, time.Minute)
		if !errors.Is(err, want) || (answer == nil) != (want != nil) {
			t.Errorf("with groups %q after the search: %+v, %v", after.Names(), answer, err)
		}
	}
}
