//go:build kafka

package mirror

import (
	"bufio"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var quickShareGroups = []string{"group.share.min.heartbeat.interval.ms=300", "group.share.heartbeat.interval.ms=300"}

func TestQueueMovesFromKafkaOnBinary(t *testing.T) {
	t.Parallel()
	kafka, _ := startKafka(t, quickShareGroups...)
	s := startSite(t, 3, append(quickShareGroups, "default.replication.factor=3")...)
	s.Sluice("config set group workers share.delay.header=at") // Kafka has no such setting
	moveQueue(kafka, s)
}

func TestQueueMovesFromSluiceOnBinary(t *testing.T) {
	t.Parallel()
	primary := startSite(t, 1, quickShareGroups...)
	primary.Sluice("config set group workers share.delay.header=at")
	moveQueue(primary, startSite(t, 3, append(quickShareGroups, "default.replication.factor=3")...))
}

// moveQueue moves a queue in which partition 0 has finished, in-flight, waiting and delayed records, partition 1 is
// drained, and partition 2 has never had an acknowledgement.
func moveQueue(old, s *side) {
	old.Sluice("topic create jobs -p 3")
	old.Sluice("config set group workers share.auto.offset.reset=earliest")
	old.Sluice("produce jobs -p 0", "finished")
	old.Sluice("produce jobs -p 1", "drained-1", "drained-2")
	old.work("workers", 3, "")
	old.Sluice("produce jobs -p 0", "in-flight")
	holder := old.Connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	old.Must(holder.PollRecords(old.T.Context(), 1).Err())
	due := time.Now().Add(15 * time.Second).Truncate(time.Millisecond)
	old.Sluice(fmt.Sprint("produce jobs -p 0 -H at=", inAYear().UnixMilli()), "next-year")
	old.Sluice(fmt.Sprint("produce jobs -p 0 -H at=", due.UnixMilli()), "delayed")
	old.Sluice("produce jobs -p 0", "waiting")
	old.Sluice("produce jobs -p 2", "idle")

	s.Sluice("mirror create m --from " + old.Bootstrap)
	report := s.Expect(0, "(?s)is promoted.*repeats: group workers: it still has members on the source", "mirror promote m --yes")
	want := []string{"delayed", "idle", "in-flight", "waiting"}
	if strings.Contains(report, "partition 0: 1 finished offsets") { // Kafka's start offset may trail
		want = append(want, "finished")
	}
	slices.Sort(want)
	got := s.workWithJava(len(want), func(value string) {
		if value == "delayed" && time.Now().Before(due) {
			s.T.Errorf("the delayed record arrived %s early", time.Until(due))
		}
	})
	if !slices.Equal(got, want) {
		s.T.Errorf("Java's consumer received %q, want %q; the promotion reported:\n%s", got, want, report)
	}
	s.Await(`lag 1\b`, "group describe workers")
}

// workWithJava accepts n records of "jobs" with Java's share consumer, and returns their sorted values.
func (s *side) workWithJava(n int, received func(value string)) (values []string) {
	cmd := kafkaCommand(s.T, "console-share-consumer", "--bootstrap-server", s.Bootstrap, "--topic", "jobs", "--group", "workers",
		"--max-messages", strconv.Itoa(n), "--timeout-ms", "90000", "--formatter-property", "print.offset=true")
	out, err := cmd.StdoutPipe()
	s.Must(err)
	s.Must(cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if offset, value, _ := strings.Cut(lines.Text(), "\t"); strings.HasPrefix(offset, "Offset:") {
			received(value)
			values = append(values, value)
		}
	}
	s.Must(cmd.Wait())
	slices.Sort(values)
	return values
}
