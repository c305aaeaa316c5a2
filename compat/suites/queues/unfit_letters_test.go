package queues

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

func TestWorkerEndsIfItsDeadLettersNeedTheOperator(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}))
		service.Start()
		o.Sluice("queue create jobs -p 1")
		o.Sluice("produce jobs", "a", "b", "c")
		o.Sluice("topic alter dlq.jobs -c errors.deadletterqueue.group.enable=false")

		work := "queue work jobs --until-empty --post " + service.URL
		if out := o.Expect(1, "cannot write its dead letters.*correct the dead-letter topic", work); strings.Contains(out, "became") {
			t.Errorf("the worker reports dead letters that do not exist:\n%s", out)
		}

		o.Sluice("topic alter dlq.jobs -c errors.deadletterqueue.group.enable=true")
		o.Sluice(work)
		o.prints("redrive jobs --list -o name", "0@0", "0@1", "0@2")
	})
}
