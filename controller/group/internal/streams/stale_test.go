package streams

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// replay is a group that also receives the requests that its threads would have sent earlier.
type replay struct {
	*harness
	random  *rand.Rand
	earlier []thread

	omitted    map[int]bool // the steps whose requests are not sent
	rejected   map[int]bool
	transcript []string
}

func runReplay(t *testing.T, seed uint64, omitted map[int]bool) *replay {
	r := &replay{harness: newHarness(t), random: rand.New(rand.NewPCG(seed, 0)), omitted: omitted, rejected: map[int]bool{}}
	r.settings.StandbyReplicas = int(seed % 2)
	threads := []*thread{r.newThread(0), r.newThread(1), r.newThread(2)}

	for step := range 300 {
		slot := r.random.IntN(len(threads))
		switch c, n := threads[slot], r.random.IntN(100); {
		case n < 35:
			r.delayed(step)
		case n < 38:
			r.wait(r.random.Int64N(sessionMs))
		case n < 43:
			if n < 41 { // otherwise it crashes
				r.note(r.send(leaving(*c)))
			}
			threads[slot] = r.newThread(slot)
		default:
			r.wait(500)
			r.poll(c)
		}
		r.noteState()
	}
	r.note(r.log.Entries, nil)
	return r
}

func (r *replay) newThread(slot int) *thread {
	c := &thread{id: fmt.Sprint(r.random.Uint32()), process: fmt.Sprint("process-", slot)}
	if slot == 1 {
		c.instance = &c.process
	}
	return c
}

func leaving(c thread) *request {
	c.epoch = leaveEpoch
	if c.instance != nil {
		c.epoch = staticLeaveEpoch
	}
	return c.request()
}

func (r *replay) poll(c *thread) {
	resp, err := r.send(c.request())
	r.note(resp, err)
	if err != nil {
		c.reset()
		return
	}
	c.receive(resp)
	r.earlier = append(r.earlier, *c)
}

func (r *replay) note(v any, err error) {
	text, encodeErr := json.Marshal(v)
	if encodeErr != nil {
		r.t.Fatalf("%v", encodeErr)
	}
	r.transcript = append(r.transcript, fmt.Sprint(string(text), err))
}

func (r *replay) noteState() {
	var sessions []shard.Session
	if g := r.group(); g != nil {
		sessions = g.Sessions()
	}
	slices.SortFunc(sessions, func(a, b shard.Session) int { return strings.Compare(a.Member, b.Member) })
	r.note([]any{sessions, r.p.env.Timers.Next(), r.p.env.Timers.Len(), len(r.log.Entries)}, nil)
}

// delayed sends a request of an earlier state of some thread. One that is accepted is part of both runs.
func (r *replay) delayed(step int) {
	if len(r.earlier) == 0 {
		return
	}
	c := r.earlier[r.random.IntN(len(r.earlier))]
	kind := r.random.IntN(10)
	if r.omitted[step] {
		return
	}

	req := c.request()
	switch kind {
	case 0:
		req = leaving(c)
	case 1:
		req.ShutdownApplication = true
	case 2, 3:
		commit := &shard.Commit{Version: offsetCommitWithEpoch, Member: c.id, Epoch: c.epoch, Partitions: []shard.CommitPartition{{Topic: "in"}}}
		r.rejected[step] = r.group().CheckCommit(commit) != nil
		return
	}

	resp, err := r.send(req)
	r.rejected[step] = errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedInstanceID) || errors.Is(err, kerr.FencedMemberEpoch)
	if !r.rejected[step] {
		r.note(resp, err)
	}
}

// TestStaleRequestsChangeNothing requires the same transcript from a run without the requests that it has rejected.
func TestStaleRequestsChangeNothing(t *testing.T) {
	rejected := 0
	for seed := range tier.Of(t, 40, 1).Seeds() {
		disturbed := runReplay(t, seed, nil)
		quiet := runReplay(t, seed, disturbed.rejected)
		for i, got := range disturbed.transcript {
			if got != quiet.transcript[i] {
				t.Fatalf("seed %d, line %d is %.2000s\nwithout stale requests %.2000s", seed, i, got, quiet.transcript[i])
			}
		}
		for _, stale := range disturbed.rejected {
			if stale {
				rejected++
			}
		}
	}
	if rejected == 0 {
		t.Error("no request was stale")
	}
}
