package security

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/acl"
)

// memberSettings add OAUTHBEARER with groups to aclSettings. The members of "sre" are super users.
func memberSettings(issuer *site.Issuer) []string {
	return append(issuer.Settings(), "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sluice.oauthbearer.groups.claim=groups",
		"super.users=User:admin;Group:sre", "delegation.token.secret.key=members")
}

func dialWithToken(t *testing.T, address, token string) *aclConn {
	t.Helper()
	c := dialFrames(t, address)
	c.login(oauth.Auth{Token: token}.AsMechanism(), 2)
	return &aclConn{c}
}

// memberCluster is three brokers that take groups from tokens.
type memberCluster struct {
	aclCluster
	issuer *site.Issuer
	sre    *site.Site
}

func startMemberCluster(t *testing.T, overrides ...string) memberCluster {
	issuer := site.NewIssuer(t)
	secret := filepath.Join(t.TempDir(), "secret")
	failOn(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
	s := site.New(t, 3, cluster.Options{Registry: true, Overrides: slices.Concat(aclSettings(), memberSettings(issuer), []string{
		"sluice.peer.secret.file=" + secret, "default.replication.factor=3", "sluice.balancer.enable=false", "sluice.http.records=all",
	}, overrides)})
	s.Start()
	c := memberCluster{aclCluster{t, s.Brokers, topicIDs{}}, issuer, s.As(issuer, "sam", "sre")}
	c.sre.Healthy()
	return c
}

// changeACLs runs a command of sluice acl, and waits until every broker has the same ACLs.
func (c memberCluster) changeACLs(line string) {
	c.t.Helper()
	c.sre.Sluice("acl " + line)
	req := &kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	conns := []*aclConn{c.as("admin", 1), c.as("admin", 2), c.as("admin", 3)}
	c.sre.Poll("the same ACLs", func() bool {
		var all []string
		for _, conn := range conns {
			all = append(all, string(conn.call(req).AppendTo(nil)))
		}
		return len(slices.Compact(all)) == 1
	})
}

// bystander returns a broker that is not the controller.
func (c memberCluster) bystander() int32 {
	quorum := c.as("admin", 1).succeed(c.ids.request(kmsg.DescribeQuorum, 0, values{"topics": list("__cluster_metadata")}))
	return quorum.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].LeaderID%3 + 1
}

func TestGroupsOfUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startMemberCluster(t, "connections.max.reauth.ms=600000")
		c.testParkedFetch()
		c.testAuthor()
		c.testRejections()
		c.testEveryAPI() // From here on, the denials exceed the audit log's limit per address.
		c.testEveryRoute()
	})
}

func (c memberCluster) testParkedFetch() {
	leader := c.topic("parked")
	c.changeACLs("create --principal Group:readers --topic parked --operation read")
	reader := dialWithToken(c.t, c.brokers[leader-1].Address(), c.issuer.Token("rita", "readers"))
	first := reader.succeed(c.ids.request(kmsg.Fetch, 16, values{"topics": list("parked"), "SessionEpoch": 0}))
	parked := c.ids.request(kmsg.Fetch, 16, values{
		"Topics": nil, "SessionID": first.(*kmsg.FetchResponse).SessionID, "SessionEpoch": 1, "MinBytes": 1, "MaxWaitMillis": 600_000,
	})
	reader.send(parked)
	reader.send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	reader.send(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("n,,\x01auth=Bearer " + c.issuer.Token("rita") + "\x01\x01")})
	reader.send(c.creation("after-the-login"))
	site.AwaitOutput(c.t, c.brokers[leader-1], "after-the-login")
	c.as("admin", leader).succeed(c.production("parked", "late"))
	resp := reader.receive(parked)
	if wantFirstError(c.t, resp, kerr.TopicAuthorizationFailed); holds(resp, "late") {
		c.t.Error("a parked fetch returned a record after a re-authentication dropped the group")
	}
}

func (c memberCluster) testAuthor() {
	leader := c.topic("wages")
	c.as("admin", leader).succeed(c.production("wages", "eu"))
	c.changeACLs("create --principal Group:hr --topic wages --prefixed --operation all")
	hana := c.sre.As(c.issuer, "hana", "hr", "temps")
	hana.Bootstrap = c.brokers[c.bystander()-1].Address()
	dialWithToken(c.t, hana.Bootstrap, c.issuer.Token("hana", "hr", "temps")).succeed(c.creation("wages.eu", "view.source=wages", "view.filter=key='eu'"))
	const running = `wages.eu +User:hana in groups hr, temps +running`
	c.sre.Await(running, "acl authors --principal Group:temps")
	c.sre.Await("value of eu", "consume -e wages.eu")

	file, exported := filepath.Join(c.t.TempDir(), "cluster.yaml"), c.sre.Sluice("export")
	failOn(c.t, os.WriteFile(file, []byte(exported), 0o600))
	c.sre.Sluice("acl take-over --topic wages.eu")
	c.sre.Await(`User:sam in groups sre +running`, "acl authors")
	c.sre.Expect(0, "User:hana in groups hr, temps", "apply -f "+file)
	c.sre.Await(running, "acl authors")

	c.sre.Expect(0, `this stops view wages.eu`, "acl delete --principal Group:hr --dry-run")
	c.changeACLs("create --principal Group:temps --topic wages --operation read --deny")
	c.sre.Await("stopped: .*lacks Read permission on topic wages", "acl authors")
	c.sre.Eventually(func() error {
		_, err := c.sre.Match(5, "AUTHORIZATION_FAILED|stopped", "consume -e wages.eu")
		return err
	})

	const explain = "acl explain --topic wages --operation read --principal hana"
	c.sre.Expect(5, "no ACL of the resource", explain)
	c.sre.Expect(0, `Allow "Group:hr"`, explain+" --member-of hr")
	c.sre.Expect(5, `(?s)User:hana in groups hr, temps from.*Deny "Group:temps"`, explain+" --member-of temps --member-of hr")
	c.sre.Expect(0, "super.users", explain+" --member-of sre")
}

