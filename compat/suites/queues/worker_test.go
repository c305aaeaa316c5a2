package queues

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const shortLocks = "group.share.min.record.lock.duration.ms=1000"

// script is a shell program for jobs. It finds its directory in $D.
type script struct {
	operator
	dir string
}

func (o operator) script(text string) script {
	s := script{o, o.TempDir()}
	o.Must(os.WriteFile(filepath.Join(s.dir, "job"), []byte("D="+s.dir+"\n"+text+"\n"), 0o600))
	return s
}

func (s script) lines(file string) []string {
	text, _ := os.ReadFile(filepath.Join(s.dir, file)) // a job creates it
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

func (s script) start(flags string) *process.Cmd {
	cmd := s.Command("queue work " + flags)
	cmd.Args, cmd.Stderr = append(cmd.Args, "--", "sh", filepath.Join(s.dir, "job")), new(bytes.Buffer)
	s.Must(cmd.Start())
	s.Cleanup(func() { _ = cmd.Kill() })
	return cmd
}

func (s script) await(cmd *process.Cmd, text string) {
	s.Helper()
	if err := cmd.Wait(); err != nil || !strings.Contains(fmt.Sprint(cmd.Stderr), text) {
		s.Fatalf("%v, want %q:\n%s", err, text, cmd.Stderr)
	}
}

func TestQueueWork(t *testing.T) {
	t.Parallel()
	for name, check := range map[string]func(operator){
		"fields": checkJobFields, "idle workers": checkIdleWorkers, "expiring locks": checkExpiringLocks, "post": checkPost,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := newOperator(t, 3, shortLocks)
				o.Healthy()
				check(o)
			})
		})
	}
}

func TestQueueWorkOnBinary(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 3, shortLocks)
	o.Healthy()
	o.step("outcomes", checkOutcomes)
	o.step("renewal and stop", checkRenewalAndStop)
	o.step("closed output", checkClosedOutput)
	o.step("mistakes", checkWorkerMistakes)
}

func checkOutcomes(o operator) {
	o.Sluice("queue create a -p 3 --max-deliveries 2")
	o.Sluice("produce a", "0", "65", "1", "kill", "hang")
	s := o.script(`v=$(cat); echo "$v $SLUICE_JOB_DELIVERY_COUNT" >>$D/log
case $v in kill) kill -9 $$;; hang) trap 'exit 0' TERM; sleep 600 & wait;; *) exit $v;; esac`)
	s.awaitFailure("a --until-empty --concurrency 3 --timeout 5s", "accepted 1 job, released 3 and rejected 1\nsluice: 4 jobs became dead letters", func() {})
	if got := strings.Join(slices.Sorted(slices.Values(s.lines("log"))), ","); got != "0 1,1 1,1 2,65 1,hang 1,hang 2,kill 1,kill 2" {
		o.Errorf("the runs were %s", got)
	}
	o.prints("consume dlq.a -e", "1", "65", "hang", "kill")
}

func checkClosedOutput(o operator) {
	o.Sluice("queue create piped -p 1")
	o.Sluice("produce piped", site.Numbers(0, 50)...)
	reader, writer, err := os.Pipe()
	o.Must(err)
	cmd := o.Command("queue work piped --until-empty")
	// The first job fills the pipe, so the worker cannot finish before the reader has gone.
	cmd.Args, cmd.Stdout, cmd.Stderr = append(cmd.Args, "--", "yes"), writer, new(bytes.Buffer)
	o.Must(errors.Join(cmd.Start(), writer.Close()))
	_, err = reader.Read(make([]byte, 1))
	o.Must(errors.Join(err, reader.Close()))
	if err := cmd.Wait(); cmd.ExitCode() != 1 || !strings.Contains(fmt.Sprint(cmd.Stderr), "released 1 and rejected 0\nsluice: the worker's output is closed") {
		o.Errorf("%v: %s", err, cmd.Stderr)
	}
}

