package queues

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// failJobs produces jobs in one batch, rejects them, and waits until the dead-letter topic has an offset.
func failJobs(s *site.Site, lastLetter int, jobs ...string) {
	s.T.Helper()
	s.Sluice("produce jobs", jobs...)
	s.Sluice(fmt.Sprint("consume jobs --share -g jobs --ack reject -n ", len(jobs)))
	s.Sluice(fmt.Sprint("consume dlq.jobs -n 1 -o ", lastLetter))
}

// loseRecord corrupts every copy of a record at the end of a log, and recovers the cluster.
func loseRecord(s *site.Site, partition, value string) {
	s.T.Helper()
	s.Stop()
	args := []string{"recover", "--yes"}
	for broker := 1; broker <= len(s.Brokers); broker++ {
		args = append(args, s.Path(broker))
		for _, name := range s.Files(broker, partition+"/*.log") {
			data, err := os.ReadFile(name)
			s.Must(err)
			s.Must(os.WriteFile(name, bytes.ReplaceAll(data, []byte(value), bytes.ToUpper([]byte(value))), 0o600))
		}
	}
	s.Must(s.Exec("", args...).Err())
	s.Start()
}

func wantRedriven(s *site.Site, want ...string) {
	s.T.Helper()
	s.Expect(0, fmt.Sprintf(`\b%d record`, len(want)), "redrive dlq.jobs")
	got := strings.Fields(s.Sluice(fmt.Sprint("consume jobs --share -g jobs -n ", len(want))))
	if slices.Sort(got); !slices.Equal(got, want) {
		s.T.Errorf("the workers received %v, want %v", got, want)
	}
}

func TestRedriveAfterOffsetsAreReused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, "default.replication.factor=3", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
			"transaction.state.log.num.partitions=1")
		s.Sluice("queue create jobs -p 1 --keep-finished 0 --backoff 0")
		s.Sluice("config set topic jobs retention.acked.groups=jobs,absent") // keeps the record that is to be lost
		s.Sluice("config set topic dlq.jobs retention.acked.groups=sluice-redrive-dlq.jobs,absent")

		// Progress without an epoch, as a mirror or a restore writes it, covers offset 1, which the dead-letter topic then loses.
		failJobs(s, 0, "first")
		failJobs(s, 1, "copied")
		var progress kadm.Offsets
		progress.AddOffset("dlq.jobs", 0, 2, -1)
		s.Must(kadm.NewClient(s.Connect()).CommitAllOffsets(t.Context(), "sluice-redrive-dlq.jobs", progress))
		s.Healthy()
		loseRecord(s, "dlq.jobs-0", "copied")

		// Two jobs with one offset and one content are not repetitions of each other.
		failJobs(s, 1, "twin")
		s.Healthy()
		loseRecord(s, "jobs-0", "twin")
		failJobs(s, 2, "twin")

		// The progress lists offset 3, which the dead-letter topic then loses.
		failJobs(s, 3, "discarded")
		s.Sluice("redrive dlq.jobs --offset 3 --discard --yes")
		s.Healthy()
		loseRecord(s, "dlq.jobs-0", "discarded")
		failJobs(s, 3, "later")

		wantRedriven(s, "later", "twin", "twin")
	})
}