func (c memberCluster) testRejections() {
	broker := c.brokers[0]
	var many []string
	for i := range 257 {
		many = append(many, fmt.Sprint("g", i))
	}
	for remedy, claims := range map[string]map[string]any{
		"name another claim":                       {"groups": []any{"sre", 1}},
		"with sluice.oauthbearer.groups.filter":    {"groups": many},
		"groups that are assigned to this applica": {"_claim_names": map[string]string{"groups": "src1"}},
	} {
		token := c.issuer.Sign("admin", claims)
		if dialWithToken(c.t, broker.Address(), token).served() {
			c.t.Errorf("a token with %.50v is accepted", claims)
		}
		httpCaller{t: c.t, base: "http://" + broker.HTTP(), authorization: "Bearer " + token}.expect("/api/v1/topics", 401, "")
		for _, mechanism := range []string{`"OAUTHBEARER"`, `"Bearer"`} {
			c.sre.Poll("an audit event with "+remedy, func() bool {
				return slices.ContainsFunc(strings.Split(broker.Output(), "\n"), func(line string) bool {
					return strings.Contains(line, remedy) && strings.Contains(line, mechanism)
				})
			})
		}
	}

	sam := dialWithToken(c.t, broker.Address(), c.issuer.Token("sam", "sre"))
	sam.expect(&kmsg.CreateDelegationTokenRequest{Version: 3}, kerr.DelegationTokenRequestNotAllowed)
	sam.expect(&kmsg.CreateDelegationTokenRequest{Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("sam")}, kerr.DelegationTokenRequestNotAllowed)
	sam.expect(&kmsg.CreateDelegationTokenRequest{Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("job")}, kerr.DelegationTokenRequestNotAllowed)
	dialWithToken(c.t, broker.Address(), c.issuer.Token("sam")).expect(&kmsg.CreateDelegationTokenRequest{Version: 3}, nil)

	c.sre.Expect(2, "names no group", "acl create --principal Group:* --topic t --operation read")
	c.sre.Expect(2, `write "Group:hr"`, "acl create --principal group:hr --topic t --operation read")
	req := &kmsg.CreateACLsRequest{Version: 3}
	for _, principal := range list("Group:* Group:a b") {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: 2, ResourceName: "t", ResourcePatternType: 3, Principal: principal, Host: "*", Operation: 3, PermissionType: 3,
		})
	}
	rows := sam.call(req).(*kmsg.CreateACLsResponse).Results
	if invalid := kerr.InvalidRequest.Code; rows[0].ErrorCode != invalid || rows[1].ErrorCode != 0 || rows[2].ErrorCode != invalid {
		c.t.Errorf("CreateAcls for Group:*, a group and no principal: %+v", rows)
	}
}

// TestReauthenticationDropsGroupOnBinary uses franz-go on one connection, and then restarts the broker without the claim.
func TestReauthenticationDropsGroupOnBinary(t *testing.T) {
	t.Parallel()
	issuer := site.NewIssuer(t)
	s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer), []string{"connections.max.reauth.ms=2500"})...)
	admin := s.As(issuer, "admin")
	admin.Sluice("topic create t -p 1")
	admin.Sluice("acl create --principal Group:writers --topic t --operation write")
	var token atomic.Value
	token.Store(issuer.Token("will", "writers"))
	client := s.Connect(kgo.DisableIdempotentWrite(), kgo.DefaultProduceTopic("t"), kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		return oauth.Auth{Token: token.Load().(string)}, nil
	})))
	produce := func() error { return client.ProduceSync(t.Context(), kgo.StringRecord("r")).FirstErr() }
	s.Must(produce())
	token.Store(issuer.Token("will", "others"))
	s.Poll("a denial", func() bool { return strings.Contains(fmt.Sprint(produce()), "TOPIC_AUTHORIZATION_FAILED") })
	token.Store(issuer.Token("will", "writers"))
	s.Eventually(produce)

	deny := allowACL("", acl.Write, acl.Topic("t"))
	deny.Principal, deny.Permission = "Group:temps", acl.Deny
	dialAs(t, s.Brokers[0].Address(), "admin").createACLs(deny)
	s.Brokers[0].Override("sluice.oauthbearer.groups.claim=")
	s.Start()
	s.Logs(1, "the cluster has ACLs for groups")
	cleared := admin.Problem("groups_unused")
	s.Brokers[0].Override("sluice.oauthbearer.groups.claim=$.groups")
	s.Start()
	cleared()
}
