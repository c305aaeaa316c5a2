package api

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/share"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// A request that has failed for failingAfter is a problem, until it has not failed for failingGap. The gap is longer than
	// the pause of common clients between retries.
	failingAfter, failingGap = 10 * time.Second, 8 * time.Second
	maxFailures              = 10_000
)

var (
	errLoading  = kafkaproto.Faultf(kerr.KafkaStorageError, "the records are still being loaded from object storage")
	errNoMemory = kafkaproto.Faultf(kerr.KafkaStorageError, "the memory budget for requests is exhausted")
)

// failures remembers the requests that keep failing through no fault of the client. It notices a stall whatever its cause.
type failures struct {
	mu      sync.Mutex
	all     map[request]failure
	sweptAt time.Duration
	some    atomic.Bool // false only if all is empty, so that a successful fetch rarely locks
}

// request identifies the retries of one request for one partition.
type request struct {
	key    kmsg.Key
	group  string
	tp     kafkaproto.TopicPartition
	offset kafkaproto.Offset
}

type failure struct {
	first, last time.Duration // monotonic
	err         error
}

func (f *failures) add(r request, err error, now time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.all == nil {
		f.all = make(map[request]failure)
	}
	f.sweep(now)
	f.some.Store(true)
	if old, known := f.all[r]; known {
		f.all[r] = failure{old.first, now, err}
	} else if len(f.all) < maxFailures {
		f.all[r] = failure{now, now, err}
	}
}

func (f *failures) sweep(now time.Duration) {
	if now-f.sweptAt > time.Second {
		maps.DeleteFunc(f.all, func(_ request, old failure) bool { return now-old.last > failingGap })
		f.sweptAt = now
		f.some.Store(len(f.all) > 0)
	}
}

// forget ends the failures of a request that has succeeded. Consumers that each wait briefly at one offset are no stall.
func (f *failures) forget(r request) {
	if f.some.Load() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.all, r)
	}
}

func (f *failures) problems(now time.Duration) (all []health.Problem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sweep(now)
	for r, failed := range f.all {
		if failed.last-failed.first >= failingAfter && now-failed.last <= failingGap {
			all = append(all, r.problem(failed.err))
		}
	}
	return all
}

func (r request) problem(err error) health.Problem {
	cause := *kafkaproto.Message(err)
	if _, described := errors.AsType[*kafkaproto.Fault](err); !described {
		cause = strings.ReplaceAll(err.Error(), "\n", ": ")
	}
	if r.key == kmsg.ShareFetch {
		return calls.Stuck{Group: r.group, Topic: r.tp.Topic, Partition: r.tp.Partition, Cause: share.Stalled, Detail: cause}.Problem()
	}
	p := health.Problem{
		Kind: "writes_failing", Text: fmt.Sprintf("producers cannot write (%s)", cause),
		Remedy: "fix the disk or the limit that the error names, on the leader; writes resume automatically",
		Topics: []string{fmt.Sprintf("%s/%d", r.tp.Topic, r.tp.Partition)},
	}
	if r.key == kmsg.Fetch {
		p.Kind, p.Text = "reads_failing", fmt.Sprintf("consumers cannot read past offset %d (%s)", r.offset, cause)
		p.Remedy = "fix the disk, the object storage or the limit that the error names; if the records are permanently lost, skip them: " +
			"stop each group's consumers and run sluice group seek GROUP --topic TOPIC:PARTITION --to OFFSET, with an offset past them"
	}
	return p
}

// FailingRequests returns a problem for each partition whose producers, consumers or queue keep getting the broker's errors,
// and for each limit that a user has reached.
func (b *Broker) FailingRequests() []health.Problem {
	return append(b.failures.problems(b.Clock.Steady()), b.rejections.problems(b.Clock.Steady(), b.Config.Layers())...)
}

func isBrokersFault(code int16) bool {
	return code == kerr.KafkaStorageError.Code || code == kerr.CorruptMessage.Code || code == kerr.UnknownServerError.Code
}

func (op *fetchOp) failed(t *Topic, part *fetchPart, err error) {
	code := kafkaproto.Code(err)
	if !isBrokersFault(code) {
		op.r.topicRejected(t, err)
		return
	}
	if t.views != nil && !errors.Is(err, errLoading) && !errors.Is(err, errNoMemory) { // The message can name the view's source.
		err = kerr.ErrorForCode(code)
	}
	op.b.failures.add(readAt(t, part), err, op.b.Clock.Steady())
}

func readAt(t *Topic, part *fetchPart) request {
	return request{key: kmsg.Fetch, tp: kafkaproto.TopicPartition{Topic: t.Name, Partition: part.partition}, offset: part.offset}
}

// writeFailed ignores a full disk, which is a problem of its own.
func (b *Broker) writeFailed(t *Topic, partition int32, err error) {
	if t != nil && !strings.Contains(err.Error(), "nearly full") {
		b.failures.add(request{key: kmsg.Produce, tp: kafkaproto.TopicPartition{Topic: t.Name, Partition: partition}}, err, b.Clock.Steady())
	}
}

// shareFetchFailed also counts a partition that sends its consumers away although this broker leads it, as a fenced one does.
func (b *Broker) shareFetchFailed(group string, id kafkaproto.TopicID, p *kmsg.ShareFetchResponseTopicPartition) {
	t, err := b.topic("", id, true)
	if err != nil {
		return
	}
	for _, code := range []int16{p.ErrorCode, p.AcknowledgeErrorCode} {
		fenced := code == kerr.NotLeaderForPartition.Code || code == kerr.FencedLeaderEpoch.Code || code == kerr.FencedStateEpoch.Code
		if _, err := t.partition(p.Partition); err == nil && (fenced || isBrokersFault(code) || code == kerr.RequestTimedOut.Code) {
			r := request{key: kmsg.ShareFetch, group: strings.Clone(group), tp: kafkaproto.TopicPartition{Topic: t.Name, Partition: p.Partition}}
			b.failures.add(r, kerr.ErrorForCode(code), b.Clock.Steady())
		}
	}
}
