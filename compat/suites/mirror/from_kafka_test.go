//go:build kafka

package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// kafkaCommand prepares a run of compat/rigs/kafka/kafka.
func kafkaCommand(t testing.TB, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 4*site.Patience) // the test's context ends before its cleanups
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka"), args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KAFKA_HEAP=-Xmx512M -XX:TieredStopAtLevel=1"), os.Stderr
	return cmd
}

// runTotals starts the Streams application with an empty state directory.
func (s *side) runTotals() (stop func()) {
	app := kafkaCommand(s.T, "class", filepath.Join(cluster.Root(), "compat/suites/clients/exactly-once/Totals.java"), s.Bootstrap, s.T.TempDir(),
		"producer.transaction.timeout.ms=120000", "repartition.purge.interval.ms=3600000")
	s.Must(app.Start())
	return func() {
		_ = app.Process.Signal(syscall.SIGTERM)
		_ = app.Wait() // the signal makes it fail
	}
}

// consumeWithJava reads n committed values of "words" as a member of the group "reader".
func (s *side) consumeWithJava(n int) []string {
	out, err := kafkaCommand(s.T, "console-consumer", "--bootstrap-server", s.Bootstrap, "--topic", "words", "--group", "reader",
		"--from-beginning", "--isolation-level", "read_committed", "--max-messages", strconv.Itoa(n), "--timeout-ms", "60000").Output()
	s.Must(err)
	return slices.DeleteFunc(strings.Split(string(out), "\n"), func(line string) bool { return !strings.HasPrefix(line, "0000") })
}

// transact writes one transaction to "words" and "state", and aborts every third.
func (s *side) transact(c *kgo.Client, n int) error {
	ctx, cancel := context.WithTimeout(s.T.Context(), site.Patience)
	defer cancel()
	err := c.BeginTransaction()
	if err == nil {
		err = c.ProduceSync(ctx, slices.Concat(sampleRecords("words", 0, 3), sampleRecords("words", 1, 3), sampleRecords("state", 0, 5))...).FirstErr()
	}
	return errors.Join(err, c.EndTransaction(ctx, err == nil && n%3 != 0))
}

// keepTransacting replaces its client after a failure, because a broker's restart can cause an error that is fatal to a
// producer. The new client aborts the open transaction.
func (s *side) keepTransacting(t *testing.T) (stop func()) {
	connect := func() *kgo.Client {
		return s.Connect(kgo.TransactionalID("load"), kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.TransactionTimeout(5*time.Minute))
	}
	writer := connect()
	return keepDoing(t, func(n int) {
		if err := s.transact(writer, n); err != nil {
			t.Log("transaction failed:", err)
			writer.Close()
			writer = connect()
		}
	})
}

// startKafka starts one broker of Apache Kafka, and returns its directory too.
func startKafka(t *testing.T, settings ...string) (kafka *side, dir string) {
	free := ports.Free(t, 2)
	for free[1] != free[0]+1 { // Kafka's controller takes the next port
		free = ports.Free(t, 2)
	}
	dir, port := t.TempDir(), strconv.Itoa(free[0])
	t.Cleanup(func() { site.Must(t, kafkaCommand(t, "stop", dir, "-9").Run()) })
	site.Must(t, kafkaCommand(t, slices.Concat([]string{"start", dir, port}, settings, fewShards)...).Run())
	return siteAt(t, "127.0.0.1:"+port), dir
}

