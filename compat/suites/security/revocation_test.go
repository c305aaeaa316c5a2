package security

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// The columns of the manual's table.
const (
	userDenied = iota
	groupDenied
	allowDeleted
	removed // from the group, or the SCRAM user is deleted
	blocked // has no column, because it ends every row at once
)

// ends are the times in the manual's table. The test makes each a step later than the one before.
var ends = []string{"at once", "token expires", "session ends", "delegation token expires", "never"}

const (
	endStep = 30 * time.Second
	// copyTime suffices for a mirror and for dead letters.
	copyTime = 12 * time.Second
)

// holder is one cell of the table. The user, her topic and the prefix of what she owns all have the same name.
type holder struct {
	signOnSite
	source      *site.Site // of mirrors
	way         way
	name, group string
	groups      []string // at the provider, now
	loss        int
	want, got   string
	reads       func(mark string) bool
}

// way is a row of the table. Prepare sets up work, and logIn returns a probe that looks for a new record.
type way struct {
	prepare           func(*holder)
	logIn             func(*holder) func(mark string) bool
	password, mirrors bool
	noGroups          bool
}

var ways = map[string]way{
	"a Kafka connection with an OAuth token": {logIn: func(h *holder) func(string) bool {
		return h.fetches(dialWithToken(h.t, h.Brokers[0].Address(), h.shortToken()).frameConn, h.name)
	}},
	"an OAuth token over HTTP": {logIn: func(h *holder) func(string) bool {
		web := h.bearer(h.shortToken())
		return func(mark string) bool {
			_, page := web.send("/topics/" + h.name)
			return strings.Contains(page, mark)
		}
	}},
	"a session of single sign-on": {logIn: func(h *holder) func(string) bool {
		b, _ := h.signOn(h.name, map[string]any{"groups": h.groups})
		return func(mark string) bool { return b.sees("/topics/"+h.name, mark) }
	}},
	"her view, when she reads it":           {prepare: (*holder).createView, logIn: newLogins(true, ".view")},
	"her view, for other readers":           {prepare: (*holder).createView, logIn: newLogins(false, ".view")},
	"her dead letters, when she reads them": {prepare: (*holder).copyLetters, logIn: newLogins(true, ".dlq")},
	"her dead letters, for other readers":   {prepare: (*holder).copyLetters, logIn: newLogins(false, ".dlq")},
	"her mirror, when she reads it":         {mirrors: true, prepare: (*holder).createMirror, logIn: newLogins(true, "")},
	"her mirror, for other readers":         {mirrors: true, prepare: (*holder).createMirror, logIn: newLogins(false, "")},
	"a connection with a delegation token that she created for another user": {password: true, logIn: func(h *holder) func(string) bool {
		token := h.tokenForService(&aclConn{h.dial(scramLogin(h.name))}, h.name, nil)
		return h.fetches(h.dial(tokenLogin(token).AsSha256Mechanism()), h.name)
	}},
	"her delegation token, from an OAuth login without groups": {noGroups: true, logIn: func(h *holder) func(string) bool {
		create := &kmsg.CreateDelegationTokenRequest{Version: 3}
		h.conn().expect(create, kerr.DelegationTokenRequestNotAllowed)
		h.groups = nil
		token := h.conn().expect(create, nil).(*kmsg.CreateDelegationTokenResponse)
		login := tokenLogin(token).AsSha256Mechanism()
		for _, extension := range []kmsg.Request{create, &kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: token.HMAC}} {
			(&aclConn{h.dial(login)}).expect(extension, kerr.DelegationTokenRequestNotAllowed)
		}
		return func(mark string) bool { return h.fetches(h.dial(login), h.name)(mark) }
	}},
	"a Kafka connection with a SCRAM password": {password: true, logIn: func(h *holder) func(string) bool {
		return h.fetches(h.dial(scramLogin(h.name)), h.name)
	}},
	"a new login with a SCRAM user's delegation token": {password: true, logIn: func(h *holder) func(string) bool {
		token := (&aclConn{h.dial(scramLogin(h.name))}).expect(&kmsg.CreateDelegationTokenRequest{Version: 3}, nil)
		login := tokenLogin(token.(*kmsg.CreateDelegationTokenResponse)).AsSha256Mechanism()
		return func(mark string) bool { return h.fetches(h.dial(login), h.name)(mark) }
	}},
}

func (h *holder) dial(mechanism sasl.Mechanism) frameConn {
	c := dialFrames(h.t, h.Brokers[0].Address())
	c.login(mechanism, 2)
	return c
}

