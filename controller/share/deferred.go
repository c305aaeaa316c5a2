package share

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/sluicelog/sluice/controller/share/internal/window"
	"github.com/sluicelog/sluice/kafkaproto"
)

// DeferTag is a tagged field of ShareFetch with which a member lets the response precede the commit of its accepts.
// In a response it lists the accepts of the session that are not committed (FORMAT.md).
const DeferTag uint32 = 0x51EA

// maxDeferredMs is the age of an uncommitted acknowledgement at which responses wait for their commits again. It bounds
// the finished work that a leader change repeats, so it does not grow with the round trip.
const maxDeferredMs = 100

// mayDefer reports whether a response may precede the commit of acknowledgements. Only accepts qualify: a release must
// count its delivery before the next one, and under key order the next records need the commit anyway (Q4).
func (p *partition) mayDefer(acks []window.Ack) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	waits := p.writes.waits
	late := len(waits) > 0 && p.s.now().Steady-(waits[0].deadline-p.s.writeTimeout().Milliseconds()) >= maxDeferredMs
	return !late && !p.rules.KeyOrder && !slices.ContainsFunc(acks, func(a window.Ack) bool { return len(a.Types) > 1 || a.Types[0] != window.Accept })
}

// deferral is the accepts of one request for one partition.
type deferral struct {
	epoch, partition int32
	ended            bool
	err              error
}

// deferrals are those of a session whose outcome no response has reported.
type deferrals struct {
	mu  sync.Mutex
	all []*deferral
}

// add returns the function that takes the outcome of the commit.
func (ds *deferrals) add(epoch, partition int32) func(error) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := &deferral{epoch: epoch, partition: partition}
	ds.all = append(ds.all, d)
	return func(err error) {
		ds.mu.Lock()
		defer ds.mu.Unlock()
		d.ended, d.err = true, err
	}
}

// report returns the value of DeferTag for a response, or nil.
func (ds *deferrals) report() (b []byte) {
	if ds == nil {
		return nil
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, d := range ds.all {
		if !d.ended || d.err != nil {
			b = kbin.AppendInt16(kbin.AppendInt32(kbin.AppendInt32(b, d.epoch), d.partition), kafkaproto.Code(d.err))
		}
	}
	ds.all = slices.DeleteFunc(ds.all, func(d *deferral) bool { return d.ended })
	return b
}