func checkJobFields(o operator) {
	o.Sluice("queue create b -p 1")
	o.Must(o.Connect(kgo.UnknownTopicRetries(-1)).ProduceSync(o.Context(),
		&kgo.Record{Topic: "b", Key: []byte("größe\x00\xff 5%\n"), Value: []byte("\x00$(id)"), Timestamp: time.UnixMilli(7), Headers: []kgo.RecordHeader{
			{Key: "trace-id", Value: []byte("1")}, {Key: "x=\x00 PATH", Value: []byte("/evil")},
		}},
		&kgo.Record{Topic: "b", Key: make([]byte, 200_000)},
	).FirstErr())
	s := o.script(`env | grep ^SLUICE_JOB_ | LC_ALL=C sort >$D/env; cat >$D/value`)
	s.awaitFailure("b --until-empty", "accepted 1 job, released 0 and rejected 1", func() {})
	want := "DELIVERY_COUNT=1 HEADER_TRACE_ID=1 HEADER_X___PATH=/evil KEY=größe%00%FF 5%25%0A OFFSET=0 PARTITION=0 TIMESTAMP=7 TOPIC=b"
	if got := strings.ReplaceAll(strings.Join(s.lines("env"), " "), "SLUICE_JOB_", ""); got != want || s.lines("value")[0] != "\x00$(id)" {
		o.Errorf("the job got %s and %q", got, s.lines("value"))
	}
}

// checkRenewalAndStop also shows that a worker takes no job that it cannot start: the second has its first delivery.
func checkRenewalAndStop(o operator) {
	o.Sluice("queue create c -p 1 --lock 5s")
	o.Sluice("produce c", "13", "0")
	s := o.script(`v=$(cat); echo "$v $SLUICE_JOB_DELIVERY_COUNT" >>$D/log; sleep $v`)
	first := s.start("c")
	o.Poll("the first job", func() bool { return len(s.lines("log")) > 0 })
	o.Must(first.Signal(syscall.SIGTERM))
	s.await(first, "accepted 1 job, released 0")
	s.await(s.start("c --until-empty"), "accepted 1 job, released 0")
	if got := strings.Join(s.lines("log"), ","); got != "13 1,0 1" {
		o.Errorf("the runs were %s", got)
	}
}

// checkIdleWorkers keeps a consumer busy that asks for 500 records. It holds at most one from each broker.
func checkIdleWorkers(o operator) {
	o.Sluice("queue create d -p 3")
	o.Sluice("produce d", "first")
	busy := o.Connect(kgo.ShareGroup("d"), kgo.ConsumeTopics("d"))
	o.Poll("the first job", func() bool { return busy.PollRecords(o.Context(), 1).NumRecords() == 1 })
	producer := o.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var jobs []*kgo.Record
	for n := range int32(30) {
		jobs = append(jobs, &kgo.Record{Topic: "d", Partition: n % 3})
	}
	o.Must(producer.ProduceSync(o.Context(), jobs...).FirstErr())
	s := o.script(`echo $SLUICE_JOB_DELIVERY_COUNT >>$D/log`)
	s.start("d")
	o.Poll("the other jobs", func() bool { return len(s.lines("log")) >= 28 })
	if slices.Contains(s.lines("log"), "2") {
		o.Error("the jobs waited for the locks of the busy consumer")
	}
}

func checkExpiringLocks(o operator) {
	o.Sluice("queue create slow -p 1 --lock 1s --max-deliveries 10 --backoff 500ms --max-backoff 500ms")
	o.Sluice("produce slow", site.Numbers(0, 20)...)
	stuck := o.Connect(kgo.ShareGroup("slow"), kgo.ConsumeTopics("slow"), kgo.ShareMaxRecordsStrict())
	ctx, cancel := context.WithCancel(o.Context())
	var polls sync.WaitGroup
	defer polls.Wait()
	defer cancel()
	polls.Go(func() {
		for ctx.Err() == nil {
			stuck.PollFetches(ctx)
			<-time.After(1200 * time.Millisecond) // the job takes longer than its lock
		}
	})
	cleared := o.Problem("locks_expiring")
	o.Await("keep expiring", "queue describe slow")
	cancel()
	s := o.script("")
	s.await(s.start("slow --until-empty"), "accepted")
	cleared()
}

