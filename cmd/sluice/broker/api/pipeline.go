package api

import (
	"time"

	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/quota"
)

// pendingProduceBytes is what a Produce request holds besides its frame and its elements: the Request, the produceOp,
// the response and the timer.
const pendingProduceBytes = 1 << 10

// countBytes bounds a Produce request by its memory instead of by the number of pending requests. librdkafka sends one
// partition in each request, so it needs thousands of them when a commit takes half a second.
func (r *Request) countBytes() {
	// That quota mutes the connection only with the response, so the count must limit what the client sends until then.
	if r.metering != nil && r.metering.Delay(quota.RequestTime) > 0 {
		return
	}

	// Batches that wait for an election share one pool of memory, which a deep pipeline would take from other clients.
	if r.Info().awaitingLeader.Load() > 0 {
		return
	}

	r.countsBytes = r.CountBytes(pendingProduceBytes + int64(r.cost) + int64(len(r.ClientID)))
}

// A pipeline is reported once it has been full for fullPipelineFor within fullPipelineWithin. A burst stays below that.
const (
	fullPipelineFor    = 5 * time.Second
	fullPipelineWithin = 10 * time.Second
)

// pipelineWaits sums the recent times in which a connection's pipeline was full. The reader alone uses it.
type pipelineWaits struct {
	since time.Duration // monotonic
	sum   time.Duration
}

// add counts a wait that has just ended, and reports whether the pipeline has been full for too long.
func (w *pipelineWaits) add(wait, now time.Duration) bool {
	if w.sum == 0 || now-w.since > fullPipelineWithin {
		*w = pipelineWaits{since: now - wait}
	}

	w.sum += wait
	if w.sum < fullPipelineFor {
		return false
	}

	w.sum = 0
	return true
}

// notePipelineWait lists a client whose requests keep waiting for a place in its connection's pipeline.
func (r *Request) notePipelineWait() {
	wait := r.PipelineWait()
	if wait == 0 || !r.Info().pipelineWaits.add(wait, r.broker.Clock.Steady()) {
		return
	}

	r.broker.decide(r.subject(samples.PipelineFull, "", acl.Resource{}),
		"the connection had too many pending requests, so the broker stopped reading it for 5 s within 10 s",
		"send fewer requests at once, for example with a higher linger.ms; for producers, queued.max.request.bytes raises the limit")
}
