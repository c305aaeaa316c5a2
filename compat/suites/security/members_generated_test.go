package security

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/compat/suites/memory/largest"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/remotestorage"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

// TestACLMatrixForGroups moves the rule of each user of the matrix to a group, and expects Kafka's responses for the
// user. The Allows that a Deny overrides stay with the user, and so do those for delegation tokens of other users.
func TestACLMatrixForGroups(t *testing.T) {
	if *recordACLs {
		t.Skip("Kafka has no groups")
	}
	bubble.Test(t, func(t *testing.T) { newACLMatrix(t, site.NewIssuer(t)).compare(t) })
}

func forGroups(bindings []acl.Binding) []acl.Binding {
	for i, b := range bindings {
		if user := strings.TrimPrefix(b.Principal, "User:"); b.Permission == acl.Deny || !strings.HasSuffix(user, "Deny") && b.Type != acl.TypeUser {
			bindings[i].Principal = "Group:of-" + user
		}
	}
	return bindings
}

// twins returns the tokens of two pairs of users. The first of each pair has ACLs of its own, and the second gets the same
// through a group. One pair may do everything, and the other has a Deny that overrides the user's Allow.
func (c memberCluster) twins() (allowed, denied [2]string) {
	const all = " --operation all --topic * --group * --transactional-id * --cluster"
	c.sre.Sluice("acl create --principal ann --principal Group:allowed --principal dan --principal dora" + all)
	c.changeACLs("create --deny --principal dan --principal Group:denied" + all)
	return [2]string{c.issuer.Token("ann"), c.issuer.Token("abe", "allowed", "staff")},
		[2]string{c.issuer.Token("dan"), c.issuer.Token("dora", "staff", "denied")}
}

// compareTwins requires equal outcomes within each pair, and reports whether the pairs differ.
func (c memberCluster) compareTwins(name string, outcome func(user int) string) bool {
	c.t.Helper()
	got := []string{outcome(0), outcome(1), outcome(2), outcome(3)}
	if got[0] != got[1] || got[2] != got[3] {
		c.t.Errorf("%s: allowed as a user and by a group, then denied in both ways: %q", name, got)
	}
	return got[0] != got[2]
}

var denial = regexp.MustCompile(`ErrorCode=(29|30|31|53|65)\b`)

// testEveryAPI sends each API to a broker that is not the controller.
func (c memberCluster) testEveryAPI() {
	c.topic("t.a")
	c.coordinator()
	allowed, denied := c.twins()
	var conns []*aclConn
	for _, token := range append(allowed[:], denied[:]...) {
		conns = append(conns, dialWithToken(c.t, c.brokers[c.bystander()-1].Address(), token))
	}
	requests := map[int16]kmsg.Request{}
	for _, req := range []kmsg.Request{
		&ask.Request{Query: ask.Query{Topic: "t.a", Value: []byte("k")}}, &mirrors.Request{Action: mirrors.Describe},
		&restore.Request{Action: restore.Plan}, &remotestorage.Request{Action: remotestorage.Describe},
	} {
		requests[req.Key()] = req
	}
	unrestricted := []kmsg.Key{kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry}
	probes, differ := slices.Concat(topicProbes, groupProbes, transactionProbes, clusterProbes, configProbes(), deletionProbes), 0
	for _, api := range conns[0].call(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		key, req := kmsg.Key(api.ApiKey), requests[api.ApiKey]
		if i := slices.IndexFunc(probes, func(p aclProbe) bool { return p.key == key }); i >= 0 {
			req = c.ids.request(key, api.MaxVersion, probes[i].set)
		} else if slices.Contains(unrestricted, key) {
			continue
		} else if req == nil {
			c.t.Fatalf("API %d has no probe", key)
		}
		if c.compareTwins(fmt.Sprint("API ", api.ApiKey), func(user int) string { return denial.FindString(summarize(conns[user].call(req))) }) {
			differ++
		}
	}
	if c.t.Logf("the ACLs decide %d APIs", differ); differ < 60 {
		c.t.Error("too few requests reach the authorizer")
	}
}

// routeBodies are valid bodies, by the end of a route.
var routeBodies = map[string]string{
	"topics": `{"name":"payroll"}`, "partitions": `{"total":9}`, "trim": `{"to":"end"}`, "records": `{"records":[{"value":"v"}]}`,
	"seek": `{"to":"end"}`, "complete": `{"outcome":"abort"}`, "versions": `{"schema":"\"int\""}`,
}

var routeWildcard = regexp.MustCompile(`\{[^}]*\}`)

// testEveryRoute calls each route of a broker that is neither the controller nor the topic's leader. Deletions name
// missing resources.
func (c memberCluster) testEveryRoute() {
	broker := c.bystander()
	c.sre.Sluice("topic create payroll -p 1 -r 1")
	c.sre.Sluice(fmt.Sprint("partition move payroll/0 --wait --to ", broker%3+1))
	c.sre.Sluice("produce payroll", "a wage")
	allowed, denied := c.twins()
	tokens, differ := append(allowed[:], denied[:]...), 0
	for _, pattern := range slices.Sorted(maps.Keys(largest.Routes)) {
		route, base := largest.Routes[pattern], "http://"+c.brokers[broker-1].HTTP()
		method, path, hasMethod := strings.Cut(pattern, " ")
		if route.Skip != "" {
			continue
		} else if !hasMethod {
			method, path = http.MethodGet, pattern
		}
		if route.Listener != "" {
			base = c.brokers[broker-1].RegistryURL()
		}
		topic := map[bool]string{true: "missing", false: "payroll"}[method == http.MethodDelete]
		path = strings.NewReplacer("{$}", "", "{topic}", topic, "{subject}", topic+"-value", "{broker}", fmt.Sprint(broker%3+1), "{partition}", "0").Replace(path)
		path = routeWildcard.ReplaceAllString(path, "1")
		body := ""
		if method != http.MethodGet && method != http.MethodDelete {
			body = cmp.Or(routeBodies[path[strings.LastIndex(path, "/")+1:]], "{}")
		}
		if c.compareTwins(pattern, func(user int) string {
			status, text := c.request(method, base+path, body, tokens[user])
			if status == http.StatusUnauthorized {
				c.t.Errorf("%s: %s", pattern, text)
			}
			lists := (strings.HasSuffix(path, "/topics") || path == "/subjects") && strings.Contains(text, "payroll")
			return fmt.Sprintf("forbidden: %t, lists the topic: %t", status == http.StatusForbidden, lists)
		}) {
			differ++
		}
	}
	if c.t.Logf("the ACLs decide %d routes", differ); differ < 60 {
		c.t.Error("too few requests reach the authorizer")
	}
}

func (c memberCluster) request(method, url, body, token string) (status int, text string) {
	req, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader(body))
	failOn(c.t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := process.HTTPClient(nil).Transport.RoundTrip(req)
	failOn(c.t, err)
	defer func() { _ = resp.Body.Close() }()
	content, err := io.ReadAll(resp.Body)
	failOn(c.t, err)
	return resp.StatusCode, string(content)
}
