package cli

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/worker"
)

func TestOnlyAnEmptiedQueueProvesItsDeadLetters(t *testing.T) {
	o := workFlags{Options: worker.Options{DeliveryLimit: 5, DeadLetters: "dlq.jobs"}}
	for emptied, want := range map[bool]string{true: "3 jobs became dead letters", false: "3 jobs failed permanently"} {
		if err := o.failedJobs(worker.Summary{Rejected: 3, Emptied: emptied}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("emptied %t: got %v, want %q", emptied, err, want)
		}
	}
}
