//go:build kafka

package mirror

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ports"
)

var withAuthorizer = []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}

// TestLeaveAndImportOnBinary uses one Kafka broker, first as the target of MirrorMaker 2 and then as the source of imports.
func TestLeaveAndImportOnBinary(t *testing.T) {
	pair := []int{0, 0}
	for pair[1] != pair[0]+1 {
		pair = ports.Free(t, 2)
	}
	dir, port := t.TempDir(), strconv.Itoa(pair[0])
	kafka, data := siteAt(t, "127.0.0.1:"+port), filepath.Join(dir, "data")
	defer func() { kafka.Must(kafkaCommand(t, "stop", dir, "-9").Run()) }()
	kafka.Must(kafkaCommand(t, append(append([]string{
		"start", dir, port, "log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=4000000",
		"metadata.log.max.record.bytes.between.snapshots=4096",
	}, withAuthorizer...), fewShards...)...).Run())
	open := kafka.fillForImport()
	t.Run("MirrorMaker", func(t *testing.T) { testMirrorMaker(t, kafka.Bootstrap) })
	kafka.Sluice("topic delete doomed --yes")
	want := kafka.importedState()
	runImport(t, cluster.Binary(t), data, 4, "Kafka is running")
	kafka.Must(kafkaCommand(t, "stop", dir).Run())
	if found, _ := filepath.Glob(data + "/__cluster_metadata-0/*1.checkpoint"); len(found) == 0 {
		t.Error("Kafka wrote no metadata snapshot")
	}
	t.Run("import", func(t *testing.T) { testImport(t, dir, kafka.Bootstrap, want, open) })
	t.Run("repair", func(t *testing.T) { testRepair(t, data, want) })
}

func runImport(t *testing.T, binary, dir string, status int, pattern string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), binary, "log", "import", dir, "--yes")
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).Match(out) {
		t.Fatalf("import: %v, want status %d and %q:\n%s", err, status, pattern, out)
	}
}

// fillForImport writes each kind of state, and returns a producer with an open transaction.
func (s *side) fillForImport() *kgo.Client {
	ctx := s.T.Context()
	for _, topic := range []string{"ledger", "trimmed", "pending", "doomed"} {
		s.Sluice("topic create -p 2 -c retention.ms=-1 " + topic)
	}
	s.compacted("state")
	s.Sluice("topic alter state -c min.compaction.lag.ms=3600000") // it keeps its present records
	s.write(s.kafka, "trimmed", 0, 100)
	s.deleteBefore("trimmed", 42)
	for n := range 3 {
		s.Must(s.begin("writer", "ledger", 0, 1).EndTransaction(ctx, n != 1))
	}
	s.Sluice("consume trimmed -g classic -n 8")
	member := s.Connect(kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("trimmed"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	polling, cancel := context.WithTimeout(ctx, site.Patience)
	defer cancel()
	s.Must(member.CommitRecords(ctx, member.PollRecords(polling, 8).Records()...))
	member.Close()
	s.Expect(0, `modern .*consumer +consumer`, "group list")
	s.Sluice("config set group queue share.auto.offset.reset=earliest")
	s.Sluice("consume trimmed --share -g queue -n 1")
	s.Sluice("config set broker log.retention.ms=9876543210")
	s.Sluice("acl create --principal alice --operation read --topic ledger")
	s.Sluice("quota set user=alice producer_byte_rate=10MiB")
	_, err := s.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}})
	s.Must(err)
	return s.begin("open", "pending", 0)
}

// importedState describes what an import must preserve.
func (s *side) importedState() (lines []string) {
	all, err := s.Metadata(s.T.Context())
	s.Must(err)
	lines = append(lines, fmt.Sprint(all.Cluster, all.Topics.Has("doomed")))
	for _, topic := range []string{"ledger", "trimmed", "state"} {
		lines = append(lines, fmt.Sprint(all.Topics[topic].ID, s.listed(s.ListStartOffsets, topic), s.listed(s.ListEndOffsets, topic)))
		lines = append(lines, recordLines(s.read(topic, kgo.ReadUncommitted()))...)
		lines = append(lines, recordLines(s.committedRecords(topic))...)
		configs, err := s.DescribeTopicConfigs(s.T.Context(), topic)
		s.Must(err)
		values := map[string]string{}
		for _, c := range configs[0].Configs {
			values[c.Key] = c.MaybeValue()
		}
		lines = append(lines, values["cleanup.policy"], values["retention.ms"], values["segment.ms"])
	}
	for _, command := range []string{"group offsets classic", "group offsets modern", "acl list", "quota list", "user list"} {
		lines = append(lines, s.Expect(0, "trimmed|alice", command))
	}
	return lines
}

