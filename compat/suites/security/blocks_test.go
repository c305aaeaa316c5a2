package security

import (
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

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

// leavers maps the users of TestBlockEndsEveryPath to their groups. They have access by an ACL, as a super user by group,
// and as a super user by name.
var leavers = map[string][]string{"carol": nil, "sonia": {"sre"}, "root": nil}

// TestBlockEndsEveryPath opens a connection for each API and a session, blocks their users, and then tries each API and route.
func TestBlockEndsEveryPath(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startMemberCluster(t, "super.users=User:root;User:admin;Group:sre", "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER,SCRAM-SHA-256")
		leader := c.topic("t.a")
		c.coordinator()
		c.changeACLs("create --principal carol --principal service --operation all --topic * --group * --transactional-id * --cluster")
		token := dialWithToken(t, c.brokers[0].Address(), c.issuer.Token("service")).succeed(&kmsg.CreateDelegationTokenRequest{
			Version: 3, Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "carol"}},
		}).(*kmsg.CreateDelegationTokenResponse)
		c.changeACLs("create --principal other --operation read --topic t.a")
		logins, sessions := map[string]sasl.Mechanism{"a token that carol may renew": tokenLogin(token).AsSha256Mechanism()}, map[string]*http.Client{}
		for user, groups := range leavers {
			logins[user] = oauth.Auth{Token: c.issuer.Token(user, groups...)}.AsMechanism()
			sessions[user] = c.openSession(c.issuer.Token(user, groups...))
		}
		requests, open, parked := c.everyRequest(), map[string][]frameConn{}, map[string]*aclConn{}
		fetch := c.ids.request(kmsg.Fetch, 16, values{"topics": list("t.a"), "FetchOffset": 1, "MinBytes": 1, "MaxWaitMillis": 600_000})
		c.as("admin", leader).succeed(c.production("t.a", "early"))
		for name, login := range logins {
			for i := range requests {
				open[name] = append(open[name], c.logIn(i%3, login, nil))
			}
			parked[name] = &aclConn{c.logIn(int(leader-1), login, nil)}
			parked[name].send(fetch)
		}

		c.sre.Expect(2, "this stops delegation token "+token.TokenID+"(?s).*--yes", "user block carol")
		for user := range leavers {
			c.sre.Expect(0, "blocked user "+user, "user block --yes "+user)
		}
		c.changeACLs("create --principal other --operation write --topic t.a")
		c.sre.Poll("the audit event", func() bool {
			return strings.Contains(c.brokers[0].Output()+c.brokers[1].Output()+c.brokers[2].Output(), `Block \"User:sonia\"`)
		})
		c.as("admin", leader).succeed(c.production("t.a", "late"))
		for name, login := range logins {
			resp := parked[name].receive(fetch)
			if wantFirstError(t, resp, kerr.TopicAuthorizationFailed); holds(resp, "late") {
				t.Errorf("%s: a parked fetch returned a record", name)
			}
			for i, req := range requests {
				if resp := open[name][i].call(req); resp != nil {
					t.Errorf("%s: API %d responds with %s", name, req.Key(), summarize(resp))
				}
			}
			c.logIn(0, login, kerr.SaslAuthenticationFailed)
		}
		for user, groups := range leavers {
			c.requireRoutesBlocked(c.issuer.Token(user, groups...), sessions[user])
		}
		for i, req := range requests { // A malformed request would close the connection too.
			if c.logIn(i%3, oauth.Auth{Token: c.issuer.Token("other")}.AsMechanism(), nil).call(req) == nil {
				t.Errorf("API %d does not respond to another user", req.Key())
			}
		}
		c.testBlocksLast(logins)
	})
}

// testBlocksLast deletes all ACLs as Kafka's tools do and kills the brokers, and then unblocks.
func (c memberCluster) testBlocksLast(logins map[string]sasl.Mechanism) {
	admin := c.as("admin", 1)
	deleted := admin.succeed(&kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
	}})
	listed := admin.succeed(&kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1})
	if len(listed.(*kmsg.DescribeACLsResponse).Resources) > 0 || strings.Contains(string(deleted.AppendTo(nil)), "sonia") {
		c.t.Error("Kafka's ACL APIs show a block")
	}
	for _, b := range c.brokers {
		b.Kill()
	}
	c.sre.Start()
	c.sre.Await("^carol\nroot\nsonia\n$", "user list --blocked -o name")
	for broker := range c.brokers {
		c.logIn(broker, logins["root"], kerr.SaslAuthenticationFailed)
	}
	c.sre.Healthy()
	c.sre.Expect(0, "unblocked user carol", "user unblock carol")
	c.changeACLs("create --principal other --operation read --topic t.a")
	c.logIn(1, logins["carol"], nil)
	c.logIn(2, logins["a token that carol may renew"], nil)
	c.sre.Expect(3, "is not blocked", "user unblock carol")
}

