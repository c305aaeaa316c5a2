package security

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestUnusedTopicsOmitWaitingWorkAndIgnoreLooks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, smallInternalTopics...)
		s.Sluice("topic create abandoned paused source -p 1")
		s.Sluice("topic create some -c view.source=source -c view.filter=offset>=0")
		s.Sluice("topic create events -p 1")
		s.Sluice("topic create urgent -c view.source=events -c view.filter=offset>=0")
		s.Sluice("queue create backlog")
		s.Sluice("queue create empty")
		s.Sluice("produce backlog", "a job")
		s.Produce("abandoned", 0, 10)
		s.Sluice("consume abandoned -g retired -n 4")
		member := s.Connect(kgo.ConsumerGroup("waiting"), kgo.ConsumeTopics("paused", "urgent"))
		member.PauseFetchTopics("paused", "urgent")
		s.Await(`waiting\s.*Stable`, "group list")
		time.Sleep(2 * time.Minute)

		s.Sluice("group list -o wide")
		s.Sluice("group describe retired")
		s.Expect(0, `sluice-details .*Read +Topic:abandoned`, "topic clients abandoned")
		s.Expect(0, `events .*unknown: its view urgent is needed: .*"waiting" subscribes`, "topic unused --for 1m")
		if s.Try("produce some", "a record").Status == 0 {
			t.Fatal("a view has accepted a record")
		}
		if got := strings.Fields(s.Sluice("topic unused --for 1m -o name")); !slices.Equal(got, []string{"abandoned", "empty", "some", "source"}) {
			t.Errorf("unused: %q\n%s", got, s.Sluice("topic unused --for 1m"))
		}
		s.Expect(0, `(?s)backlog .*unknown: queue "backlog" may have unfinished jobs.*paused .*group "waiting" subscribes`, "topic unused --for 1m")
		s.Expect(0, "No recent client is known", "topic delete some --dry-run")

		s.Brokers[0].Kill()
		s.Start(1)
		s.Await("abandoned .*unknown: no use was seen, but up to", "topic unused --for 1m")
		s.Await("abandoned .* unused", "topic unused --for 1m --tolerate-gaps 5m")
	})
}

func TestSuggestionLetsASpareConsumerTakeOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		s := site.Start(t, 1, slices.Concat(aclSettings("active", "spare"), memberSettings(issuer))...)
		admin, owner := s.As(issuer, "admin"), s.As(issuer, "owner")
		admin.Sluice("topic create commands other -p 1")
		admin.Sluice("acl create --principal * --operation all --topic * --group *")
		ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
		defer cancel()
		member := func(user string) *kgo.Client { // With a pattern, it names no topic in Metadata.
			login := kgo.SASL(plain.Auth{User: user, Pass: loginPassword}.AsMechanism())
			return s.Connect(login, kgo.ConsumerGroup("dispatch"), kgo.ConsumeTopics("comm.*"), kgo.ConsumeRegex())
		}

		admin.Sluice("produce commands", "first")
		active := member("active")
		s.Must(active.PollFetches(ctx).Err())
		spare := member("spare")
		admin.Await(`User:spare .*Read +Topic:commands`, "cluster usage --resources")
		s.As(issuer, "active").Sluice("group describe dispatch")

		file, comments, _ := suggestion(admin, "")
		wantTexts(t, comments, "A spare consumer needs this", "also lists all topics", `shares this group with "User:active"`)
		admin.Sluice("apply -f " + file)
		admin.Expect(0, `(?s)denies no client.*will miss new ones.*User:spare.*last 1 h`, "acl delete --principal * --yes --since 1h")

		s.Must(active.CommitUncommittedOffsets(ctx))
		active.Close()
		admin.Sluice("produce commands", "second")
		s.Must(spare.PollFetches(ctx).Err())

		admin.Sluice("acl create --principal owner --operation read --topic commands --topic other")
		owner.Expect(5, "Alter on the topic", "topic clients commands")
		wantTexts(t, owner.Try("produce commands", "a record").Stderr, "the Write permission on the topic is missing")
		admin.Expect(0, "grant Write on its topics", "cluster clients")
		admin.Sluice("acl create --principal owner --operation alter --topic commands")
		owner.Expect(0, `User:spare .*Read +Topic:commands .*dispatch`, "topic clients commands")
		owner.Expect(5, "", "topic clients other")
		owner.Expect(5, "", "cluster usage")
	})
}

func TestTopicClientsNameOnlyTheGroupsOfTheTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, smallInternalTopics...)
		s.Sluice("topic create orders other -p 1")
		s.Sluice("queue create jobs")
		for _, topic := range []string{"orders", "other", "jobs"} {
			s.Sluice("produce "+topic, "a record")
		}
		s.Sluice("consume orders -n 1")
		s.Sluice("consume other -g unrelated -n 1")
		s.Sluice("consume jobs --share -g jobs -n 1")

		s.Expect(0, `Read +Topic:other .* ago +unrelated\n`, "topic clients other")
		s.Expect(0, `Read +Topic:jobs .* ago +jobs\n`, "topic clients jobs")
		if out := s.Sluice("topic clients orders -o json"); strings.Contains(out, "consumer_groups") {
			t.Errorf("a reader without a group has one: %s", out)
		}
	})
}
