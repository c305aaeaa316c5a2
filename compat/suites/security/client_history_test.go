package security

import (
	"context"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

type historyListing struct {
	Rows []struct {
		Principal, Host, Software, Listener, Operation, Resource string
		ClientID                                                 string `json:"client_id"`
		Groups                                                   []string
		Denied, Records                                          bool
		Bytes                                                    int64
	}
}

var smallInternalTopics = []string{
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"group.initial.rebalance.delay.ms=0",
}

func TestClientHistoryOfAnOpenClusterOnBinary(t *testing.T) {
	t.Parallel()
	const hostile = "<b>\x1b[2J\u202e"
	s := site.StartWithRegistry(t, 3, smallInternalTopics...)
	s.Sluice("topic create orders -p 3")
	s.Sluice("topic create idle")
	s.Sluice("topic create looked-up")
	s.Sluice("queue create jobs")
	s.Healthy()
	ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
	defer cancel()

	writer := s.Connect(kgo.ClientID("checkout"), kgo.TransactionalID("checkout-1"))
	s.Must(writer.BeginTransaction())
	s.Must(writer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: make([]byte, 100)}, &kgo.Record{Topic: "jobs"}).FirstErr())
	s.Must(writer.EndTransaction(ctx, kgo.TryCommit))
	for _, reader := range []*kgo.Client{
		s.Connect(kgo.ClientID("billing"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders")),
		s.Connect(kgo.ClientID(hostile), kgo.ConsumeTopics("orders")),
	} {
		s.Must(reader.PollFetches(ctx).Err())
		reader.Close()
	}
	s.Must(s.Exec("", "queue", "work", "jobs", "--until-empty", "-b", s.Servers(), "--", "true").Err())
	registry := strings.TrimPrefix(s.RegistryURLs()[0], "http://")
	_, _, err := site.Request(http.MethodPost, registry+"/subjects/idle-value/versions", `{"schema":"\"string\""}`)
	s.Must(err)
	s.Responds(s.Brokers[2].HTTP(), "/api/v1/topics/looked-up/keys/k", http.StatusNotFound, "")
	s.Expect(0, `sluice-http .*Read +Topic:looked-up`, "topic clients looked-up")

	for _, row := range []string{
		`checkout +kgo .*Write +Topic:orders`, `checkout .*Write +TransactionalId:checkout-1`, `billing .*Read +Group:billing`,
		`Read +Group:jobs`, `sluice-http +Go-http-client 1.1 +127.0.0.1 +Write +Topic:idle`,
	} {
		s.Expect(0, row, "cluster usage --resources")
	}
	s.Expect(0, `Read +Topic:jobs`, "topic clients jobs")
	s.Expect(0, `(?s)open: listener PLAINTEXT .*on broker 1,2,3.*billing@127.0.0.1.*open: listener HTTP .*sluice-http@`, "cluster health")
	s.Expect(0, `billing .*PLAINTEXT +no login, no TLS`, "cluster usage --open kgo")
	s.Expect(0, `Recent clients of orders: .*checkout 127.0.0.1\) wrote`, "topic delete orders --dry-run")
	s.Expect(0, `idle +- +unknown: the history is complete for only`, "topic unused")
	if out := s.Sluice("topic unused -o name"); out != "" {
		t.Errorf("a new cluster calls %q unused", out)
	}

	var names []string
	for _, row := range site.JSON[historyListing](s, "topic clients orders").Rows {
		if row.Bytes > 0 {
			names = append(names, row.ClientID+" "+row.Operation)
		}
	}
	slices.Sort(names)
	if want := []string{hostile + " Read", "billing Read", "checkout Write"}; !slices.Equal(names, want) {
		t.Errorf("the clients of the topic are %q, want %q", names, want)
	}

	for _, line := range []string{"cluster usage", "cluster health", "topic clients orders -o json", "topic delete orders --dry-run"} {
		if r := s.Try(line); strings.ContainsAny(r.Stdout+r.Stderr, "\x1b\u202e") {
			t.Errorf("%s prints control characters: %q", line, r.Stdout+r.Stderr)
		}
	}
	browse(t, s.Brokers[1].HTTP(), "/topics/idle")
	browse(t, s.Brokers[1].HTTP(), "/topics/orders")
	s.Expect(0, `sluice-look .*Read +Topic:orders`, "topic clients orders")
	s.Expect(0, `(?s)User:ANONYMOUS", client "sluice-look" [^\n]*Read on Topic "orders"`, "acl suggest")
	s.Expect(0, `idle +- +unknown: the history is complete for only`, "topic unused")
	for path, want := range map[string]string{
		"/topics-unused?for=1h&gaps=1m": "unknown: the history", "/clients?open=on": "billing",
		"/": "Open listeners", "/clients": "checkout", "/topics/orders/groups": "checkout", "/topics-unused": "unknown: the history",
	} {
		page := browse(t, s.Brokers[1].HTTP(), path)
		if !strings.Contains(page, want) || strings.Contains(page, "<b>") || strings.ContainsAny(page, "\x1b\u202e") {
			t.Errorf("%s lacks %q or has a client's raw text:\n%s", path, want, page)
		}
	}
}

func browse(t *testing.T, address, path string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
	noError(t, err)
	req.Header.Set("Accept", "text/html")
	resp, err := process.HTTPClient(nil).Do(req)
	noError(t, err)
	defer resp.Body.Close()

	page, err := io.ReadAll(resp.Body)
	noError(t, err)
	return string(page)
}

func TestUnusedTopicsThroughFaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, smallInternalTopics...)
		for _, topic := range []string{"idle", "source", "written"} {
			s.Sluice("topic create -p 3 " + topic)
		}
		s.Sluice("topic create some -c view.source=source -c view.filter=offset>=0")
		settled := func() {
			t.Helper()
			s.Healthy()
			time.Sleep(75 * time.Second)
		}
		wantUnused := func(topics string) {
			t.Helper()
			s.Produce("written", 0, 30)
			if got := strings.Join(strings.Fields(s.Try("topic unused --for 1m -o name").Stdout), " "); got != topics {
				t.Fatalf("unused: %q, want %q\n%s", got, topics, s.Try("topic unused --for 1m").Stdout)
			}
		}

		s.Produce("source", 0, 30)
		wantUnused("")
		settled()
		s.Sluice("topic describe idle")
		s.Sluice("topic delete idle --dry-run")
		s.Sluice("consume some -e")
		wantUnused("idle")
		settled()

		s.Stop(3)
		s.Expect(6, "broker 3", "topic unused --for 1m")
		wantUnused("")
		s.Start(3)
		s.Healthy()
		wantUnused("idle some source")

		time.Sleep(11 * time.Second)
		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Start(1, 2, 3)
		s.Healthy()
		s.Expect(0, `(?s)Write +Topic:written.*it was down or did not record`, "topic clients written")
		wantUnused("")
		settled()
		wantUnused("idle some source")

		s.Stop(2)
		s.Must(os.WriteFile(s.Path(2, "clients.history"), []byte("damaged"), 0o600))
		s.Start(2)
		s.Healthy()
		s.Expect(0, "broker 2: its file was unreadable", "topic unused --for 1m")
		wantUnused("")

		s.Brokers[0].Override("sluice.client.history.enable=false")
		s.Brokers[0].Restart()
		settled()
		s.Expect(6, "sluice.client.history.enable=false", "cluster usage")
		wantUnused("")
		if files := s.Files(1, "clients.history"); len(files) > 0 {
			t.Errorf("a broker without a history keeps %v", files)
		}
	})
}