func (h *holder) conn() *aclConn {
	return dialWithToken(h.t, h.Brokers[0].Address(), h.issuer.Token(h.name, h.groups...))
}

func (h *holder) shortToken() string {
	return h.issuer.Sign(h.name, map[string]any{"groups": h.groups, "exp": time.Now().Add(endStep).Unix()})
}

func (h *holder) fetches(c frameConn, topic string) func(string) bool {
	return func(mark string) bool {
		resp := c.call(topicIDs{}.request(kmsg.Fetch, 12, values{"topics": list(topic)}))
		return resp != nil && strings.Contains(string(resp.AppendTo(nil)), mark)
	}
}

// newLogins probes a topic with her current groups, or as the super user.
func newLogins(own bool, suffix string) func(*holder) func(string) bool {
	return func(h *holder) func(string) bool {
		return func(mark string) bool {
			if own {
				return h.fetches(h.conn().frameConn, h.name+suffix)(mark)
			}
			return h.fetches(h.dial(plainLogin("admin")), h.name+suffix)(mark)
		}
	}
}

func (h *holder) createView() {
	h.As(h.issuer, h.name, h.groups...).Sluice(fmt.Sprintf("topic create %s.view -c view.source=%[1]s -c view.filter=offset>=0", h.name))
}

func (h *holder) copyLetters() {
	h.Sluice("topic create -p 1 -c errors.deadletterqueue.group.enable=true " + h.name + ".dlq")
	h.conn().succeed(aclCluster{ids: topicIDs{}}.alteration(kmsg.ConfigResourceTypeGroupConfig, h.name+".workers",
		deadLetterTopic+h.name+".dlq", deadLetterCopy+"true", "share.auto.offset.reset=earliest"))
	worker := h.Connect(kgo.SASL(plainLogin("admin")), kgo.ShareGroup(h.name+".workers"), kgo.ConsumeTopics(h.name))
	go func() {
		for ctx := h.t.Context(); ctx.Err() == nil; {
			worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
		}
	}()
}

func (h *holder) createMirror() {
	h.source.Sluice("topic create -p 1 " + h.name)
	h.Sluice("acl create --operation alter --cluster --principal Group:" + h.group)
	h.Sluice("acl create --operation read --topic " + h.name + " --principal " + h.name)
	h.As(h.issuer, h.name, h.groups...).Sluice(fmt.Sprintf("mirror create %s --groups=false --topics %[1]s --from %s", h.name, h.source.Servers()))
}

func (h *holder) tokenForService(c *aclConn, grantee string, want *kerr.Error) *kmsg.CreateDelegationTokenResponse {
	h.Sluice("acl create --operation read --principal service --topic " + h.name)
	h.Sluice("acl create --operation create-tokens --user-principal service --principal " + grantee)
	return c.expect(&kmsg.CreateDelegationTokenRequest{
		Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("service"),
		Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: h.name}},
	}, want).(*kmsg.CreateDelegationTokenResponse)
}

// principal is the one whose Allow gives her the right.
func (h *holder) principal() string {
	if h.way.password || h.way.noGroups {
		return h.name
	}
	return "Group:" + h.group
}

func (h *holder) lose() {
	switch {
	case h.loss == blocked:
		h.Sluice("user block --yes " + h.name)
	case h.loss == userDenied:
		h.Sluice("acl create --deny --operation all --topic " + h.name + " --principal " + h.name)
	case h.loss == groupDenied:
		h.Sluice("acl create --deny --operation all --topic " + h.name + " --principal " + h.principal())
	case h.loss == allowDeleted:
		h.Sluice("acl delete --yes --principal " + h.principal())
	case h.way.password:
		h.Sluice("user delete --yes " + h.name)
	default:
		h.groups = nil
	}
}

// cellsOfManual returns a holder for each cell. A group in super.users has one more in the columns that apply to it.
func cellsOfManual(s signOnSite, source *site.Site) (all []*holder) {
	manual, err := os.ReadFile("../../../docs/contributing/security.md")
	s.Must(err)
	rows := 0
	for line := range strings.Lines(string(manual)) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		if len(cells) != 5 || cells[0] == "she has access through" || cells[0] == "---" {
			continue
		}
		w, ok := ways[cells[0]]
		if rows++; !ok {
			s.t.Fatalf("the row %q has no test", cells[0])
		}
		for loss, want := range append(cells[1:], "at once") {
			add := func(name, group string) {
				all = append(all, &holder{signOnSite: s, source: source, way: w, name: name, group: group, groups: []string{group}, loss: loss, want: want})
			}
			if name := fmt.Sprintf("row%02d-column%d", rows, loss+1); want != "n/a" {
				if add(name, name); !w.password && !w.noGroups && (loss == userDenied || loss >= removed) {
					add("super-"+name, "sre")
				}
			}
		}
	}
	if rows != len(ways) {
		s.t.Fatalf("the manual has %d of the %d rows", rows, len(ways))
	}
	return all
}

