package queues

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// stubborn is a job whose first delivery ignores SIGTERM. A later one reports if the first is still running.
const stubborn = `if [ $SLUICE_JOB_DELIVERY_COUNT = 1 ] && [ ! -e $D/pid ]; then
  trap 'echo term >>$D/log' TERM; echo $$ >$D/pid; while :; do sleep 0.05; done
fi
if kill -0 $(cat $D/pid); then echo overlap; else echo alone; fi >>$D/log`

func TestJobIsDeadBeforeItsLockExpiresOnBinary(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 1, shortLocks)
	o.Sluice("queue create jobs -p 1 --lock 8s --backoff 0")
	o.Sluice("config set group jobs share.renew.acknowledge.enable=false")
	o.Sluice("produce jobs", "1")
	s := o.script(stubborn)
	s.await(s.start("jobs --until-empty --concurrency 2"), "accepted 1 job")
	if got := s.lines("log"); !slices.Equal(got, []string{"term", "alone"}) {
		t.Errorf("the jobs reported %q", got)
	}
}

// TestJobIsKilledWithItsConnectionOnBinary has a lock that outlasts the test, and a job that would report a period of grace.
func TestJobIsKilledWithItsConnectionOnBinary(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 1, "group.share.max.record.lock.duration.ms=3600000")
	o.Sluice("queue create jobs -p 1 --lock 1h")
	o.Sluice("produce jobs", "1")
	s := o.script(stubborn)
	s.start("jobs")
	o.Poll("the job", func() bool { return len(s.lines("pid")) > 0 })
	pid, err := strconv.Atoi(s.lines("pid")[0])
	o.Must(err)
	o.Brokers[0].Kill()
	began := time.Now()
	o.Poll("the end of the job", func() bool { return syscall.Kill(pid, 0) != nil })
	t.Logf("the job ended %v after the broker", time.Since(began))
	if got := s.lines("log"); len(got) > 0 {
		t.Errorf("the job reported %q", got)
	}
}

// BenchmarkQueueWorkPost measures trivial jobs with 32 slots, from the first request to the worker's exit.
func BenchmarkQueueWorkPost(b *testing.B) {
	for _, brokers := range []int{1, 3} {
		b.Run("brokers="+strconv.Itoa(brokers), func(b *testing.B) {
			s := site.Start(b, brokers, "default.replication.factor="+strconv.Itoa(brokers))
			s.Sluice("queue create jobs -p 3")
			s.Healthy()
			s.Produce("jobs", 0, b.N)
			var requests atomic.Int64
			var first atomic.Pointer[time.Time]
			service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				if requests.Add(1) == 1 {
					first.Store(new(time.Now()))
				}
			}))
			defer service.Close()
			b.ResetTimer()
			s.Sluice("queue work jobs --until-empty --concurrency 32 --post " + service.URL)
			b.StopTimer()
			if requests.Load() != int64(b.N) {
				b.Fatalf("%d requests for %d jobs", requests.Load(), b.N)
			}
			b.ReportMetric(float64(b.N)/time.Since(*first.Load()).Seconds(), "jobs/s")
		})
	}
}