func TestClientHistoryFollowsACLs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer))...)
		admin, ops := s.As(issuer, "admin"), s.As(issuer, "ops")
		for _, topic := range []string{"public", "payroll"} {
			admin.Sluice("topic create " + topic)
			s.As(issuer, "sam", "sre").Sluice("produce "+topic, "a record")
		}
		ops.Expect(5, "", "topic describe payroll")
		ops.Expect(5, "Describe permission on the cluster", "cluster usage")
		ops.Expect(5, "Describe permission on the cluster", "topic unused")

		admin.Expect(0, `User:ops .*Describe \(denied\) +Topic:payroll`, "cluster usage --resources denied")
		rows := site.JSON[historyListing](admin, "topic clients payroll").Rows
		if len(rows) != 1 || rows[0].Principal != "User:sam" || !slices.Equal(rows[0].Groups, []string{"sre"}) {
			t.Errorf("the clients are %+v", rows)
		}

		admin.Sluice("acl create --principal User:ops --cluster --operation describe")
		admin.Sluice("acl create --principal User:ops --topic public --operation describe")
		ops.Expect(0, "(?s)Topic:public.*omits the resources that you may not describe", "cluster usage --resources")
		ops.Expect(5, "", "topic clients payroll")
		rows = site.JSON[historyListing](ops, "topic clients public").Rows
		if len(rows) != 1 || len(rows[0].Groups) > 0 {
			t.Errorf("a user without Alter sees %+v", rows)
		}
		ops.Expect(5, "groups of users needs the Alter permission", "acl suggest")
		time.Sleep(time.Minute)
		for _, line := range []string{"cluster usage --resources -o json", "cluster usage -o json", "topic unused --for 1s -o json"} {
			if out := ops.Sluice(line); strings.Contains(out, "payroll") {
				t.Errorf("%s shows a hidden topic: %s", line, out)
			}
		}
	})
}

func TestDeclaredTopicsAreNoClientsWork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		file := t.TempDir() + "/declared.yaml"
		site.Must(t, os.WriteFile(file, []byte("topics:\n  - name: declared\n    partitions: 1\n"), 0o600))
		s := site.Start(t, 3, "sluice.apply.file="+file)
		s.Await("declared", "topic list")
		if rows := site.JSON[historyListing](s, "cluster usage sluice-").Rows; len(rows) > 0 {
			t.Errorf("the brokers have recorded themselves: %+v", rows)
		}
	})
}