// TestRevocation measures the table in the manual: each way to hold a right by each way to lose it.
func TestRevocation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ms := func(steps time.Duration) string { return fmt.Sprint((steps * endStep).Milliseconds()) }
		s := startSignOn(t, "sasl.oauthbearer.clock.skew.seconds=0", oidcPrefix+"session.ms="+ms(2), "delegation.token.expiry.time.ms="+ms(3))
		source := site.Start(t, 1)
		all := cellsOfManual(s, source)
		local, remote := s.Connect(kgo.SASL(plainLogin("admin"))), source.Connect()
		write := func(mark string) {
			for _, h := range all {
				client := map[bool]*kgo.Client{false: local, true: remote}[h.way.mirrors]
				s.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: h.name, Value: []byte(mark)}).FirstErr())
			}
			time.Sleep(copyTime)
		}
		for _, h := range all {
			h.setUp()
		}
		write("mark-before")
		start := time.Now()
		for _, h := range all {
			if h.reads = h.way.logIn(h); !h.reads("mark-before") {
				t.Fatalf("%s has no access before the loss", h.name)
			}
		}
		for _, h := range all {
			h.lose()
		}
		for step, end := range ends[:len(ends)-1] {
			time.Sleep(time.Until(start.Add(time.Duration(step) * endStep)))
			mark := fmt.Sprint("mark-", step)
			write(mark)
			for _, h := range all {
				if reads := h.reads(mark); reads && h.got != "" {
					t.Errorf("%s has access again after %q", h.name, end)
				} else if !reads && h.got == "" {
					h.got = end
				}
			}
		}
		for _, h := range all {
			if got := cmp.Or(h.got, "never"); got != h.want {
				t.Errorf("%s: access ends with %q, but the manual says %q", h.name, got, h.want)
			}
		}
	})
}

func (h *holder) setUp() {
	if !h.way.mirrors {
		h.Sluice("topic create -p 1 " + h.name)
	}
	h.Sluice("acl create --operation all --topic " + h.name + " --principal " + h.principal())
	if h.way.password {
		dialAs(h.t, h.Brokers[0].Address(), "admin").succeed(upsertUsers(h.t, h.name))
	}
	if h.way.prepare != nil {
		h.Sluice(fmt.Sprintf("acl create --operation all --prefixed --topic %s. --group %[1]s. --principal %[1]s", h.name))
		h.way.prepare(h)
	}
}

