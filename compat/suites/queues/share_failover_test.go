package queues

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

const (
	failoverKeys   = 200
	failoverRound  = 2000 // records for each broker that is killed
	failoverPoison = 97   // every such record is rejected
)

// workLog is what the members of one share group have received. Record values are consecutive numbers.
type workLog struct {
	operator
	group   string
	ordered bool

	mu   sync.Mutex
	seen map[int]bool
}

func (w *workLog) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.seen)
}

func (w *workLog) process(r *kgo.Record) kgo.AckStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, _ := strconv.Atoi(string(r.Value))
	due, _ := strconv.ParseInt(string(r.Headers[0].Value), 10, 64)
	if w.ordered && (n >= failoverKeys && !w.seen[n-failoverKeys] || time.Now().UnixMilli() < due) {
		w.Errorf("record %d arrived before its predecessor was processed, or before %d", n, due)
	}
	if n%13 == 0 && r.DeliveryCount() == 1 {
		return kgo.AckRelease
	}
	if w.seen[n] = true; n%failoverPoison == 0 {
		return kgo.AckReject
	}
	return kgo.AckAccept
}

// work runs two members until stop is called.
func (w *workLog) work() (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var members sync.WaitGroup
	for range 2 {
		cl := w.Connect(kgo.ShareGroup(w.group), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(50*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
		members.Go(func() {
			for ctx.Err() == nil {
				cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { r.Ack(w.process(r)) })
			}
			cl.Close()
		})
	}
	stop = func() {
		cancel()
		members.Wait()
	}
	w.Cleanup(stop)
	return stop
}

func (w *workLog) configure(settings ...string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: w.group}
	for _, s := range append(settings, "share.auto.offset.reset=earliest", "share.delivery.count.limit=10") {
		name, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(w.Context(), w.Connect())
	w.Must(err)
	w.Must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// awaitFinished waits until the durable start offsets add up to total.
func (w *workLog) awaitFinished(total int) {
	cl := w.Connect()
	w.Poll(fmt.Sprintf("group %s to finish %d records", w.group, total), func() bool {
		req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: w.group}}}
		resp, err := req.RequestWith(w.Context(), cl)
		if err != nil || len(resp.Groups[0].Topics) == 0 {
			return false
		}
		var finished, lag int64
		for _, p := range resp.Groups[0].Topics[0].Partitions {
			finished, lag = finished+p.StartOffset, lag+p.Lag
		}
		return finished == int64(total) && lag == 0
	})
}

// backlog adds up the group's metric over all brokers.
func (w *workLog) backlog() (total int) {
	for line := range strings.Lines(w.GetAll("/metrics")) {
		if strings.HasPrefix(line, `sluice_share_backlog_records{group="`+w.group) {
			n, _ := strconv.Atoi(strings.Fields(line)[1])
			total += n
		}
	}
	return total
}

func (o operator) produceNumbers(from, to int) {
	var records []*kgo.Record
	for n := from; n < to; n++ {
		records = append(records, &kgo.Record{
			Topic: "jobs", Key: fmt.Append(nil, n%failoverKeys), Value: fmt.Append(nil, n),
			Headers: []kgo.RecordHeader{{Key: "at", Value: fmt.Append(nil, time.Now().UnixMilli()+int64(n%5*200))}},
		})
	}
	o.Must(o.Connect(kgo.ProducerBatchMaxBytes(4096)).ProduceSync(o.Context(), records...).FirstErr())
}

func TestShareGroupsSurviveKills(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3, "num.partitions=3", "errors.deadletterqueue.auto.create.topics.enable=true",
			"group.share.min.record.lock.duration.ms=2000", "group.share.record.lock.duration.ms=2000")
		plain := &workLog{operator: o, group: "plain", seen: map[int]bool{}}
		keyed := &workLog{operator: o, group: "keyed", seen: map[int]bool{}, ordered: true}
		plain.configure()
		keyed.configure("share.order=key", "share.delay.header=at", "share.release.backoff.ms=20",
			"errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
		o.Sluice("topic create jobs")
		stops, total := []func(){plain.work(), keyed.work()}, 0
		for _, b := range o.Brokers {
			o.produceNumbers(total, total+failoverRound)
			o.Poll("records before the kill", func() bool { return keyed.count() > total })
			b.Kill()
			total += failoverRound
			o.Poll("all records with one broker down", func() bool { return plain.count() == total && keyed.count() == total })
			b.Restart()
		}
		for i, w := range []*workLog{plain, keyed} {
			w.awaitFinished(total)
			stops[i]()
		}
		for _, b := range o.Brokers {
			b.Kill()
		}
		cluster.StartAll(t, o.Brokers)
		o.produceNumbers(total, total+failoverKeys)
		o.Poll("the backlog metric without consumers", func() bool { return plain.backlog() == failoverKeys })
		clear(plain.seen)
		plain.work()
		if plain.awaitFinished(total + failoverKeys); plain.count() != failoverKeys {
			t.Errorf("got %d records after the restart, want only the %d new ones", plain.count(), failoverKeys)
		}
		letters, reader := map[int]bool{}, o.Connect(kgo.ConsumeTopics("dlq.jobs"))
		ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
		defer cancel()
		for ; len(letters) <= total/failoverPoison; o.Must(ctx.Err()) {
			for _, r := range reader.PollFetches(ctx).Records() {
				n, err := strconv.Atoi(string(r.Value))
				if letters[n] = true; err != nil || n%failoverPoison != 0 {
					t.Errorf("unexpected dead letter %q", r.Value)
				}
			}
		}
	})
}
