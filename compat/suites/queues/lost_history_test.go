package queues

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// corruptRecord changes a byte of the record with a value in every replica of partition 0.
func (o operator) corruptRecord(topic, value string) {
	for n := range o.Brokers {
		for _, name := range o.Files(n+1, topic+"-0/*.log") {
			data, err := os.ReadFile(name)
			o.Must(err)
			if at := bytes.Index(data, []byte(value)); at >= 0 {
				o.Corrupt(name, at)
			}
		}
	}
}

// TestNewJobsAtOldOffsets has both kinds of group finish 100 jobs, of which all replicas then lose the last 40.
func TestNewJobsAtOldOffsets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create jobs" + ackedBy + "workers,audit,idle") // idle keeps the finished jobs in the log
		o.Sluice("produce jobs", jobNames(0, 60)...)
		o.Sluice("produce jobs", jobNames(60, 100)...)
		o.prints("consume jobs --share -g workers -n 100", jobNames(0, 100)...)
		o.prints("consume jobs -g audit -n 100", jobNames(0, 100)...)
		o.Stop()
		o.corruptRecord("jobs", "job60")
		o.Must(o.Exec("", "recover", "--yes", o.Path(1), o.Path(2), o.Path(3)).Err())

		o.Start()
		var records []*kgo.Record
		for _, job := range jobNames(100, 150) {
			records = append(records, &kgo.Record{Topic: "jobs", Value: []byte(job)})
		}
		if o.Must(o.Connect().ProduceSync(o.Context(), records...).FirstErr()); records[0].Offset != 60 {
			t.Fatalf("the first new job has offset %d, want 60", records[0].Offset)
		}
		o.Sluice("topic alter jobs --subtract retention.acked.groups=idle")
		o.prints("consume jobs --share -g workers -n 50", jobNames(100, 150)...)
		o.Poll("the old committed offset to block", func() bool {
			return strings.Contains(o.GetAll("/readyz"), `group "audit" blocks acked retention, because its committed offset may be from before`)
		})
		o.Sluice("group seek audit --to 60 --topic jobs")
		o.awaitStart("jobs", 60)
		o.prints("consume jobs -g audit -n 50", jobNames(100, 150)...)
		o.awaitStart("jobs", 110)
	})
}

// TestRewindReturnsUnfinishedJobs returns to a backup after other jobs were finished at the offsets that it brings back.
func TestRewindReturnsUnfinishedJobs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("topic create jobs -c errors.deadletterqueue.group.enable=true" + ackedBy + "workers,idle")
		o.Sluice("produce jobs", jobNames(0, 10)...)
		o.Sluice("produce jobs", jobNames(10, 20)...)
		o.Stop()
		restore := o.BackUp(o.Path(1, "jobs-0"))
		o.corruptRecord("jobs", "job10")
		o.Must(o.Exec("", "recover", "--yes", o.Path(1)).Err())

		o.Start()
		o.Sluice("produce jobs", jobNames(20, 25)...)
		o.prints("consume jobs --share -g workers -n 15", append(jobNames(0, 10), jobNames(20, 25)...)...)
		o.Sluice("redrive jobs --discard --yes")
		o.Stop()
		restore()
		o.Must(o.Exec("", "recover", "--yes", "--rewind", "jobs-0", o.Path(1)).Err())

		o.Start()
		o.prints("consume jobs --share -g workers -n 20", jobNames(0, 20)...)
		o.Expect(0, `\b20 dead letters`, "redrive jobs --discard --dry-run")
	})
}