// TestFormerMemberGainsNothingIndirectly covers the ways around the table: offsets, a view of dead letters, and a token's secret.
func TestFormerMemberGainsNothingIndirectly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &holder{signOnSite: startSignOn(t), name: "carol", group: "billing", groups: list("billing"), way: ways["her view, when she reads it"]}
		h.setUp()
		h.copyLetters()
		h.conn().succeed(aclCluster{ids: topicIDs{}}.creation("carol.letters", "view.source=carol.dlq", "view.filter=offset >= 0"))
		h.tokenForService(h.conn(), "Group:billing", kerr.DelegationTokenRequestNotAllowed)
		token := h.tokenForService(h.conn(), "carol", nil)
		h.Sluice("produce carol", "a-payment")
		h.Poll("the dead letter", func() bool { return newLogins(true, ".letters")(h)("a-payment") })
		h.groups = list("billing other")
		if !newLogins(true, ".letters")(h)("a-payment") {
			t.Error("joining a group ends her access")
		}

		service := h.fetches(h.dial(tokenLogin(token).AsSha256Mechanism()), "carol")
		h.Sluice("acl create --principal carol --operation create-tokens --user-principal service --host 192.0.2.1")
		h.Sluice("acl delete --yes --principal carol --operation create-tokens --user-principal service --host *")
		if !service("a-payment") {
			t.Error("a token works only on its requester's host")
		}
		h.Sluice("acl delete --yes --principal carol --operation create-tokens --user-principal service")
		if service("a-payment") {
			t.Error("a token rests on a group of its requester")
		}

		h.groups = nil
		former := h.conn()
		alter := aclCluster{ids: topicIDs{}}.alteration
		for _, setting := range list(deadLetterCopy + "false " + deadLetterTopic + "carol.dlq") {
			former.expect(alter(kmsg.ConfigResourceTypeGroupConfig, "carol.workers", setting), kerr.GroupAuthorizationFailed)
		}
		former.expect(alter(kmsg.ConfigResourceTypeTopic, "carol.dlq", "errors.deadletterqueue.group.enable=false"), kerr.TopicAuthorizationFailed)
		if newLogins(true, ".letters")(h)("a-payment") {
			t.Error("she reads her dead letters through a view")
		}
		former.expect(topicIDs{}.request(kmsg.ListOffsets, 7, values{"topics": list("carol.view"), "Timestamp": -1}), kerr.PolicyViolation)
		former.expect(&kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: token.HMAC}, kerr.DelegationTokenAuthorizationFailed)
		if seen := former.expect(&kmsg.DescribeDelegationTokenRequest{Version: 3}, nil); len(seen.(*kmsg.DescribeDelegationTokenResponse).TokenDetails) > 0 {
			t.Error("she can look up the secret of the token")
		}
		h.Expect(5, "is the author of this view", "acl explain --principal carol --operation read --topic carol.view")
		h.Expect(0, "allowed", "acl explain --principal carol --member-of billing --operation read --topic carol.view")

		dialAs(t, h.Brokers[0].Address(), "admin").succeed(alter(kmsg.ConfigResourceTypeGroupConfig, "carol.workers", deadLetterCopy+"false"))
		h.Sluice("acl create --principal carol --deny --operation all --topic carol")
		if newLogins(true, ".dlq")(h)("a-payment") {
			t.Error("ending the copies shows her the earlier ones")
		}
	})
}

// TestTakeOverGivesTheFormerAuthorNothing tries each change after which the metadata would no longer name her.
func TestTakeOverGivesTheFormerAuthorNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSignOn(t)
		member := func(name, way string) *holder {
			h := &holder{signOnSite: s, source: site.Start(t, 1), name: name, group: name, groups: list(name), way: ways[way]}
			h.setUp()
			return h
		}
		carol := member("carol", "her view, when she reads it")
		carol.copyLetters()
		member("mia", "her mirror, when she reads it")
		carol.groups = nil
		s.Sluice("produce carol", "a-payment")
		s.Poll("the dead letter", func() bool { return newLogins(false, ".dlq")(carol)("a-payment") })

		admin, alter := dialAs(t, s.Brokers[0].Address(), "admin"), aclCluster{ids: topicIDs{}}.alteration
		for _, setting := range list(deadLetterCopy + "true " + deadLetterTopic + "other") {
			admin.expect(alter(kmsg.ConfigResourceTypeGroupConfig, "carol.workers", setting), kerr.PolicyViolation)
		}
		admin.expect(alter(kmsg.ConfigResourceTypeTopic, "carol.dlq", "errors.deadletterqueue.group.enable=false"), kerr.PolicyViolation)
		for kind, name := range map[kmsg.ConfigResourceType]string{kmsg.ConfigResourceTypeGroupConfig: "carol.workers", kmsg.ConfigResourceTypeTopic: "carol.dlq"} {
			admin.expect(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}, kerr.PolicyViolation)
		}
		admin.succeed(alter(kmsg.ConfigResourceTypeGroupConfig, "carol.workers", "share.auto.offset.reset=latest"))
		admin.succeed(alter(kmsg.ConfigResourceTypeTopic, "carol.dlq", "retention.ms=86400000"))

		for topic, work := range map[string]string{"carol.view": "--topic carol.view", "carol.dlq": "--group carol.workers", "mia": "--mirror mia"} {
			if topic != "mia" {
				s.Expect(5, "could then read topic "+topic, "acl take-over --dry-run "+work)
			}
			s.Expect(5, "could then read topic "+topic, "acl take-over "+work)
			author, _, _ := strings.Cut(topic, ".")
			s.Sluice("acl create --deny --operation read --principal " + author + " --topic " + topic)
			s.Expect(0, "took over", "acl take-over "+work)
		}
		for _, suffix := range list(".view .dlq") {
			if newLogins(true, suffix)(carol)("a-payment") || !newLogins(false, suffix)(carol)("a-payment") {
				t.Errorf("after the take-over, she reads carol%s, or the other readers do not", suffix)
			}
		}

		// A colleague needs no Deny for work that only a group or everyone may read.
		s.Sluice("acl create --operation all --prefixed --topic team. --principal Group:carol")
		s.Sluice("acl create --operation read --topic team.public --principal *")
		for _, view := range list("team.view team.public") {
			s.As(s.issuer, "tom", "carol").Sluice("topic create " + view + " -c view.source=carol -c view.filter=offset>=0")
		}
		s.Expect(0, "took over", "acl take-over --principal tom")
	})
}