func (c memberCluster) logIn(broker int, mechanism sasl.Mechanism, want *kerr.Error) frameConn {
	c.t.Helper()
	conn := dialFrames(c.t, c.brokers[broker].Address())
	wantFirstError(c.t, conn.login(mechanism, 2), want)
	return conn
}

// everyRequest returns a request for each API that the brokers offer.
func (c memberCluster) everyRequest() (all []kmsg.Request) {
	own := []kmsg.Request{
		&ask.Request{Query: ask.Query{Topic: "t.a", Value: []byte("k")}}, &mirrors.Request{Action: mirrors.Describe},
		&restore.Request{Action: restore.Plan}, &remotestorage.Request{Action: remotestorage.Describe},
	}
	probes := slices.Concat(topicProbes, groupProbes, transactionProbes, clusterProbes, configProbes(), deletionProbes)
	for _, api := range c.as("admin", 1).call(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		var set values
		if i := slices.IndexFunc(probes, func(p aclProbe) bool { return p.key.Int16() == api.ApiKey }); i >= 0 {
			set = probes[i].set
		}
		if i := slices.IndexFunc(own, func(req kmsg.Request) bool { return req.Key() == api.ApiKey }); i >= 0 {
			all = append(all, own[i])
		} else {
			all = append(all, c.ids.request(kmsg.Key(api.ApiKey), api.MaxVersion, set))
		}
	}
	return all
}

// openSession logs in to the console of broker 2.
func (c memberCluster) openSession(token string) *http.Client {
	client := process.HTTPClient(nil)
	client.Jar, _ = cookiejar.New(nil) // It never fails.
	form := url.Values{"token": {token}}.Encode()
	if status, text := c.browse(client, http.MethodPost, "/login?oauth=on&next=/topics", form); status != http.StatusOK || !strings.Contains(text, "t.a") {
		c.t.Fatalf("the login returned %d: %s", status, text)
	}
	return client
}

func (c memberCluster) browse(client *http.Client, method, path, form string) (status int, text string) {
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.brokers[1].HTTP()+path, strings.NewReader(form))
	failOn(c.t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Accept", "text/html")
	resp, err := client.Do(req)
	failOn(c.t, err)
	defer func() { _ = resp.Body.Close() }()
	content, err := io.ReadAll(resp.Body)
	failOn(c.t, err)
	return resp.StatusCode, string(content)
}

// publicRoutes serve a caller without credentials too.
var publicRoutes = []string{
	"/", "GET /metrics", "GET /readyz", "GET /livez", "GET /api/v1/safe-to-restart", "GET /api/v1/openapi.yaml", "GET /assets/{file}",
	"GET /login", "POST /login", "POST /logout", "GET /login/start", "GET /login/callback",
}

func (c memberCluster) requireRoutesBlocked(token string, session *http.Client) {
	for _, pattern := range slices.Sorted(maps.Keys(largest.Routes)) {
		if slices.Contains(publicRoutes, pattern) {
			continue
		}
		method, path, hasMethod := strings.Cut(pattern, " ")
		if !hasMethod {
			method, path = http.MethodGet, pattern
		}
		path = routeWildcard.ReplaceAllString(strings.NewReplacer("{$}", "", "{topic}", "t.a").Replace(path), "1")
		require := func(status int, text string) {
			if status != http.StatusForbidden || !strings.Contains(text, "is blocked") {
				c.t.Errorf("%s: %d %.300s", pattern, status, text)
			}
		}
		requireEnded := func(status int, text string) {
			if status != http.StatusOK || !strings.Contains(text, "<h1>Log in</h1>") || !strings.Contains(text, "Your session has ended") {
				c.t.Errorf("%s with a session: %d %.300s", pattern, status, text)
			}
		}
		base := "http://" + c.brokers[1].HTTP()
		if largest.Routes[pattern].Listener != "" {
			base = c.brokers[1].RegistryURL()
		} else if !strings.HasPrefix(path, "/api/") && !strings.HasPrefix(path, "/debug/") {
			requireEnded(c.browse(session, method, path, ""))
			if largest.Routes[pattern].Body > 0 {
				requireEnded(c.browse(session, http.MethodPost, path, "confirmed="))
			}
		}
		if pattern != "GET /{$}" { // For a program, it is a public list of routes.
			require(c.request(method, base+path, "", token))
		}
	}

	status, text := c.browse(session, http.MethodPost, "/login?oauth=on", url.Values{"token": {token}}.Encode())
	if status != http.StatusForbidden || !strings.Contains(text, "is blocked") {
		c.t.Errorf("the login form returns %d: %.3000s", status, text)
	}
}