func TestFromKafkaOnBinary(t *testing.T) {
	s := startSite(t, 3, "default.replication.factor=3", "log.cleaner.enable=false")
	kafka, dir := startKafka(t, "log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=4000000", "log.initial.task.delay.ms=0",
		"log.flush.start.offset.checkpoint.interval.ms=200") // or kill -9 undoes DeleteRecords
	for _, topic := range []string{"words", "totals", "trimmed"} {
		kafka.Sluice("topic create -p 2 " + topic)
	}
	// This partition gets a log start far above 2^31. A mirror that already followed it would stop at the jump.
	empty := filepath.Join(dir, "data", "trimmed-1")
	s.Eventually(func() error { _, err := os.Stat(filepath.Join(empty, "00000000000000000000.log")); return err })
	s.Must(kafkaCommand(t, "stop", dir).Run())
	s.Must(os.Rename(filepath.Join(empty, "00000000000000000000.log"), filepath.Join(empty, "00000000050000000000.log")))
	s.Must(kafkaCommand(t, "restart", dir).Run())
	kafka = siteAt(t, kafka.Bootstrap)
	stopTotals := kafka.runTotals()
	defer stopTotals()
	kafka.write(kafka.kafka, "trimmed", 0, 100)
	kafka.deleteBefore("trimmed", 42)
	kafka.compacted("state")
	stopLoad := kafka.keepTransacting(t)
	defer stopLoad()
	consumed := kafka.consumeWithJava(50)
	kafka.Await(`\d`, "consume totals -n 1 --read-committed")

	s.Sluice("mirror create m --from " + kafka.Bootstrap)
	for _, topic := range []string{"state", "words"} {
		s.awaitCopy(kafka, topic)
		victim := s.Leader(topic)
		victim.Kill()
		if topic == "words" {
			s.Must(kafkaCommand(t, "stop", dir, "-9").Run())
			s.Must(kafkaCommand(t, "restart", dir).Run())
			kafka.write(kafka.Connect(), "trimmed", 1, 10)
			s.Await(`trimmed +1 +50000000010 `, "mirror status m")
		}
		s.awaitCopy(kafka, topic)
		victim.Restart()
	}
	// The writer may still be waiting for Kafka. A promotion would rightly succeed then, unless a transaction is open.
	open := kafka.begin("open", "trimmed", 0)
	s.Eventually(func() error { _, err := s.Match(4, "still takes writes", "mirror promote m --yes"); return err })
	kafka.Must(open.EndTransaction(t.Context(), kgo.TryCommit))
	stopTotals()
	stopLoad()
	kafka.Must(kafka.begin("load", "words", 0, 1).EndTransaction(t.Context(), kgo.TryCommit)) // a backlog for the application
	s.Await("is promoted", "mirror promote m --yes")
	s.equals(kafka, false, "words", "totals", "trimmed", "totals-counts-repartition", "totals-counts-changelog")
	s.equals(kafka, true, "state")
	s.Must(kafkaCommand(t, "stop", dir, "-9").Run())
	s.continueApplications(consumed)
	s.compactAndVerify("state")
}

// continueApplications checks that the consumer group and the Streams application see each record exactly once.
func (s *side) continueApplications(consumed []string) {
	stopTotals := s.runTotals()
	defer stopTotals()
	s.Must(s.begin("load", "words", 0, 1).EndTransaction(s.T.Context(), kgo.TryCommit))
	var words []string
	s.Eventually(func() error { // the markers follow the response to the commit
		if stable, ends := s.listed(s.ListCommittedOffsets, "words"), s.listed(s.ListEndOffsets, "words"); fmt.Sprint(stable) != fmt.Sprint(ends) {
			return fmt.Errorf("words is stable up to %v of %v", stable, ends)
		}
		return nil
	})
	counts := map[string]int{}
	for _, r := range s.committedRecords("words") {
		words = append(words, string(r.Value))
		counts[string(r.Key)]++
	}
	consumed = append(consumed, s.consumeWithJava(len(words)-len(consumed))...)
	slices.Sort(words)
	if slices.Sort(consumed); !slices.Equal(consumed, words) {
		s.T.Errorf("the group consumed %d records, %d of them distinct, and the topic has %d", len(consumed), len(slices.Compact(consumed)), len(words))
	}
	s.Eventually(func() error {
		totals := map[string]int{}
		for _, r := range s.committedRecords("totals") {
			if totals[string(r.Key)]++; string(r.Value) != strconv.Itoa(totals[string(r.Key)]) {
				s.T.Fatalf("count %d of key %s is %s", totals[string(r.Key)], r.Key, r.Value)
			}
		}
		if fmt.Sprint(totals) != fmt.Sprint(counts) {
			return fmt.Errorf("the totals are %v, want %v", totals, counts)
		}
		return nil
	})
	s.T.Logf("%d committed records were consumed and counted once", len(words))
}