// TestTokenForAnotherUserLeavesNoWork tries each job that would let the token's requester read after the token has ended.
func TestTokenForAnotherUserLeavesNoWork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &holder{signOnSite: startSignOn(t), name: "carol", way: way{password: true}}
		h.setUp()
		h.Sluice("acl create --principal service --principal carol --operation all --topic * --group * --cluster")
		h.Sluice("topic create -p 1 -c errors.deadletterqueue.group.enable=true carol.dlq")
		her, c := &aclConn{h.dial(scramLogin("carol"))}, aclCluster{ids: topicIDs{}}
		own := her.expect(&kmsg.CreateDelegationTokenRequest{Version: 3}, nil).(*kmsg.CreateDelegationTokenResponse)
		borrowed := &aclConn{h.dial(tokenLogin(h.tokenForService(her, "carol", nil)).AsSha256Mechanism())}
		borrowed.succeed(c.creation("plain"))
		borrowed.succeed(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "workers", deadLetterTopic+"carol.dlq"))
		for _, work := range []kmsg.Request{
			c.creation("carol.view", "view.source=carol", "view.filter=offset >= 0"),
			c.alteration(kmsg.ConfigResourceTypeGroupConfig, "workers", deadLetterCopy+"true"),
		} {
			borrowed.expect(work, kerr.PolicyViolation)
			(&aclConn{h.dial(tokenLogin(own).AsSha256Mechanism())}).succeed(work)
		}
		borrowed.expect(c.alteration(kmsg.ConfigResourceTypeGroupConfig, "workers", deadLetterTopic+"carol.dlq"), kerr.PolicyViolation)
		client := h.Connect(kgo.MaxVersions(nil), kgo.SASL(tokenLogin(h.tokenForService(her, "carol", nil)).AsSha256Mechanism()))
		_, err := mirrors.Do(t.Context(), client, &mirrors.Request{Action: mirrors.Create, Name: "m", Topics: new("t")})
		if err == nil || !strings.Contains(err.Error(), "created for another user") {
			t.Errorf("creating a mirror: %v", err)
		}
	})
}

// TestFormerAuthorAndOrdinaryChanges changes the work of an author who may read its topics by name, but its source only as a member.
func TestFormerAuthorAndOrdinaryChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &holder{signOnSite: startSignOn(t), name: "carol", group: "billing", groups: list("billing"), way: ways["her view, when she reads it"]}
		h.setUp()
		file := filepath.Join(t.TempDir(), "cluster.yaml")
		h.Must(os.WriteFile(file, []byte(strings.Replace(h.Sluice("export"), "groups: [billing]", "groups: [billing, other]", 1)), 0o600))
		h.Expect(0, "in groups billing, other", "apply -f "+file)

		h.Sluice("queue create -p 1 carol.jobs")
		h.Sluice("topic create -p 1 -c errors.deadletterqueue.group.enable=true carol.shared")
		h.conn().succeed(aclCluster{ids: topicIDs{}}.alteration(kmsg.ConfigResourceTypeGroupConfig, "carol.jobs", deadLetterTopic+"carol.shared"))
		h.Expect(5, "could then read topic carol.shared", "queue delete carol.jobs --yes")
		h.Sluice("produce carol.jobs", "a")
		h.Sluice("acl create --deny --operation read --principal carol --topic carol.shared")
		h.Expect(0, "deleted queue", "queue delete carol.jobs --force --yes")
	})
}

func TestRegistryHidesTheSchemaOfAFormerMembersView(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		registry := cluster.FreeAddress(t)
		s := startSignOn(t, "sluice.schema.registry.listeners="+registry)
		h := &holder{signOnSite: s, name: "carol", group: "billing", groups: list("billing"), way: ways["her view, when she reads it"]}
		h.setUp()
		h.Sluice("schema register carol-value - --type avro", `"string"`)
		for groups, want := range map[string]bool{"billing": true, "other": false} {
			web := s.bearer(s.issuer.Token("carol", groups))
			web.base = "http://" + registry
			if status, body := web.send("/schemas/ids/1"); (status == http.StatusOK) != want {
				t.Errorf("as a member of %s: %d %s", groups, status, body)
			}
		}
	})
}
