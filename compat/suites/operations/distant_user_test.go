//go:build synctests

package operations

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// manifestOf writes a file with n entries in each section. An entry's # becomes its number.
func manifestOf(t *testing.T, n int, sectionsAndEntries ...string) string {
	var text strings.Builder
	for i := 0; i < len(sectionsAndEntries); i += 2 {
		text.WriteString(sectionsAndEntries[i] + ":\n")
		for _, number := range site.Numbers(0, n) {
			text.WriteString("  - " + strings.ReplaceAll(sectionsAndEntries[i+1], "#", number) + "\n")
		}
	}

	path := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// addLaggingGroups fills topic t, and gives it a classic and a KIP-848 group that have not read every partition to its end.
func addLaggingGroups(s *site.Site, partitions int) {
	s.Sluice(fmt.Sprint("topic create t -p ", partitions))
	var lines []string
	for p := range partitions {
		lines = append(lines, fmt.Sprint(p, " a"), fmt.Sprint(p, " b"))
	}
	s.Must(s.Exec(strings.Join(lines, "\n")+"\n", "produce", "t", "-f", `%p %v\n`, "-b", s.Seeds()[0]).Err())
	s.Sluice("consume t -g classic -n 1")

	member := s.Connect(kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
	s.Must(member.CommitRecords(s.T.Context(), member.PollRecords(s.T.Context(), 1).Records()...))
	member.Close()
}

func TestRoundTripsOfCommands(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { countRoundTrips(t, brokers) })
		})
	}
}

func countRoundTrips(t *testing.T, brokers int) {
	const roundTrip = 100 * time.Millisecond

	s := site.Start(t, brokers, "offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=1")
	addLaggingGroups(s, 6)
	s.Sluice("queue create jobs -p 1")
	s.Produce("jobs", 0, 20)
	s.Healthy()
	jobs := process.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	jobs.Start()

	topics := manifestOf(t, 100, "topics", "{name: a#, partitions: 1, replicas: 1}")
	changes := manifestOf(t, 40, "topics", "{name: a#, config: {max.message.bytes: 5000}}",
		"views", `{name: v#, source: a#, filter: "header('h') = 'x'"}`, "quotas", "{user: u#, producer_byte_rate: 1MiB}")
	queues := manifestOf(t, 5, "queues", "{name: q#, partitions: 1}")

	s.Timeout = 0              // Some limits follow the default.
	s.Bootstrap = s.Seeds()[0] // The other brokers must be discovered.
	bubble.SetDistances(bubble.Distances{Clients: roundTrip})
	for _, c := range []struct {
		line, want string
		most       int
	}{
		{"topic list", "jobs", 3},
		{"topic describe t", "12 records", 7},
		{"group list", `modern +Empty +consumer +consumer +11\n`, 15},
		{"group list -o wide", `modern +Empty +consumer +consumer +\d +11 +Stopped\n`, 27}, // The causes cost one group describe.
		{"group describe classic", `lag 11\n[^?]*$`, 12},                                   // One is for a progress query that must be repeated.
		{"group describe modern", `lag 11\n[^?]*$`, 13},
		{"cluster status", "all replicas in sync", 9},
		{"cluster health", "^healthy", 12},
		{"consume t -n 5", `^([ab]\n){5}$`, 11},
		{"produce t", "sent 1 record", 8},
		{"queue work jobs --until-empty --post " + jobs.URL, "accepted 20 jobs", 42},
		{"apply --dry-run -f " + topics, "would apply 200 changes", 9}, // One lets the limits judge all topics together.
		{"apply -f " + topics, "applied 200 changes", 11},
		{"apply -f " + changes, "applied 160 changes", 18},
		{"apply -f " + queues, "applied 10 changes", 60},
		{"export --only topics,queues", "name: q4", 18},
	} {
		began := time.Now()
		s.Expect(0, c.want, c.line)

		trips := int(time.Since(began) / roundTrip) // The remainder is the brokers' own time.
		if trips > c.most {
			t.Errorf("%s takes %d round trips, want at most %d", c.line, trips, c.most)
		}
	}
}

