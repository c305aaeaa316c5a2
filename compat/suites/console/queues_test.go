package console

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestInFlightRecordsInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const page, jobs = "/queues/detail?name=workers", 600
		brokers, connect := startSecured(t, 3)
		admin, reader := newVisitor(t, "http://"+brokers[0].HTTP()), newVisitor(t, "http://"+brokers[1].HTTP())
		admin.logIn("admin", "secret")
		admin.await("/", "Healthy.", "3 of 3")
		admin.post("/topics-new", "name=payroll", "partitions=1").want(200)
		admin.post("/security/password", "name=reader", "password=one", "repeated=one").want(200)
		admin.post("/security/acls/create", "principal=reader", "role=consumer", "resource=public", "group=workers").submit().want(200)
		reader.logIn("reader", "one")
		for name, value := range map[string]string{"share.auto.offset.reset": "earliest", "share.record.lock.duration.ms": "60s"} {
			admin.post("/groups/settings/edit?name=workers&setting="+name, "value="+value).submit().want(200, "Changed")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*site.Patience)
		defer cancel()
		producer := connect(kgo.DefaultProduceTopic("payroll"), kgo.ManualFlushing()) // One batch is acquired as a whole.
		for i := range jobs {
			producer.Produce(ctx, kgo.StringRecord(fmt.Sprint("job-", i)), nil)
		}
		site.Must(t, producer.Flush(ctx))
		worker := connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("payroll"), kgo.ClientID(markup), kgo.FetchMaxWait(200*time.Millisecond))
		held := worker.PollFetches(ctx).Records()
		if len(held) != jobs {
			t.Fatalf("acquired %d of %d records", len(held), jobs)
		}

		row := regexp.MustCompile(`payroll 0 7 1 </pre>.*? \S{22,} (\d+s|1m) payroll 0 8 1`)
		for _, b := range brokers { // Two of them do not lead the partition.
			s := newVisitor(t, "http://"+b.HTTP())
			s.logIn("admin", "secret")
			d := s.await(page, "1–50 of 500 whose locks expire first; 600 are in flight")
			if !row.MatchString(d.text()) {
				t.Fatalf("no row for offset 7 in: %.3000s", d.text())
			}
			d.lacks("<img src=x")
			d.follow("7").want(200, "job-7")
		}
		reader.get(page).want(403, "topics that the client may not describe").lacks("payroll")
		admin.post("/security/acls/create", "principal=reader", "role=producer", "resource=payroll").submit().want(200)
		reader.await(page, "payroll 0 7 1").follow("7").want(403) // Describe lists a record, but does not read it.

		for _, record := range held[1:] {
			record.Ack(kgo.AckAccept)
		}
		held[0].Ack(kgo.AckRelease)
		site.Must(t, worker.FlushAcks(ctx))
		admin.await(page, "In flight 1 ", "payroll 0 0 2 </pre>").lacks("offset=7")
	})
}

func TestStuckQueueInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		brokers, connect := startSecured(t, 3)
		admin := newVisitor(t, "http://"+brokers[0].HTTP())
		admin.logIn("admin", "secret")
		admin.await("/", "Healthy.", "3 of 3")
		admin.post("/topics-new", "name=jobs", "partitions=1").want(200)
		for name, value := range map[string]string{"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.typo"} {
			admin.post("/groups/settings/edit?name=workers&setting="+name, "value="+value).submit().want(200, "Changed")
		}
		admin.post("/topics/jobs/produce", "value=resize").want(200)
		ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
		defer cancel()
		worker := connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(200*time.Millisecond))
		worker.PollRecords(ctx, 1).EachRecord(func(job *kgo.Record) { job.Ack(kgo.AckReject) })
		site.Must(t, worker.FlushAcks(ctx))
		for _, page := range []string{"/", "/groups/detail?name=workers", "/queues/detail?name=workers"} {
			admin.await(page, "stay unfinished: jobs/0", `topic "dlq.typo" does not exist`)
		}
		admin.await("/queues", "Stuck")
		admin.post("/topics-new", "name=dlq.typo", "settings=errors.deadletterqueue.group.enable=true").want(200)
		site.Poll(t, "the report to end", func() bool { // a letter is readable before its writer has seen the acknowledgement
			return !strings.Contains(admin.await("/queues/detail?name=workers", "Pending dead letters 1", "jobs/0@0").text(), "cannot write")
		})
	})
}

func TestQueueRateAndReasonInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3)
		service := process.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Sluice-Job-Offset") == "0" {
				http.Error(w, markup, http.StatusUnprocessableEntity)
			}
		}))
		service.Start()
		s.Sluice("queue create jobs -p 1")
		time.Sleep(15 * time.Second)
		s.Sluice("produce jobs", site.Numbers(0, 100)...)
		s.Expect(1, "rejected 1", "queue work jobs --until-empty --keep-error-output --post "+service.URL)
		time.Sleep(15 * time.Second)
		d := newVisitor(t, "http://"+s.Brokers[0].HTTP()).await("/queues/detail?name=jobs", "HTTP status 422")
		if d.lacks("<img src=x"); !regexp.MustCompile(`Job rate [1-9]`).MatchString(d.text()) {
			t.Errorf("no job rate in: %.2000s", d.text())
		}
	})
}

func TestCreateQueueLikeTheCLI(t *testing.T) {
	t.Parallel()
	c, s := threeBrokers(t, 1)
	for _, field := range []string{"name=t", "lock=soon", "backoff=-1s", "keep_finished=-1s", "held=-2", "settings=retention.policy=time", "settings=unknown=1"} {
		if d := s.post("/queues/create", "name=jobs", field); d.status != 400 && d.status != 409 {
			t.Errorf("%s: status %d", field, d.status)
		}
	}
	b := newBrowser(t, s.base)
	b.open("/queues")
	b.press("Create queue")
	b.fill("name=jobs")
	b.inspect("queue-create")
	b.press("Create queue")
	b.sees("Created queue jobs", "3 replicas", "dlq.jobs", "Backlog")
	b.press("Replay")
	b.inspect("queue-replay")
	s.await("/groups?internal=on", "sluice-redrive-dlq.jobs")
	s.await("/groups", "jobs").lacks("sluice-redrive")
	s.post("/schemas/register", "name=t-value", "type=AVRO", `schema="string"`).submit().want(200)
	s.await("/topics?internal=on", "_sluice_schemas")
	s.get("/topics").want(200, "dlq.jobs").lacks("_sluice_schemas")
	b.open("/groups")
	b.inspect("groups")
	s.post("/queues/create", "name=tuned", "partitions=2", "key_order=on", "lock=45s", "deliveries=3", "backoff=1s", "max_backoff=1m", "held=4",
		"delay_header=at", "keep_finished=1h", "settings=max.message.bytes=2MB").want(200, "Created queue tuned")

	// The command rejects an existing queue whose settings differ from those that it would set.
	for _, args := range []string{
		"jobs --keep-finished 24h", "tuned --keep-finished 1h -p 2 --key-order --lock 45s --max-deliveries 3 --backoff 1s --max-backoff 1m --max-held 4 --delay-header at -c max.message.bytes=2000000",
	} {
		eventually(t, func() string {
			out, _ := exec.Command(cluster.Binary(t), strings.Fields("queue create -b "+c.Bootstrap()[0]+" "+args)...).CombinedOutput()
			return string(out)
		}, "found the existing queue")
	}
}