func checkPost(o operator) {
	o.Sluice("queue create e -p 1 --max-deliveries 2")
	o.Sluice("produce e -K: -H Host=evil", " é:204", "k:422", "k:500", "k:302")
	address := cluster.FreeAddress(o.T)
	cmd, log := o.Command("queue work e --until-empty --concurrency 4 --post http://"+address+"/jobs"), filepath.Join(o.TempDir(), "log")
	stderr, err := os.Create(log)
	o.Must(err)
	defer stderr.Close()
	cmd.Stderr = stderr
	o.Must(cmd.Start())
	said := func(text string) bool { all, _ := os.ReadFile(log); return bytes.Contains(all, []byte(text)) }
	o.Poll("the warning", func() bool { return said("the jobs wait for the service") })

	var mu sync.Mutex
	var calls []string
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		status, _ := strconv.Atoi(string(body))
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, fmt.Sprint(r.URL, " ", status, " ", r.Header.Get("Sluice-Job-Key"), " ", r.Header.Get("Sluice-Job-Header-Host")))
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
	})}
	listener, err := process.Listen(address)
	o.Must(err)
	go server.Serve(listener) // It ends with Close.
	defer server.Close()
	if err := cmd.Wait(); cmd.ExitCode() != 1 {
		o.Errorf("the worker has left dead letters, and ended with %v", err)
	}
	mu.Lock()
	defer mu.Unlock()
	slices.Sort(calls)
	want := "/jobs 204 %20%C3%A9 evil,/jobs 302 k evil,/jobs 302 k evil,/jobs 422 k evil,/jobs 500 k evil,/jobs 500 k evil"
	if got := strings.Join(calls, ","); got != want || !said("accepted 1 job, released 2 and rejected 1") {
		o.Errorf("the requests were %s", got)
	}
}

func checkWorkerMistakes(o operator) {
	o.Sluice("topic create plain")
	o.Expect(3, `share group "plain" does not exist`, "queue work plain --post http://127.0.0.1:1")
	o.Expect(3, "sluice queue create absent", "queue work absent --post http://127.0.0.1:1")
	o.Expect(2, "-- PROGRAM", "queue work a true")
	if r := o.Exec("", "queue", "work", "a", "-b", o.Servers(), "--", "./absent"); r.Err() == nil || !strings.Contains(r.Err().Error(), "absent") {
		o.Errorf("a missing program: %v", r.Err())
	}
	o.Sluice("produce a", "piped")
	pipe := o.Command("consume a --share -g a -n 1")
	pipe.Stdout, pipe.Stderr = new(bytes.Buffer), new(bytes.Buffer)
	if o.Must(pipe.Run()); !strings.Contains(fmt.Sprint(pipe.Stderr), "sluice queue work a") {
		o.Errorf("no warning about the pipe: %s", pipe.Stderr)
	}
	o.Connect(kgo.ConsumerGroup("a"), kgo.ConsumeTopics("a"))
	o.Poll("the broker's warning", func() bool {
		return slices.ContainsFunc(o.Brokers, func(b *cluster.Broker) bool { return strings.Contains(b.Output(), "tried to join a share group") })
	})
}

// TestQueueWorkThroughFailuresOnBinary kills jobs, workers and the leader. A job may run twice, but never after a later one of its key.
func TestQueueWorkThroughFailuresOnBinary(t *testing.T) {
	t.Parallel()
	const jobs, keys = 1000, 20
	o := newOperator(t, 3, shortLocks)
	o.Healthy()
	o.Sluice("queue create jobs -p 3 --key-order --lock 3s --max-deliveries 10 --backoff 0")
	var input []string
	for n := range jobs {
		input = append(input, fmt.Sprint(n%keys, ":", n))
	}
	o.Sluice("produce jobs -K:", input...)
	s := o.script(`read n; case $n-$SLUICE_JOB_DELIVERY_COUNT in *37-1) kill -9 $$;; esac; echo $n >>$D/log`)
	const flags = "jobs --until-empty --concurrency 4"
	workers, leader := []*process.Cmd{s.start(flags), s.start(flags)}, o.Leader("jobs")
	for step := range 6 {
		o.Poll("progress", func() bool { return len(s.lines("log")) > 120*(step+1) })
		if step == 2 {
			leader.Kill()
			continue
		}
		_ = workers[step%2].Kill() // it may have finished
		_ = workers[step%2].Wait()
		workers[step%2] = s.start(flags)
	}
	for _, w := range workers {
		s.await(w, "accepted")
	}
	next := make(map[int]int)
	for _, line := range s.lines("log") {
		n, err := strconv.Atoi(line)
		o.Must(err)
		if key, rank := n%keys, n/keys; rank != next[key] && rank != next[key]-1 {
			t.Fatalf("job %d ran when job %d of its key was next", n, next[key]*keys+key)
		}
		next[n%keys] = n/keys + 1
	}
	for key := range keys {
		if next[key] != jobs/keys {
			t.Errorf("key %d has %d of its jobs", key, next[key])
		}
	}
}
