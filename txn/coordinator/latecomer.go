package coordinator

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
)

// latecomer is a request that waits until the markers of a decided transaction are written.
type latecomer struct {
	to    coord.Ticket
	in    input
	until int64 // monotonic milliseconds
	late  timer
}

// serveInTurn responds to an initInput, addInput or endInput. If the response would be CONCURRENT_TRANSACTIONS because of
// a decided transaction, the request runs again when that is complete, as the client's retry would. Its records then
// share a batch with the completion.
func (m *Machine) serveInTurn(to coord.Ticket, in input, id string, until int64) {
	out, err := m.serve(in)
	t := m.ids[id]
	blocked := isConcurrent(err) && t != nil && t.status.decided()
	if !blocked || until <= m.now.Steady {
		m.respond(to, out, err)
		return
	}

	l := &latecomer{to: to, in: in, until: until}
	l.late.Fire = func(m *Machine) {
		t.queue = slices.DeleteFunc(t.queue, func(o *latecomer) bool { return o == l })
		m.out.Reply(to, out)
	}
	m.timers.Set(&l.late, until)

	// A version 1 EndTxn does not name its transaction. A repeated one must run before the next transaction begins.
	// It passes only requests of other connections: the broker holds it back while one of its own is waiting here.
	if _, ends := in.(*endInput); ends {
		t.queue = slices.Insert(t.queue, 0, l)
	} else {
		t.queue = append(t.queue, l)
	}
}

func isConcurrent(err *kerr.Error) bool {
	return err != nil && err.Code == kerr.ConcurrentTransactions.Code
}

// serve runs a request that can wait, and returns its response and the error in that.
func (m *Machine) serve(in input) (any, *kerr.Error) {
	switch in := in.(type) {
	case *initInput:
		out := m.initProducer(in)
		return out, out.err
	case *endInput:
		out := m.end(in)
		return out, out.err
	default:
		err := m.add(in.(*addInput))
		return err, err
	}
}

// letIn runs the requests that have waited for the completion of a transaction.
func (m *Machine) letIn(t *txn) {
	waited := t.queue
	t.queue = nil
	for _, l := range waited {
		m.timers.Cancel(&l.late)
		m.serveInTurn(l.to, l.in, t.id, l.until)
	}
}