// TestBlockAndTheOtherUsers runs on a cluster that is open by default.
func TestBlockAndTheOtherUsers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "cluster.yaml")
		failOn(t, os.WriteFile(file, []byte("topics: [{name: first}]"), 0o600))
		s := startSignOn(t, "allow.everyone.if.no.acl.found=true", "super.users=User:root;User:admin", "sluice.authorizer.check.authors=false",
			oidcPrefix+"allowed.groups=sre", "sluice.apply.file="+file)
		bob, carol := s.As(s.issuer, "bob"), s.As(s.issuer, "carol")
		carol.Sluice("topic create orders -p 1")
		carol.Sluice("topic create all -c view.source=orders -c view.filter=offset>=0")
		s.Expect(0, "this stops view all of topic orders\nwould block user carol", "user block carol --dry-run")
		carol.Sluice("produce orders", "first")
		s.Sluice("user block carol --yes")
		carol.Expect(5, `^sluice: "User:carol" is blocked; an administrator can run sluice user unblock\n$`, "topic list")
		s.Logs(1, "User:carol is blocked")
		if out := s.Expect(0, "(?s)User:carol is blocked.*sluice user unblock", "cluster clients login -o json"); strings.Contains(out, "credentials") {
			t.Errorf("a blocked login is blamed on its credentials: %s", out)
		}
		bob.Sluice("produce orders", "second")
		bob.Expect(5, "", "consume -e all")
		s.Expect(0, `stopped: its author "User:carol" is blocked`, "acl authors")
		s.Expect(5, `Block "User:carol"`, "acl explain --principal carol --operation read --topic orders")
		s.Sluice("acl take-over --principal carol")
		bob.Expect(0, "second", "consume -e all")

		s.Expect(5, "cannot block itself", "user block admin")
		for _, name := range list("* Group:sre user:carol") {
			s.Expect(2, "not the name of one user", "user block "+name)
		}
		bob.Expect(5, "only another super user", "user block root")
		s.Sluice("user block root")
		failOn(t, os.WriteFile(file, []byte("topics: [{name: second}]"), 0o600))
		s.Stop()
		s.Start()
		s.Await("second", "topic list") // The broker has applied its file as the second super user.
		block := acl.BlockOf("User:admin")
		dialAs(t, s.Brokers[0].Address(), "bob").expect(&kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: 4, ResourceName: block.Name, ResourcePatternType: 3, Principal: block.Principal, Host: "*", Operation: 2,
			PermissionType: kmsg.ACLPermissionType(block.Permission),
		}}}, kerr.PolicyViolation)

		const closes = "allow.everyone.if.no.acl.found stops applying"
		failOn(t, os.WriteFile(file, []byte("acls: [{principal: dan, deny: true, operations: [all], topic: orders}]"), 0o600))
		s.Expect(0, closes, "apply --dry-run -f "+file)
		bob.Sluice("topic create own -c view.source=orders -c view.filter=offset>=0")
		failOn(t, os.WriteFile(file, []byte("acls: [{principal: bob, blocked: true}]"), 0o600))
		if out := s.Expect(0, `blocking "bob" stops view own`, "apply --dry-run -f "+file); strings.Contains(out, closes) {
			t.Errorf("a block closes no resource: %s", out)
		}
		s.Expect(0, closes, "acl create --principal dan --deny --operation all --topic *")
		if out := s.Expect(0, "created", "acl create --principal bob --operation read --topic orders"); strings.Contains(out, closes) {
			t.Errorf("a warning for a topic that has ACLs: %s", out)
		}
		s.Expect(0, closes, "acl create --principal bob --operation describe --cluster")
		bob.Expect(5, "needs Alter", "user block dan --dry-run")
		dialAs(t, s.Brokers[0].Address(), "admin").expect(&kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: 2, ResourceName: "orders", ResourcePatternType: 3, Principal: "User:dan", Host: "[::1]", Operation: 2, PermissionType: 2,
		}}}, kerr.InvalidRequest)
	})
}