// Each connection takes six round trips here, and no optional part of a result may be lost to that.
func TestDistantUserWithTLSAndLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ca := testcert.NewCA(t)
		password := filepath.Join(t.TempDir(), "password")
		site.Must(t, os.WriteFile(password, []byte("far-from-here-and-long-enough-for-peers"), 0o600))
		s := site.New(t, 3, cluster.Options{Overrides: []string{
			"ssl.keystore.type=PEM", "ssl.keystore.location=" + ca.Issue(t, "broker").File, "sasl.enabled.mechanisms=SCRAM-SHA-512",
			"sluice.bootstrap.scram=SCRAM-SHA-512=[name=far,password=far-from-here-and-long-enough-for-peers]",
			"sluice.peer.secret.file=" + password, "offsets.topic.num.partitions=3",
		}})
		var secure string
		for _, b := range s.Brokers {
			secure = cluster.FreeAddress(t)
			advertise(b, secure, secure)
			b.Override("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:SASL_SSL")
		}
		s.Start()
		addLaggingGroups(s, 60)
		s.Healthy()

		far := s.With("--user", "far", "--password-file", password, "--tls-ca", ca.File)
		far.Bootstrap = secure
		far.Timeout = 0

		bubble.SetDistances(bubble.Distances{Clients: 150 * time.Millisecond})
		for _, c := range [][2]string{
			{"cluster health", "^healthy: 3 brokers up"},
			{"group describe classic modern", `^classic: .*\n(rates.*\n)?last commit[^?]*\nmodern: .*\n(rates.*\n)?last commit[^?]*$`},
			{"group list -o wide", `classic +\d +119 +Stopped\n.*consumer +\d +119 +Stopped\n$`},
			{"consume t -e", `^([ab]\n){120}$`},
			{"topic describe t", "120 records"},
		} {
			far.Expect(0, c[1], c[0])
		}

		completion := far.Exec("", "__complete", "topic", "describe", "-b", s.Seeds()[0], "")
		if !strings.HasPrefix(completion.Stdout, "t\n") {
			t.Errorf("completion offers %q", completion.Stdout)
		}
		if out := s.Sluice("cluster clients connection"); out != "" {
			t.Errorf("unused connections are reported:\n%s", out)
		}

		// A broker that hangs is still reported in time.
		s.Brokers[0].Signal(syscall.SIGSTOP)
		defer s.Brokers[0].Signal(syscall.SIGCONT)
		time.Sleep(10 * time.Second)
		far.Expect(1, "broker 1 is down", "cluster health")
	})
}

func TestApplyInBatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1)
		s.Timeout = 0
		invalid := manifestOf(t, 3, "topics", "{name: bad#, config: {retention.ms: x#}}", "views", `{name: v#, source: none, filter: "key = 'k'"}`)
		near := s.Try("apply -f " + invalid)

		bubble.SetDistances(bubble.Distances{Clients: 100 * time.Millisecond})
		if far := s.Try("apply -f " + invalid); far.Stderr != near.Stderr || far.Status != near.Status || far.Status == 0 {
			t.Errorf("at a distance: %v\nnear the broker: %v", far.Err(), near.Err())
		}

		// The quota lets these through only in several timeouts.
		s.Sluice("quota set client-id=sluice controller_mutation_rate=1")
		s.Expect(0, "applied 40 changes", "apply -f "+manifestOf(t, 20, "topics", "{name: slow#, partitions: 2}"))
		all, err := kadm.NewClient(s.Connect()).ListTopics(t.Context())
		if s.Must(err); len(all["slow19"].Partitions) != 2 {
			t.Errorf("the last topic is %v", all["slow19"])
		}
	})
}
