package queues

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestQueueAlter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const options = " --keep-finished 1h --key-order --lock 45s --max-deliveries 3 --backoff 2s --max-backoff 1m --max-held 4 " +
			"--delay-header at -c max.message.bytes=2000000"
		const original = "queue create jobs -p 1 -r 1 --keep-finished 0"
		o := newOperator(t, 3)
		o.Sluice(original)
		o.fails("queue alter jobs", 2, "nothing to change")
		o.fails("queue alter absent --lock 45s", 3, "does not exist")
		o.fails("queue alter jobs -c retention.policy=time", 2, "cannot set retention.policy")
		o.fails("queue alter jobs --keep-finished 1h --lock 10m", 1, "share.record.lock.duration.ms")
		o.fails("queue alter jobs -p 2 -r 3", 2, "change the replicas first")
		o.Sluice("queue alter jobs -p 2 --dry-run" + options)
		o.Expect(0, "found the existing", original) // It compares the settings.

		o.Sluice("queue alter jobs -p 2" + options)
		o.Sluice("queue alter jobs -r 3")
		o.Await("found the existing", "queue create jobs -p 2 -r 3"+options)
		o.Await(`(?s)max.message.bytes=2065536.*retention.acked.delay.ms=3600000`, "topic describe dlq.jobs")
		o.Sluice("produce jobs -p 1", "a")
		o.Healthy()
		o.prints("consume jobs --share -g jobs -n 1", "a")
		time.Sleep(time.Second)
		o.Sluice("queue replay jobs --since 1h")
		o.prints("consume jobs --share -g jobs -n 1", "a")

		o.Sluice("queue alter jobs --key-order=false --delay-header= --lock 0")
		o.Await("found the existing", "queue create jobs --max-deliveries 3 --backoff 2s --max-backoff 1m --max-held 4")
		o.Expect(0, "this deletes", "queue alter jobs --keep-finished 0")
	})
}

// DescribeConfigs returns the stored limit, but the broker's bound decides which delivery is the last.
func TestWorkerCountsDeadLettersUnderALoweredBound(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("queue create jobs -p 1 --max-deliveries 10 --backoff 0")
		o.Stop()
		o.Brokers[0].Override("group.share.max.delivery.count.limit=5")
		o.Start()
		o.Healthy()

		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}))
		service.Start()
		o.Sluice("produce jobs", "a")
		o.fails("queue work jobs --until-empty --post "+service.URL, 1, "became a dead letter")
		o.Expect(0, `share.delivery.count.limit +5\n`, "queue describe jobs")
		o.Expect(0, `share.delivery.count.limit\W+10\b`, "config get group jobs")
	})
}

func TestDeadLettersSayWhyAndAreCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("queue create jobs -p 1 --max-deliveries 2 --backoff 0")
		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "no <b>stock</b>\x1b[2J\xff"+strings.Repeat("x", 1000), http.StatusServiceUnavailable)
		}))
		service.Start()
		program := o.script(`echo "no such user" >&2; exit 65`)
		for _, flag := range []string{"", " --keep-error-output"} {
			o.Sluice("produce jobs", "a")
			o.fails("queue work jobs --until-empty --post "+service.URL+flag, 1, "became a dead letter")
			o.Sluice("produce jobs", "b")
			program.awaitFailure("jobs --until-empty"+flag, "no such user", func() {})
		}
		o.awaitPending("jobs", 4)
		letters := site.JSON[[]struct {
			Error string `json:"worker_error"`
		}](o.Site, "redrive jobs --list")
		want := "[{HTTP status 503} {exit status 65} {HTTP status 503: no <b>stock</b>\x1b[2J?" + strings.Repeat("x", 180) +
			"} {exit status 65: no such user}]"
		if got := fmt.Sprint(letters); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if list := o.Sluice("redrive jobs --list"); strings.Contains(list, "\x1b") || !strings.Contains(list, "exit status 65: no such user") {
			t.Errorf("the list is %q", list)
		}

		exports := func(n int) {
			line := fmt.Sprintf("sluice_redrive_pending_dead_letters{partition=\"0\",topic=\"dlq.jobs\"} %d\n", n)
			o.Poll(line, func() bool { return strings.Count(o.GetAll("/metrics"), line) == 1 })
		}
		exports(4)
		o.Sluice("redrive jobs --offset 2 --discard --yes")
		exports(3)
		o.Sluice("redrive jobs")
		exports(0)
		if jobs := o.Sluice("consume jobs -e -J"); strings.Contains(jobs, "status") {
			t.Errorf("a redriven job has the reason:\n%s", jobs)
		}
	})
}

func TestChangedClusterIDIsNamed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("queue create jobs -p 1")
		service := process.NewServer(t, http.NotFoundHandler())
		service.Start()
		var all []*process.Cmd
		for _, line := range []string{
			"queue work jobs --post " + service.URL, "consume jobs", "consume jobs -g plain", "consume jobs --share -g other",
		} {
			cmd := o.Command(line)
			cmd.Stderr = new(bytes.Buffer)
			o.Must(cmd.Start())
			all = append(all, cmd)
		}
		time.Sleep(2 * time.Second)
		o.Brokers[0].Kill()
		o.Must(os.RemoveAll(o.Path(1)))
		o.Site.Start(1)
		o.Sluice("queue create jobs -p 1")
		for _, cmd := range all {
			defer time.AfterFunc(3*time.Minute, func() { _ = cmd.Kill() }).Stop()
			if err := cmd.Wait(); err == nil || !strings.Contains(fmt.Sprint(cmd.Stderr), "the cluster id has changed from") {
				t.Errorf("%v: %v\n%s", cmd.Args, err, cmd.Stderr)
			}
		}
	})
}
