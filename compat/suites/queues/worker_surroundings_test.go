package queues

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestQueueWorkWithoutRenewal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1, shortLocks)
		o.Sluice("queue create jobs -p 1 --lock 12s")
		o.Sluice("config set group jobs share.renew.acknowledge.enable=false")
		o.Sluice("produce jobs", "1")
		var runs atomic.Int32
		service := process.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(5 * time.Second) // the first renewal is due after 4 s
			if count := r.Header.Get("Sluice-Job-Delivery-Count"); count != "1" {
				t.Errorf("the job ran with the delivery count %q", count)
			}
			runs.Add(1)
		}))
		service.Start()
		o.Expect(0, "accepted 1 job, released 0", "queue work jobs --until-empty --post "+service.URL)
		if runs.Load() != 1 {
			t.Errorf("the job ran %d times", runs.Load())
		}
	})
}

// awaitFailure waits until a worker exits with an error.
func (s script) awaitFailure(flags, text string, after func()) {
	s.Helper()
	cmd := s.start(flags)
	after()
	if err := cmd.Wait(); cmd.ExitCode() <= 0 || !strings.Contains(fmt.Sprint(cmd.Stderr), text) {
		s.Fatalf("%v, want %q:\n%s", err, text, cmd.Stderr)
	}
}

func TestQueueWorkEndsWithItsTopic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("topic create jobs -p 1")
		o.Sluice("group seek jobs --share --to start --topic jobs")
		o.Sluice("produce jobs", "1")
		s := o.script(`cat >>$D/log`)
		s.awaitFailure("jobs", "the topic was deleted", func() {
			o.Poll("the job", func() bool { return len(s.lines("log")) > 0 })
			o.Sluice("topic delete jobs --yes")
		})
	})
}

// TestQueueWorkDecodes reaches the cluster's registry through a proxy that can fail the lookups of ids.
func TestQueueWorkDecodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var registry atomic.Pointer[url.URL]
		var deny, drop atomic.Bool
		var dropped atomic.Int32
		forward := &httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(registry.Load()) },
			Transport: process.HTTPClient(nil).Transport,
		}
		proxy := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch lookup := strings.Contains(r.URL.Path, "/schemas/ids/"); {
			case lookup && deny.Load():
				w.WriteHeader(http.StatusForbidden)
			case lookup && drop.Load():
				dropped.Add(1)
				panic(http.ErrAbortHandler)
			default:
				forward.ServeHTTP(w, r)
			}
		}))
		proxy.Start()
		o := operator{t, site.StartWithRegistry(t, 1, "sluice.schema.registry.advertised.url="+proxy.URL,
			"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")}
		address, err := url.Parse(o.RegistryURLs()[0])
		o.Must(err)
		registry.Store(address)
		o.Sluice("queue create avro -p 1 --max-deliveries 2")
		o.Sluice("queue create json -p 1")
		o.Sluice("schema register avro-key - --type avro", `"int"`)
		o.Sluice("schema register avro-value - --type avro", `{"type":"array","items":"int"}`)
		o.Sluice("schema register json-value - --type json", `{"type":"object"}`)
		o.Sluice("produce avro -K: --key-schema latest --value-schema latest", "7:[1,2]")
		o.Sluice("produce avro -K:", "mismatch:\x00\x00\x00\x00\x01\xff", "unknown:\x00\x00\x00\x00\x63", "plain:text")
		o.Sluice("produce json --value-schema latest", `{"a":1}`)

		s := o.script(`{ printf '%s %s ' "$SLUICE_JOB_KEY" $SLUICE_JOB_DELIVERY_COUNT; cat; echo; } >>$D/log`)
		s.awaitFailure("avro --until-empty", "accepted 3 jobs, released 1", func() {})
		deny.Store(true)
		s.awaitFailure("json --until-empty", "status 403", func() {})
		deny.Store(false)
		drop.Store(true)
		waiting := s.start("json --until-empty")
		o.Poll("a failed lookup", func() bool { return dropped.Load() >= 2 }) // the HTTP client repeats one on a reused connection
		drop.Store(false)
		s.await(waiting, "waits for the schema registry")
		want := "7 1 [1,2]|unknown 1 \x00\x00\x00\x00\x63|plain 1 text| 2 {\"a\":1}"
		if got := strings.Join(s.lines("log"), "|"); got != want {
			t.Errorf("the jobs got %q, want %q", got, want)
		}
	})
}

func TestQueueWorkReportsDeadLetters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1)
		o.Sluice("queue create jobs -p 1 --max-deliveries 2")
		o.Sluice("produce jobs", site.Numbers(0, 12)...)
		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) }))
		service.Start()
		work := "queue work jobs --until-empty --post " + service.URL

		stopped := o.Command(work)
		o.Must(stopped.Start())
		o.Await("1 member", "queue describe jobs")
		o.Must(stopped.Signal(syscall.SIGTERM))
		if err := stopped.Wait(); stopped.ExitCode() != 130 {
			t.Errorf("a worker that was stopped before the end: %v", err)
		}

		o.Sluice("queue create more -p 1 --max-deliveries 2")
		o.Sluice("produce more", site.Numbers(0, 6)...)
		r := o.Try(strings.Replace(work, "jobs", "more", 1))
		for _, want := range []string{
			"job more/0@5 has failed all 2 deliveries, and becomes a dead letter", "at most one job a second", "accepted 0 jobs, released 6 and rejected 0",
			"6 jobs became dead letters; to run them again: sluice redrive dlq.more",
		} {
			if r.Status != 1 || !strings.Contains(r.Stderr, want) {
				t.Errorf("status %d, want 1 and %q:\n%s", r.Status, want, r.Stderr)
			}
		}
		o.Await("(?s)0.*5", "redrive dlq.more --list")
	})
}
