package server

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// testCharge is what a small request of a pipelineRig counts.
	testCharge = 1 << 10
	// testPipelined is Options.MaxPipelined, and testBudget the pipelines' budget in such requests.
	testPipelined, testBudget = 8, 160
	// testDepth is the most requests of the only connection: 3/4 of 3/4 of the budget, and the counted ones.
	testDepth = testBudget*9/16 + testPipelined
)

// pipelineRig leaves every request pending. Those that begin with "p" count by their bytes.
type pipelineRig struct {
	*Server
	t       *testing.T
	pending chan *Request
	waits   chan time.Duration
}

func newPipelineRig(t *testing.T) *pipelineRig {
	p := &pipelineRig{t: t, pending: make(chan *Request, 10_000), waits: make(chan time.Duration, 10_000)}
	p.Server = newServer(t, func(r *Request) {
		if r.Frame[0] == 'p' {
			r.CountBytes(testCharge - requestBytes - classMin)
		}
		r.Recycle()
		p.waits <- r.PipelineWait()
		p.pending <- r
	}, Options{MaxPipelined: testPipelined, InflightBytes: 4 * testBudget * testCharge})
	return p
}

// offer sends n copies of some requests, and returns when the server reads no more of them.
func (p *pipelineRig) offer(c *client, n int, bodies ...string) {
	var raw []byte
	for _, body := range bodies {
		raw = append(raw, frame([]byte(body))...)
	}

	go c.Write(bytes.Repeat(raw, n))
	synctest.Wait()
}

func (p *pipelineRig) wantPending(n int) {
	p.t.Helper()
	synctest.Wait()
	if len(p.pending) != n {
		p.t.Fatalf("%d requests are pending, want %d", len(p.pending), n)
	}
}

func (p *pipelineRig) wantCharged(requests int) {
	p.t.Helper()
	synctest.Wait()
	p.pipelines.mu.Lock()
	defer p.pipelines.mu.Unlock()
	if want := int64(requests * testCharge); p.pipelines.used != want {
		p.t.Fatalf("the pipelines hold %d bytes, want %d", p.pipelines.used, want)
	}
}

func (p *pipelineRig) respondToPending(response []byte) {
	for range len(p.pending) {
		(<-p.pending).ReplyBuf(response, nil)
	}
}

func TestPipelineIsBoundedByBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		c := pipe(t, p.Server)
		p.offer(c, 1000, "p")
		p.wantPending(testDepth)

		for i := range 1000 {
			(<-p.pending).ReplyBuf(fmt.Append(nil, i), nil)
			c.want(fmt.Sprint(i))
		}
		p.wantCharged(0)

		p.offer(c, 1000, "other")
		p.wantPending(testPipelined)
	})
}

func TestPipelineChargesTheFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		p.offer(pipe(t, p.Server), 100, "p"+string(make([]byte, 40<<10-1)))
		p.wantPending(testPipelined + 2)
	})
}

func TestShallowPipelineIsNotCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		p.offer(pipe(t, p.Server), testPipelined/2, "p")
		p.wantPending(testPipelined / 2)
		p.wantCharged(0)
	})
}

func TestDeepPipelineLeavesPlacesForOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		c := pipe(t, p.Server)
		p.offer(c, 30, "p")
		p.offer(c, 3, "other", "p", "p")
		p.wantPending(39)
	})
}

func TestUnreadResponsesStayCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		c := pipe(t, p.Server)
		p.offer(c, 1000, "p")

		before := memory.Responses.Used()
		p.respondToPending(make([]byte, 2*testCharge))
		p.wantPending(0)
		p.wantCharged(testDepth - testPipelined)
		if got, want := memory.Responses.Used()-before, int64((testDepth-testPipelined)*2*testCharge); got != want {
			t.Errorf("responses larger than their requests' charge hold %d bytes, want %d", got, want)
		}

		time.Sleep(p.opt.WriteTimeout + time.Second)
		p.wantCharged(0)
	})
}

func TestRequestsStayChargedAfterADisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		c := pipe(t, p.Server)
		p.offer(c, 24, "p")
		c.Close()
		p.wantCharged(24 - testPipelined/2)

		p.respondToPending(nil)
		p.wantCharged(0)
	})
}

func TestPipelineWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipelineRig(t)
		p.offer(pipe(t, p.Server), testPipelined+2, "other")
		time.Sleep(time.Second)
		for range testPipelined {
			(<-p.pending).NoReply()
		}
		p.wantPending(2)

		var total time.Duration
		for range len(p.waits) {
			total += <-p.waits
		}
		if total != time.Second {
			t.Errorf("the requests have waited %v in all, want 1s", total)
		}
	})
}

// TestPipelineBudgetIsShared lets connections take all that they can, while their oldest requests end.
func TestPipelineBudgetIsShared(t *testing.T) {
	const limit, rounds = 10_000, 3000
	rapid.Check(t, func(rt *rapid.T) {
		b := &pipelineBudget{limit: limit}
		flooders := make([]pipelineShare, rapid.IntRange(1, 20).Draw(rt, "connections"))
		owners := rapid.IntRange(1, 3).Draw(rt, "owners")
		var newcomer pipelineShare
		fill := func(s *pipelineShare, o memory.Owner) {
			for b.take(s, o, 1) {
			}
			if b.used > limit {
				rt.Fatalf("the pipelines hold %d of %d", b.used, limit)
			}
		}

		for range rounds {
			for i := range flooders {
				if s := &flooders[i]; s.held > 0 {
					b.release(s, min(s.held, 5))
				}
				fill(&flooders[i], user(i%owners))
			}
			fill(&newcomer, user(owners))
		}

		if fair := int64(limit / (owners + 1)); newcomer.held < fair/2 {
			rt.Fatalf("beside %d owners, another holds %d of %d", owners, newcomer.held, limit)
		}
		for i := range flooders {
			if fair := int64(limit / (owners + 1) / len(flooders)); flooders[i].held < fair/2 {
				rt.Fatalf("connection %d of %d holds %d of %d", i, len(flooders), flooders[i].held, limit)
			}
		}
	})
}

func TestDeepPipelineIsWrittenInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 4 * maxBatch
		p := newPipelineRig(t)
		p.pipelines.limit = 2 * requests * testCharge
		c := pipe(t, p.Server)
		p.offer(c, requests, "p")
		p.wantPending(requests)

		first := <-p.pending
		p.respondToPending([]byte("ok"))
		first.ReplyBuf([]byte("ok"), nil)
		for range requests {
			c.want("ok")
		}

		p.wantCharged(0)
		if kept := cap(first.Conn.out.batch); kept >= 2*maxBatch {
			t.Errorf("the connection keeps space for %d responses", kept)
		}
	})
}