// TestBlocksAreCopied carries blocks to other clusters by a file, a mirror and a backup.
func TestBlocksAreCopied(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		start := func(more ...string) *site.Site {
			return site.Start(t, 1, append(more, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"super.users=User:ANONYMOUS")...)
		}
		const listing = "user list --blocked -o name"
		store := site.NewStore(t)
		source := start(store.Settings()...)
		source.Sluice("topic create orders -p 1")
		source.Sluice("user block carol")
		source.Sluice("user block admin")

		applied, file := start(), filepath.Join(t.TempDir(), "cluster.yaml")
		source.Must(os.WriteFile(file, []byte(source.Sluice("export")), 0o600))
		applied.Expect(0, "block +User:carol", "apply -f "+file)
		applied.Expect(0, "^admin\ncarol\n$", listing)
		if out := applied.Expect(0, "", "apply -f "+file); strings.Contains(out, "carol") {
			t.Errorf("the second run changes something: %s", out)
		}
		source.Must(os.WriteFile(file, []byte("acls: [{principal: dan, blocked: true, topic: orders}]"), 0o600))
		applied.Expect(2, "a block has only", "apply -f "+file)

		standby := startSignOn(t)
		standby.Sluice("user block local")
		standby.Sluice("mirror create m --acls --from " + source.Servers())
		standby.Await("^carol\nlocal\n$", listing)
		standby.Await("cannot copy the source's block of .User:admin", "mirror status m")
		standby.Expect(0, `carol +m\nlocal +-`, "user list --blocked")
		standby.Expect(5, "copied by mirror m", "acl explain --principal carol --operation read --topic orders")
		standby.Expect(0, "mirror m has already copied", "user block carol")
		standby.Expect(0, "warning: mirror m has copied this block", "user unblock carol")
		standby.Await("^carol\nlocal\n$", listing)
		source.Sluice("user unblock carol")
		standby.Await("^local\n$", listing)

		restored := start(store.Settings()...)
		restored.AwaitBackup(func(restore.Partition) error { return nil })
		source.Stop()
		startSignOn(t, store.Settings()...).Expect(5, "the backup blocks", "cluster restore --yes")
		restored.Sluice("cluster restore --yes")
		restored.Expect(0, "^admin\n$", listing)
		site.Start(t, 1).Expect(5, "authorizer.class.name", "user block carol")
	})
}

// TestDeniedMemberGetsNoToken denies a super user by group the cluster, and nothing else.
func TestDeniedMemberGetsNoToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &holder{signOnSite: startSignOn(t), name: "carol", groups: list("sre")}
		dialAs(t, h.Brokers[0].Address(), "bob").succeed(&kmsg.CreateDelegationTokenRequest{Version: 3})
		tokens := func() int {
			return len(h.conn().succeed(&kmsg.DescribeDelegationTokenRequest{Version: 3}).(*kmsg.DescribeDelegationTokenResponse).TokenDetails)
		}
		h.Sluice("acl create --principal carol --deny --operation read --topic payments")
		before := tokens()
		h.Sluice("acl create --principal carol --deny --operation all --cluster")
		if after := tokens(); before != 1 || after != 0 {
			t.Errorf("she lists %d tokens before the Deny and %d after it", before, after)
		}
	})
}

// TestCopyingIsDecidedAsReading lets a former member copy from her own view, and then denies her former group the source.
func TestCopyingIsDecidedAsReading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &holder{signOnSite: startSignOn(t), name: "carol", group: "billing", groups: list("billing"), way: ways["her view, when she reads it"]}
		h.setUp()
		h.copyLetters()
		h.groups = nil
		h.Sluice("topic create -p 1 -c errors.deadletterqueue.group.enable=true carol.late")
		h.conn().succeed(aclCluster{ids: topicIDs{}}.alteration(kmsg.ConfigResourceTypeGroupConfig, "carol.viewers",
			deadLetterTopic+"carol.late", deadLetterCopy+"true", "share.auto.offset.reset=earliest"))
		h.Sluice("produce carol", "a-payment")
		worker := h.Connect(kgo.SASL(plainLogin("admin")), kgo.ShareGroup("carol.viewers"), kgo.ConsumeTopics("carol.view"))
		worker.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
		go worker.PollFetches(t.Context())
		h.Await(`its author "User:carol" lacks Read permission on topic carol.view`, "acl authors --group carol.viewers")
		h.Logs(1, "lacks Read permission on topic carol.view")
		h.Poll("the dead letter", func() bool { return newLogins(false, ".dlq")(h)("a-payment") })
		h.Sluice("acl create --principal Group:billing --deny --operation read --topic carol")
		if newLogins(false, ".late")(h)("a-payment") || newLogins(true, ".dlq")(h)("a-payment") {
			t.Error("her view was copied, or the Deny has opened her earlier copies")
		}
		// Without the group's Allow, nothing shows that she has lost a source. The manual prescribes this Deny.
		h.Sluice("acl create --principal carol --deny --operation read --topic carol.dlq")
		h.Sluice("acl delete --yes --principal Group:billing --topic carol")
		if newLogins(true, ".dlq")(h)("a-payment") {
			t.Error("she reads her earlier copies despite the Deny")
		}
	})
}
