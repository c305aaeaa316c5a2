package chaos

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/suites/transactions"
)

// javaEvent is a line of java/Events.java.
type javaEvent struct {
	kind   string
	client int32
	place  history.Place
	offset int64
	value  string
	at     int64 // the line's number
}

// javaHistory turns the Java workload's output into the histories of packages history and transactions.
type javaHistory struct {
	plain    plainEvents
	txns     txnEvents
	lines    int64
	counts   map[string]int // by kind of event
	failures []string
}

var errUnexpectedEvent = errors.New("unexpected event")

func newJavaHistory() *javaHistory {
	return &javaHistory{
		counts: map[string]int{},
		plain: plainEvents{
			History:  history.History{Final: map[history.Place]history.Log{}},
			unacked:  map[placedID]int{},
			sessions: map[clientPlace]*history.Session{},
			commits:  map[clientPlace]int{},
		},
		txns: txnEvents{
			History:  transactions.History{Final: map[history.Place][]transactions.Entry{}, Copies: map[history.Place]history.Place{}},
			byClient: map[int32][]*transactions.Txn{},
			sessions: map[clientPlace]*transactions.Session{},
		},
	}
}

func (h *javaHistory) fail(format string, args ...any) {
	h.failures = append(h.failures, fmt.Sprintf(format, args...))
}

func (h *javaHistory) add(line string) {
	h.lines++
	e := javaEvent{at: h.lines}
	if _, err := fmt.Sscan(line, &e.kind, &e.client, &e.place.Topic, &e.place.Partition, &e.offset, &e.value); err != nil {
		h.fail("line %q: %v", line, err)
		return
	}
	h.counts[e.kind]++

	var err error
	switch {
	case e.kind == "ready" || e.kind == "finished":
	case e.kind == "failed":
		h.fail("%s", line[strings.Index(line, e.value):])
	case strings.HasPrefix(e.kind, "txn-"):
		err = h.txns.add(e)
	default:
		err = h.plain.add(e)
	}
	if err != nil {
		h.fail("line %q: %v", line, err)
	}
}

// check returns the violations. Without the last read, every record would seem lost, so it returns none.
func (h *javaHistory) check() []history.Violation {
	if h.counts["finished"] == 0 {
		h.fail("the workload did not finish, so its history was not checked")
		return nil
	}
	return append(history.Check(&h.plain.History), transactions.Check(&h.txns.History)...)
}

type clientPlace struct {
	client int32
	place  history.Place
}

type placedID struct {
	place history.Place
	id    history.ID
}

// plainEvents records the clients without transactions. A send that fails stays unanswered, so that the checker
// reports a hole if later records of its producer are stored.
type plainEvents struct {
	history.History
	unacked  map[placedID]int // index in Writes
	sessions map[clientPlace]*history.Session
	commits  map[clientPlace]int // index of the last one in Commits
	asked    int64               // when the auditor's current requests began
}

func (p *plainEvents) add(e javaEvent) error {
	record := plainEntry(e)
	reader := clientPlace{client: e.client, place: e.place}
	write := placedID{place: e.place, id: record.ID}
	answer := history.Answer{Place: e.place, Offset: e.offset, Start: p.asked, End: e.at}

	switch e.kind {
	case "send":
		p.unacked[write] = len(p.Writes)
		p.Writes = append(p.Writes, history.Write{Place: e.place, ID: record.ID, Start: e.at, Offset: -1})
	case "acked":
		i, sent := p.unacked[write]
		if !sent {
			return errUnexpectedEvent
		}
		delete(p.unacked, write)
		p.Writes[i].End = e.at
		p.Writes[i].Offset = e.offset
	case "assigned":
		p.sessions[reader] = &history.Session{Place: e.place, Start: e.at}
		p.Sessions = append(p.Sessions, p.sessions[reader])
	case "read":
		session := p.sessions[reader]
		if session == nil {
			return errUnexpectedEvent
		}
		session.Entries = append(session.Entries, record)
	case "commit":
		p.commits[reader] = len(p.Commits)
		p.Commits = append(p.Commits, history.Commit{Place: e.place, Offset: e.offset, Start: e.at})
	case "committed":
		commit := &p.Commits[p.commits[reader]]
		commit.End = e.at
		commit.OK = true
	case "ask":
		p.asked = e.at
	case "latest":
		p.Latest = append(p.Latest, answer)
	case "group-offset":
		p.Committed = append(p.Committed, answer)
	case "end":
		p.Final[e.place] = history.Log{End: e.offset}
	case "stored":
		log := p.Final[e.place]
		log.Entries = append(log.Entries, record)
		p.Final[e.place] = log
	default:
		return errUnexpectedEvent
	}
	return nil
}

func plainEntry(e javaEvent) history.Entry {
	record := history.Entry{Offset: e.offset}
	if _, err := fmt.Sscanf(e.value, "%d/0/%d", &record.Writer, &record.Seq); err != nil {
		record.Alien = e.value
	}
	return record
}

// txnEvents records the transactional producers and their readers.
type txnEvents struct {
	transactions.History
	byClient map[int32][]*transactions.Txn
	sessions map[clientPlace]*transactions.Session
}

func (t *txnEvents) add(e javaEvent) error {
	record := txnEntry(e)
	own := t.byClient[e.client]

	switch e.kind {
	case "txn-begin":
		txn := &transactions.Txn{Writer: e.client, Number: int64(len(own))}
		t.byClient[e.client] = append(own, txn)
		t.Txns = append(t.Txns, txn)
	case "txn-send":
		txn := own[record.Txn]
		txn.Writes = append(txn.Writes, transactions.Write{Place: e.place, Index: record.Index, Of: record.Of, Start: e.at})
		txn.Reads = append(txn.Reads, record.Of)
	case "txn-acked":
		write := &own[record.Txn].Writes[record.Index]
		write.End = e.at
		write.Offset = e.offset
	case "txn-commit":
		own[len(own)-1].Asked = e.at
	case "txn-committed":
		own[len(own)-1].Committed = true
	case "txn-aborted":
	case "txn-read":
		reader := clientPlace{client: e.client, place: e.place}
		if t.sessions[reader] == nil {
			t.sessions[reader] = &transactions.Session{Place: e.place}
			t.Sessions = append(t.Sessions, t.sessions[reader])
		}
		record.At = e.at
		t.sessions[reader].Entries = append(t.sessions[reader].Entries, record)
	case "txn-end":
		if input, isCopy := strings.CutSuffix(e.place.Topic, "-copy"); isCopy {
			t.Copies[history.Place{Topic: input, Partition: e.place.Partition}] = e.place
		}
	case "txn-stored":
		t.Final[e.place] = append(t.Final[e.place], record)
	default:
		return errUnexpectedEvent
	}
	return nil
}

// txnEntry leaves Of zero unless the record is a copy. No client has that number.
func txnEntry(e javaEvent) transactions.Entry {
	r := transactions.Entry{Offset: e.offset}
	n, _ := fmt.Sscanf(e.value, "%d/%d/%d/%d/%d/%d", &r.Writer, &r.Txn, &r.Index, &r.Of.Writer, &r.Of.Txn, &r.Of.Index)
	if n != 3 && n != 6 {
		r.Alien = e.value
	}
	return r
}
