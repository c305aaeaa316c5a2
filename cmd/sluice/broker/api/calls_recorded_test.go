package api

import (
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/balancer"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

var recordCalls = flag.Bool("record-calls", false, "rewrite "+recordedCallsFile+"; only a new call may change it")

const recordedCallsFile = "testdata/calls.txt"

// releasedCall is a private call as a released client sends it. The numbers do not come from package calls, so that a
// change there fails the test.
type releasedCall struct {
	name  string
	tag   uint32
	query string
	// limit is the size of the largest query that the broker reads, or 0 if it reads none.
	limit int
}

var releasedCalls = []releasedCall{
	{name: "Report", tag: 0x51FE, query: "7", limit: 16},
	{name: "Traffic", tag: 0x53B0},
	{name: "Self", tag: 0x5399},
	{name: "Uses", tag: 0x53C0, query: `{"view":"topics"}`, limit: 4 << 10},
	{name: "Controllers", tag: 0x51F2, query: "null"},
	{name: "ReplicaCounts", tag: 0x51F3},
	{name: "Retired", tag: 0x51D6},
	{name: "RegistryURL", tag: 0x51E8},
	{name: "Latency", tag: 0x5347},
	{name: "Problems", tag: 0x51FA},
	{name: "Obstacles", tag: 0x5264},
	{name: "Decisions", tag: 0x5210},
	{name: "Progress", tag: 0x51FB, query: `{"group":"g"}`, limit: 256 << 10},
	{name: "Abandoned", tag: 0x53D0},
	{name: "Limits", tag: 0x53E0, query: "{}"},
	{name: "StoredByPrefix", tag: 0x53E1},
	{name: "Passwords", tag: 0x53E2, query: `[{"user":"nobody"}]`},
}

// callCombinations begins with the one that Sluice's clients send. The others show which call wins.
var callCombinations = []string{
	"Controllers ReplicaCounts Retired",
	"RegistryURL Latency Problems Obstacles Progress",
	"Report Traffic Self Uses Retired",
	"Traffic Self Uses Retired",
	"Self Uses Retired",
	"Uses Retired",
}

// callUsers are logins, except the first. Only admin is a super user, and callSetting.start has the ACLs of the others.
var callUsers = []string{"anonymous", "nobody", "member", "viewer", "operator", "admin"}

// callSetting is a kind of broker, and the listener at which the requests arrive.
type callSetting struct {
	name                                   string
	noAuthorizer, single, bare, controller bool
	endpoint                               int8
	badQueries                             bool
}

var callSettings = []callSetting{
	{name: "a broker of a cluster", endpoint: 1, badQueries: true},
	{name: "a single node without an authorizer", endpoint: 1, single: true, noAuthorizer: true},
	{name: "a broker without a node and a registry", endpoint: 1, single: true, bare: true},
	{name: "a controller listener, asked as a broker's", endpoint: 1, controller: true},
	{name: "a controller listener without an authorizer", endpoint: 2, controller: true, noAuthorizer: true},
}

// TestRecordedCalls holds the responses to the private calls, and the permissions that they leave in the client history.
func TestRecordedCalls(t *testing.T) {
	var got strings.Builder
	for _, s := range callSettings {
		fmt.Fprintf(&got, "# %s\n", s.name)
		for _, call := range releasedCalls {
			s.record(t, &got, call.name, s.queries(call))
		}
		for _, names := range callCombinations {
			s.record(t, &got, names, []callQuery{combination(names)})
		}
	}

	if *recordCalls {
		if err := os.WriteFile(recordedCallsFile, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(recordedCallsFile)
	if err != nil {
		t.Fatal(err)
	}

	gotLines, wantLines := strings.Split(got.String(), "\n"), strings.Split(string(want), "\n")
	for i := range min(len(gotLines), len(wantLines)) {
		if gotLines[i] != wantLines[i] {
			t.Fatalf("%s:%d:\n got %s\nwant %s", recordedCallsFile, i+1, gotLines[i], wantLines[i])
		}
	}
	if len(gotLines) != len(wantLines) {
		t.Errorf("got %d lines, and %s has %d", len(gotLines), recordedCallsFile, len(wantLines))
	}
}

// callQuery is the tagged fields of one request.
type callQuery struct {
	name string
	tags map[uint32]string
}

func (s callSetting) queries(call releasedCall) []callQuery {
	query := func(name, value string) callQuery { return callQuery{name, map[uint32]string{call.tag: value}} }
	padded := func(size int) string { return call.query + strings.Repeat(" ", size-len(call.query)) }

	valid := query("valid", call.query)
	switch {
	case !s.badQueries:
		return []callQuery{valid}
	case call.limit == 0:
		return []callQuery{valid, query("malformed", "{"), query("large", padded(512<<10))}
	}
	return []callQuery{
		valid, query("malformed", "{"), query("empty", ""), query("largest", padded(call.limit)), query("oversized", padded(call.limit+1)),
	}
}

func combination(names string) callQuery {
	q := callQuery{name: "valid", tags: make(map[uint32]string)}
	for _, call := range releasedCalls {
		if slices.Contains(strings.Fields(names), call.name) {
			q.tags[call.tag] = call.query
		}
	}
	return q
}

// record sends the queries to a new broker as each user. It writes each distinct response once, below its requests.
func (s callSetting) record(t *testing.T, out *strings.Builder, title string, queries []callQuery) {
	synctest.Test(t, func(t *testing.T) {
		r := s.start(t)
		var responses []string
		requests := make(map[string][]string)
		for _, q := range queries {
			users := make(map[string][]string)
			for _, user := range callUsers {
				response := s.respond(r, user, q)
				if !slices.Contains(responses, response) {
					responses = append(responses, response)
				}
				users[response] = append(users[response], user)
			}
			for response, names := range users {
				requests[response] = append(requests[response], q.name+": "+strings.Join(names, " "))
			}
		}

		fmt.Fprintf(out, "\n%s\n", title)
		for _, response := range responses {
			fmt.Fprintf(out, "  %s\n%s", strings.Join(requests[response], "\n  "), response)
		}
		for _, access := range r.accesses() {
			fmt.Fprintf(out, "  history: %s\n", access)
		}
	})
}

// respond returns every field of the response as text.
func (s callSetting) respond(r *rig, user string, q callQuery) string {
	var c *client
	if user == "anonymous" {
		c = r.pipe("OPEN")
	} else {
		c = r.pipe("PLAINTEXT").logInAs(user)
	}

	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = s.endpoint
	for tag, value := range q.tags {
		req.UnknownTags.Set(tag, []byte(value))
	}
	resp := ask[*kmsg.DescribeClusterResponse](c, req, 2)

	var brokers []string
	for _, b := range resp.Brokers {
		brokers = append(brokers, fmt.Sprintf("%d@%s:%d", b.NodeID, b.Host, b.Port))
	}
	text := fmt.Sprintf("    error=%d throttle=%d endpoint=%d cluster=%q controller=%d operations=%d brokers=%s\n",
		resp.ErrorCode, resp.ThrottleMillis, resp.EndpointType, resp.ClusterID, resp.ControllerID, resp.ClusterAuthorizedOperations, brokers)
	if resp.ErrorMessage != nil {
		text += fmt.Sprintf("    message=%q\n", *resp.ErrorMessage)
	}
	resp.UnknownTags.Each(func(tag uint32, value []byte) { text += fmt.Sprintf("    %X=%#q\n", tag, value) })
	return text
}

func (s callSetting) start(t *testing.T) *rig {
	values := map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN", "super.users": "User:admin",
		"listener.name.plaintext.plain.sasl.jaas.config": authn.PlainModule + " required user_" + strings.Join(callUsers[1:], "=pw user_") + "=pw;",
	}
	if !s.noAuthorizer {
		values[config.AuthorizerKey] = config.StandardAuthorizer
	}
	r := newRig(t, rigOptions{config: values, quiet: true, server: func(o *server.Options) {
		o.Listeners[0].Protocol = server.SASLPlaintext
		o.Listeners = append(o.Listeners, server.Listener{Name: "OPEN", Protocol: server.Plaintext, Addr: "127.0.0.1:0"})
	}})

	b := r.broker
	var err error
	b.Authn, err = authn.Load(t.Context(), authn.Options{Static: r.config.Static(), Clock: b.Clock, Logger: b.Log, Image: b.Controller.Image})
	if err != nil {
		t.Fatal(err)
	}
	b.ClusterID = "c"
	b.decide(samples.Subject{Kind: samples.ConnectionRefused, Code: "code"}, "reason", "remedy")

	var traffic balancer.Traffic
	for _, name := range []string{"open", "secret"} {
		traffic.Partitions = append(traffic.Partitions, balancer.Rates{ID: kafkaproto.PartitionID{Topic: r.create(name, 1).ID}, In: 1})
	}
	if !s.noAuthorizer {
		r.addACLs(
			userACL("member", acl.Describe, acl.Group("g")), userACL("member", acl.Describe, acl.Topic("open")),
			userACL("viewer", acl.Describe, acl.Cluster()), userACL("viewer", acl.Describe, acl.Topic("open")),
			userACL("operator", acl.Alter, acl.Cluster()), userACL("operator", acl.Describe, acl.Group("g")),
		)
	}
	time.Sleep(time.Minute)

	if !s.single {
		r.withOthers().traffic = func() balancer.Traffic { return traffic }
	}
	if !s.bare {
		b.Node = fixedNode{}
		b.RegistryURLs = []url.URL{{Scheme: "http", Host: "registry:8081"}}
	}
	if s.controller {
		b.controllerEndpoint.names = []string{"PLAINTEXT", "OPEN"}
	}
	return r
}

func userACL(user string, op acl.Operation, resource acl.Resource) acl.Binding {
	return acl.Binding{
		Type: resource.Type, Name: resource.Name, Pattern: acl.Literal, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow,
	}
}

// fixedNode has something to hide in each of its responses. The calls use no other method of Node.
type fixedNode struct{ Node }

func (fixedNode) Problems(_ context.Context, withControllers bool) []health.Problem {
	return []health.Problem{
		{Kind: "of_cluster", Text: fmt.Sprint("with controllers: ", withControllers)},
		{Kind: "of_topics", Text: "text", Topics: []string{"open/0", "secret/0"}},
	}
}

func (fixedNode) Activity(_ context.Context, q samples.Query) samples.Report {
	group := q.Groups[0]
	return samples.Report{
		Commits:   []samples.Commit{{Group: group, Topic: "open"}, {Group: group, Topic: "secret"}},
		Throttles: []samples.Throttle{{Group: group, Quota: "request_percentage", Entity: "entity", Limit: 1}},
	}
}

func (fixedNode) Report(_ context.Context, node kafkaproto.NodeID) (calls.NodeReport, error) {
	return calls.NodeReport{Files: map[string][]byte{fmt.Sprint("node-", node): {1}}}, nil
}

func (fixedNode) Latency() samples.Latency {
	return samples.Latency{Requests: 1, Slowed: &samples.Slowdown{Writers: samples.Writers{Topics: []string{"open", "secret"}}}}
}

func (fixedNode) Obstacles(context.Context) []string { return []string{"obstacle"} }
func (fixedNode) Unready() []string                  { return []string{"metadata"} }
func (fixedNode) RoundTrips() []samples.RoundTrip    { return []samples.RoundTrip{{Node: 8, Ms: 1}} }

func (fixedNode) OpenListeners() []uses.OpenListener {
	return []uses.OpenListener{{Name: "OTHER", Anonymous: true}}
}
