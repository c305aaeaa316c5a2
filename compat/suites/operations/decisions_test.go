package operations

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// join adds a member to the group "shop" that never sends a heartbeat.
func (s *rig) join(c *kgo.Client, sessionMs int32) (*kmsg.JoinGroupResponse, error) {
	req := &kmsg.JoinGroupRequest{
		Group: "shop", SessionTimeoutMillis: sessionMs, RebalanceTimeoutMillis: 60_000, ProtocolType: "test",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
	for {
		resp, err := req.RequestWith(s.T.Context(), c)
		s.Must(err)
		if req.MemberID = resp.MemberID; resp.ErrorCode != kerr.MemberIDRequired.Code {
			return resp, kerr.ErrorForCode(resp.ErrorCode)
		}
	}
}

func (s *rig) logLines(pattern string) (n int) {
	for _, b := range s.Brokers {
		n += len(regexp.MustCompile(pattern).FindAllString(b.Output(), -1))
	}
	return n
}

func TestGroupShowsWhyItRebalanced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeTopic("t", "1,2,3")
		s.Sluice("group seek shop -t t --to 10")
		_, err := s.join(s.Connect(kgo.ClientID("stalled\x1b[2J<b>")), 6000)
		s.Must(err)
		time.Sleep(7 * time.Second)
		out := s.Expect(0, `(?s)stalled.*no heartbeat within its session timeout.*the member joined.*to do: .*session\.timeout\.ms`, "group describe shop")
		if out += s.Sluice("cluster clients"); strings.Contains(out, "\x1b") || s.logLines(`"member removed".*stalled.*Group:shop.*session_timeout`) != 1 {
			t.Errorf("the output has an escape sequence, or the removal is not logged once: %q", out)
		}
		slow := s.Connect(kgo.ClientID("slow"))
		for range 2 {
			joined, err := s.join(slow, 30_000)
			s.Must(err)
			leaver := kmsg.LeaveGroupRequestMember{MemberID: joined.MemberID, Reason: new("consumer poll timeout has expired.")}
			_, err = (&kmsg.LeaveGroupRequest{Group: "shop", Members: []kmsg.LeaveGroupRequestMember{leaver}}).RequestWith(t.Context(), slow)
			s.Must(err)
		}
		s.Await(`cause: Rebalancing\. .* 3 times.*slow@.*max\.poll\.interval\.ms`, "group describe shop")
		for _, b := range s.Brokers {
			s.Responds(b.HTTP(), "/api/v1/groups/shop", http.StatusOK, `"slow_poll"`)
			s.Responds(b.HTTP(), "/groups/detail?name=shop", http.StatusOK, "&lt;b&gt;")
			s.Responds(b.HTTP(), "/clients?q=stalled", http.StatusOK, "member removed")
		}

		s.Sluice("topic trim t -p 0 --to 60 --yes")
		s.Await(`cause: Records deleted\. .* 50 records of t/0 .*group seek`, "group describe shop")
	})
}

func TestDecisionsAboutClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ctx := emptySite(t, 3, "auto.create.topics.enable=true"), t.Context()
		s.placeTopic("t", "1,2,3", "-c max.message.bytes=5000")
		app := s.Connect(kgo.ClientID("app"), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.Must(app.ProduceSync(ctx, &kgo.Record{Topic: "typo"}).FirstErr())
		s.Sluice("topic delete typo --yes")
		for range 3 {
			if err := app.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 9000)}).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
				t.Fatal(err)
			}
		}
		if _, err := s.join(app, 1); !errors.Is(err, kerr.InvalidSessionTimeout) {
			t.Fatal(err)
		}
		first, second := s.Connect(kgo.ClientID("zombie"), kgo.TransactionalID("x")), s.Connect(kgo.TransactionalID("x"))
		for _, c := range []*kgo.Client{first, second} {
			s.Must(c.BeginTransaction())
			s.Must(c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
		}
		if first.EndTransaction(ctx, kgo.TryCommit) == nil {
			t.Fatal("the fenced producer has committed")
		}
		s.Must(second.EndTransaction(ctx, kgo.TryCommit))
		s.Sluice("queue create jobs")
		misplaced := s.Connect(kgo.ConsumerGroup("jobs"), kgo.ConsumeTopics("jobs"))
		for filter, pattern := range map[string]string{
			"topic_created typo":   `app@.*Metadata Topic:typo.*auto\.create\.topics\.enable`,
			"topic_deleted":        `DeleteTopics Topic:typo`,
			"request_rejected app": `3 times.*Produce Topic:t\n.*MESSAGE_TOO_LARGE.*raise max\.message\.bytes`,
			"join_rejected shop":   `INVALID_SESSION_TIMEOUT.*group\.min\.session\.timeout\.ms`,
			"join_rejected jobs":   `tried to join a share group`,
			"producer_fenced":      `zombie@.*EndTxn TransactionalId:x.*transactional\.id`,
		} {
			s.Await("(?s)"+pattern, "cluster clients "+filter)
		}
		if n := s.logLines("MESSAGE_TOO_LARGE"); n != 1 {
			t.Errorf("%d log lines for one decision", n)
		}
		misplaced.Close()
	})
}

func TestSettingsWithoutEffectAreReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ctx := emptySite(t, 1), t.Context()
		c := s.Connect(kgo.ClientID("tool"))
		admin := kadm.NewClient(c)
		set := func(name, value string) []kadm.AlterConfig { return []kadm.AlterConfig{{Name: name, Value: &value}} }
		_, err := admin.CreateTopic(ctx, 1, 1, map[string]*string{"preallocate": new("true"), "remote.copy.lag.ms": new("0")}, "t")
		s.Must(err)
		for range 2 {
			_, err = admin.AlterTopicConfigsState(ctx, set("unclean.leader.election.enable", "true"), "t")
			s.Must(err)
		}
		_, err = admin.AlterBrokerConfigs(ctx, set("log.preallocate", "true"))
		s.Must(err)
		s.Sluice("config set group g streams.num.warmup.replicas=1")
		_, err = admin.ValidateAlterTopicConfigs(ctx, set("remote.copy.lag.bytes", "5"), "t")
		s.Must(err)
		_, err = admin.AlterTopicConfigs(ctx, set("remote.copy.lag.bytes", "5"), "missing")
		s.Must(err)
		var got []string
		for _, d := range site.JSON[[]struct{ Code string }](s.Site, "cluster clients setting_ignored") {
			got = append(got, d.Code)
		}
		slices.Sort(got)
		if want := "log.preallocate preallocate streams.num.warmup.replicas unclean.leader.election.enable"; strings.Join(got, " ") != want {
			t.Errorf("the list has %v, want %s", got, want)
		}
		if n := s.logLines(`"setting ignored".*tool.*Topic:t.*config explain unclean`); n != 1 {
			t.Errorf("%d log lines for one setting", n)
		}
	})
}

func TestFailoverIsNoDecision(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.placeTopic("t", "1,2,3")
		c := s.Connect(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		s.Await("Stable, 1 member", "group describe g")
		for i, b := range s.Brokers {
			b.Kill()
			s.Must(c.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			s.Await("Stable, 1 member", "group describe g")
			s.Start(i + 1)
			s.Healthy()
		}
		for _, d := range site.JSON[[]struct{ Kind, Code string }](s.Site, "cluster clients") {
			t.Errorf("a failover has led to %+v", d)
		}
		if n := s.logLines(`"msg":"(request rejected|join rejected|member removed|producer fenced)"`); n > 0 {
			t.Errorf("%d log lines", n)
		}
	})
}

func TestDecisionsOfTimersAndReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, ctx := emptySite(t, 3, "errors.deadletterqueue.auto.create.topics.enable=true", "auto.create.topics.enable=false"), t.Context()
		s.placeTopic("t", "1,2,3")
		slow := s.Connect(kgo.TransactionalID("slow"), kgo.TransactionTimeout(time.Second))
		s.Must(slow.BeginTransaction())
		s.Must(slow.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())

		s.Sluice("topic create jobs -p 1")
		s.Produce("jobs", 0, 1)
		s.Sluice("config set group g share.auto.offset.reset=earliest share.record.lock.duration.ms=15000 errors.deadletterqueue.topic.name=dlq.g")
		worker := s.Connect(kgo.ClientID("worker"), kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict())
		for _, pause := range []time.Duration{0, 20 * time.Second} {
			job := worker.PollFetches(ctx).Records()[0]
			time.Sleep(pause)
			job.Ack(kgo.AckReject)
			s.Must(worker.FlushAcks(ctx))
			s.Produce("jobs", 1, 2)
		}

		lister := s.Connect(kgo.ClientID("lister"))
		_, err := (&kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: new("(")}).RequestWith(ctx, lister.Broker(1))
		s.Must(err)
		s.Try("group describe missing")
		for filter, pattern := range map[string]string{
			"producer_fenced slow":    `transaction_timeout.*more than 1000 ms.*transaction\.timeout\.ms`,
			"topic_created dlq.g":     `dead-letter topic did not exist`,
			"request_rejected worker": `Group:g.*INVALID_RECORD_STATE.*share\.record\.lock\.duration\.ms`,
			"request_rejected lister": `ListTransactions.*INVALID_REGULAR_EXPRESSION`,
		} {
			s.Await("(?s)"+pattern, "cluster clients "+filter)
		}
		if out := s.Sluice("cluster clients request_rejected"); strings.Contains(out, "missing") {
			t.Errorf("an answer is listed as a decision: %s", out)
		}
	})
}
