package security

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// suggestion saves the output of acl suggest, and returns the file's name, its comments and its entries on one line.
func suggestion(s *site.Site, flags string) (file, comments, entries string) {
	s.T.Helper()
	text := s.Sluice(strings.TrimSpace("acl suggest " + flags))
	file = filepath.Join(s.T.TempDir(), "acls.yaml")
	s.Must(os.WriteFile(file, []byte(text), 0o600))

	var words []string
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			comments += line
		} else {
			words = append(words, strings.Fields(line)...)
		}
	}
	return file, comments, strings.Join(words, " ")
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%q is not in:\n%s", text, got)
		}
	}
}

// shopAndBilling sends a transaction as one user and consumes it as another, under names that end with run.
func shopAndBilling(s *site.Site, run string) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), site.Patience)
	defer cancel()
	login := func(user string) kgo.Opt { return kgo.SASL(plain.Auth{User: user, Pass: loginPassword}.AsMechanism()) }

	writer := s.Connect(login("shop"), kgo.ClientID("checkout\nacls: []"), kgo.TransactionalID("checkout-"+run))
	defer writer.Close()
	s.Must(writer.BeginTransaction())
	s.Must(writer.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	s.Must(writer.EndTransaction(ctx, kgo.TryCommit))

	reader := s.Connect(login("billing"), kgo.ConsumerGroup("billing-"+run), kgo.ConsumeTopics("orders"))
	defer reader.Close()
	s.Must(reader.PollFetches(ctx).Err())
	s.Must(reader.CommitUncommittedOffsets(ctx))
	_, err := kadm.NewClient(reader).ListTopics(ctx) // A listing must earn no ACL.
	s.Must(err)
}

func TestSuggestedACLsReplaceTemporaryOnes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		secret := filepath.Join(t.TempDir(), "secret")
		failOn(t, os.WriteFile(secret, []byte("the secret of the peers"), 0o600))
		s := site.Start(t, 3, slices.Concat(aclSettings("shop", "billing", "eve"), memberSettings(issuer), []string{"sluice.peer.secret.file=" + secret})...)
		admin, eve := s.As(issuer, "admin"), s.As(issuer, "eve")
		change := func(pattern, line string) {
			t.Helper()
			admin.Expect(0, pattern, line)
			time.Sleep(time.Second) // for all brokers to apply it
		}
		change("", "topic create orders payroll -p 3")
		change("", "acl create --principal * --operation all --topic * --group * --transactional-id *")
		change("", "acl create --principal eve --deny --operation all --topic payroll")

		shopAndBilling(s, "6f1c2a9e-0b7d-4c55-9a10-3e8f5d2b7c41")
		s.As(issuer, "sam", "sre").Sluice("produce payroll", "a super user's record")
		eve.Expect(5, "", "topic describe payroll")
		dialAs(t, s.Brokers[0].Address(), "eve").call(&kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{"*"}})
		eve.Expect(5, "", "acl suggest")

		const shopWrites = `this denies "User:shop", client "checkout\\nacls: \[\]" at 127.0.0.1, \d+ s ago: .*Write on Topic "orders"`
		admin.Expect(0, shopWrites, "acl delete --principal * --dry-run")
		admin.Expect(0, shopWrites, "acl create --principal * --deny --operation write --topic orders --dry-run")
		admin.Expect(0, shopWrites, "user block shop --dry-run")

		file, comments, entries := suggestion(admin, "")
		wantTexts(t, comments, "The history covers the last", "REVIEW: A prefix", "the attempt was denied", `Topic "payroll"`, `Group "*"`)
		if want := "acls: - principal: User:billing topic: orders operations: [Read]" +
			" - principal: User:billing group: billing- prefixed: true operations: [Read]" +
			" - principal: User:shop topic: orders operations: [Write]" +
			" - principal: User:shop transactional_id: checkout- prefixed: true operations: [Write]"; entries != want {
			t.Fatalf("got  %s\nwant %s", entries, want)
		}
		change("applied 4 changes", "apply -f "+file)
		admin.Expect(0, "Deny", "acl list --principal eve")

		file, _, entries = suggestion(admin, "")
		if entries != "acls: []" {
			t.Errorf("the second suggestion is %s", entries)
		}
		admin.Expect(0, "no changes", "apply -f "+file)
		change("This denies no client", "acl delete --principal * --topic * --transactional-id * --yes")
		change(`this denies "User:eve"`, "acl delete --principal * --yes")

		shopAndBilling(s, "0a9d77c3-52e1-4f08-b6aa-91c4e07d3f26")
		s.As(issuer, "shop").Expect(5, "", "consume orders -e")
		s.As(issuer, "billing").Expect(5, "", "topic describe payroll")

		s.Must(os.WriteFile(file, []byte("acls: [{principal: shop, deny: true, operations: [write], topic: ord, prefixed: true}]"), 0o600))
		admin.Expect(0, shopWrites, "apply --dry-run -f "+file)

		s.Stop(3)
		time.Sleep(30 * time.Second)
		_, comments, _ = suggestion(admin, "--principal shop")
		wantTexts(t, comments, "It is incomplete: broker 3")
		admin.Expect(0, "It is incomplete: broker 3", "acl delete --principal shop --yes")
	})
}

func TestSuggestionForAnOpenCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Sluice("topic create orders")
		s.Produce("orders", 0, 1)
		_, comments, entries := suggestion(s, "")
		wantTexts(t, comments, "no authorizer", "the client has no login", `Write on Topic "orders"`)
		wantTexts(t, entries, "acls: []")
		s.Expect(5, "authorizer", "acl create --principal shop --producer --topic orders --dry-run")
	})
}

// For the time lag, group describe reads a record. For a missing group, it reads a setting of every topic.
func TestDescribingAGroupEarnsNoAccessToRecords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer), []string{"allow.everyone.if.no.acl.found=true"})...)
		admin, monitor := s.As(issuer, "admin"), s.As(issuer, "monitor")
		admin.Sluice("topic create orders payroll")
		admin.Sluice("produce orders", "a record")
		admin.Sluice("consume orders -g billing -n 1")
		admin.Sluice("produce orders", "an unread record")
		monitor.Sluice("group describe billing")
		monitor.Expect(3, "does not exist", "group describe biling")

		_, comments, entries := suggestion(admin, "")
		wantTexts(t, comments, "a detail that it can omit", `Read on Topic "orders"`, `DescribeConfigs on Topic "payroll"`)
		wantTexts(t, entries, "User:monitor group: billing operations: [Describe]")
		if strings.Contains(entries, "Read") || strings.Contains(entries, "payroll") {
			t.Errorf("the entries are %s", entries)
		}
	})
}

func TestFirstACLNamesTheClientsThatItShutsOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer), []string{"allow.everyone.if.no.acl.found=true"})...)
		admin := s.As(issuer, "admin")
		admin.Sluice("topic create orders")
		for _, user := range []string{"ann", "bob"} {
			s.As(issuer, user).Sluice("produce orders", "a record")
		}

		file, comments, entries := suggestion(admin, "--principal ann")
		wantTexts(t, entries, "User:ann topic: orders")
		wantTexts(t, comments, "applying this file denies these clients:\n#   \"User:bob\"")
		admin.Expect(0, `this denies "User:bob"`, "apply --dry-run -f "+file)

		// Only the name "ord" has an ACL, so the prefix still closes other topics.
		admin.Sluice("acl create --principal ann --producer --topic ord")
		admin.Expect(0, `this denies "User:bob"`, "acl create --principal ann --producer --topic ord --prefixed --dry-run")

		s.Brokers[0].Override("sluice.client.history.enable=false")
		s.Brokers[0].Restart()
		admin.Await("orders", "topic list")
		admin.Expect(1, "there is no client history", "acl suggest")
		admin.Expect(0, "(?s)Cannot tell which recent clients.*applied", "apply -f "+file)
	})
}