func (s *side) checkImport(want []string) {
	got := s.importedState()
	for i := range want {
		if got[i] != want[i] {
			s.T.Fatalf("Sluice has %s\nKafka had  %s", got[i], want[i])
		}
	}
	for _, group := range []string{"classic", "modern"} {
		s.Expect(0, "^50$", "consume trimmed -q -n 1 -f %o -g "+group)
	}
	if id, _, err := s.Connect().ProducerID(s.T.Context()); err != nil || id < 1000 {
		s.T.Errorf("producer id %d is in Kafka's first block: %v", id, err)
	}
	s.Must(s.begin("writer", "ledger", 0).EndTransaction(s.T.Context(), kgo.TryCommit))
	s.Await(`^(\d+\n){25}$`, "consume ledger -q -e --read-committed")
}

func testImport(t *testing.T, kafkaDir, address string, want []string, open *kgo.Client) {
	dir, secured, s := t.TempDir(), cluster.FreeAddress(t), siteAt(t, address)
	s.Must(guideSteps(t, "backup-and-migration/migrate.md", "Import a Kafka data directory", dir, "KAFKA_DATA="+kafkaDir+"/data")[0].Run())
	listeners := "listeners=PLAINTEXT://" + address + ",SASL_PLAINTEXT://" + secured
	b := cluster.Start(t, cluster.Options{
		Dir: dir, Address: address, ReadyWithin: site.Patience, Args: []string{filepath.Join(kafkaDir, "server.properties")},
		Overrides: []string{listeners + ",CONTROLLER://" + cluster.FreeAddress(t), "advertised." + listeners, "sasl.enabled.mechanisms=SCRAM-SHA-512",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"},
	})
	b.Kill()
	b.Restart()
	s.checkImport(want)
	s.Expect(1, "retention and compaction are suspended", "cluster health")
	s.Sluice("cluster confirm-settings")
	runImport(t, cluster.Binary(t), b.DataDir(), 4, "in use by a broker")

	s.Expect(0, "^$", "consume pending -q -e --read-committed")
	s.write(open, "pending", 0, 1) // the producer outlived Kafka
	s.Must(open.EndTransaction(t.Context(), kgo.TryCommit))
	s.Await(`^(\d+\n){6}$`, "consume pending -q -e --read-committed")
	s.Sluice("group seek queue --topic trimmed:0 --to 60")
	s.Expect(0, "^60$", "consume trimmed --share -g queue -q -n 1 -f %o")

	alice := siteAt(t, secured, kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha512Mechanism()))
	if visible, err := alice.ListTopics(t.Context()); err != nil || strings.Join(visible.Names(), ",") != "ledger" {
		t.Errorf("alice sees %v: %v", visible.Names(), err)
	}
}

func testRepair(t *testing.T, data string, want []string) {
	released, current := cluster.ReleasedBinary(t), cluster.Binary(t)
	o := cluster.Options{Binary: released, Dir: t.TempDir(), ReadyWithin: site.Patience, Overrides: []string{"group.initial.rebalance.delay.ms=0"}}
	b := cluster.New(t, o)
	s := siteAt(t, b.Address())
	s.Must(os.CopyFS(b.DataDir(), os.DirFS(data)))
	runImport(t, released, b.DataDir(), 0, "imported")
	b.Restart()
	created, err := s.CreateTopics(t.Context(), 3, 1, nil, "later", "ledger", "trimmed", "__consumer_offsets")
	s.Must(err)
	s.Must(created.Error())
	s.write(s.kafka, "later", 0, 7)
	s.write(s.kafka, "ledger", 2, 1) // only the partition that Kafka did not have can open
	b.Kill()
	runImport(t, current, b.DataDir(), 4, "ledger-2 has records")
	b.Restart()
	_, err = s.DeleteTopic(t.Context(), "ledger")
	s.Must(err)
	s.Must(b.Stop())
	runImport(t, current, b.DataDir(), 1, "ACL.*sluice cluster upgrade")

	o.Binary, o.Overrides = current, append(o.Overrides, withAuthorizer...)
	b = cluster.Start(t, o)
	s = siteAt(t, b.Address())
	s.Sluice("cluster upgrade")
	s.Must(b.Stop())
	runImport(t, current, b.DataDir(), 0, "(?s)trimmed was created again.*1 ACL, 1 SCRAM credential and 1 quota")
	runImport(t, current, b.DataDir(), 1, "needs no repair")
	b.Restart()
	s.checkImport(want)
	s.Expect(0, `^(\d+\n){7}$`, "consume later -q -e")
}
