package drill

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// record is what an application has reported about one number.
type record struct {
	due, sent, read time.Time
	failure         string
}

// ledger holds the records of each application, by number.
type ledger struct {
	mu      sync.Mutex
	records map[app][]record
}

func newLedger(selected []app) *ledger {
	l := &ledger{records: make(map[app][]record)}
	for _, a := range selected {
		l.records[a] = nil
	}
	return l
}

// add returns the next number.
func (l *ledger) add(due time.Time) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for a, records := range l.records {
		n = len(records)
		l.records[a] = append(records, record{due: due})
	}
	return n
}

// note enters a line of a program, and reports whether it was about a record.
func (l *ledger) note(line string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	words := strings.Fields(line)
	if len(words) < 3 {
		return false
	}
	records := l.records[app(words[0])]
	n, err := strconv.Atoi(words[2])
	if err != nil || n < 0 || n >= len(records) {
		return false
	}

	switch r := &records[n]; words[1] {
	case "sent":
		r.sent = cmp.Or(r.sent, now)
	case "read":
		r.read = cmp.Or(r.read, now)
	case "failed":
		r.failure = line
	default:
		return false
	}
	return true
}

// outcome describes the records of an application that were due in some period.
type outcome struct {
	// write and read are the longest times until a record was acknowledged and read, or has waited so far.
	write, read time.Duration
	// pending counts the records that have not failed, and still wait.
	pending int
	// lost counts the records that were sent without acks=all, and that the consumer has passed without reading them.
	lost        int
	failed      int
	lastFailure string
	// failing means that the last send to some partition failed.
	failing bool
}

func (o outcome) stuck() bool { return o.pending > 0 || o.failing }

func (o outcome) longest() time.Duration { return max(o.write, o.read) }

func (o outcome) String() string {
	text := fmt.Sprintf("%.1f; %.1f", o.write.Seconds(), o.read.Seconds())
	if o.stuck() {
		text += " stuck"
	}
	if o.failed > 0 {
		text += fmt.Sprintf(" (%d failed)", o.failed)
	}
	if o.lost > 0 {
		text += fmt.Sprintf(" (%d lost)", o.lost)
	}
	return text
}

func (l *ledger) outcomes(from, to, now time.Time) map[app]outcome {
	l.mu.Lock()
	defer l.mu.Unlock()

	all := make(map[app]outcome)
	for a, records := range l.records {
		var o outcome
		var failing [partitionCount]bool // by partition
		for n, r := range records {
			if r.due.Before(from) || r.due.After(to) {
				continue
			}

			failing[n%len(failing)] = r.failure != ""
			if r.failure != "" {
				o.failed++
				o.lastFailure = r.failure
				continue
			}

			if a.mayLose() && r.read.IsZero() && !r.sent.IsZero() {
				if r.read = nextRead(records, n); !r.read.IsZero() {
					o.lost++
				}
			}

			o.write = max(o.write, cmp.Or(r.sent, now).Sub(r.due))
			o.read = max(o.read, cmp.Or(r.read, now).Sub(r.due))
			if r.sent.IsZero() || r.read.IsZero() {
				o.pending++
			}
		}
		o.failing = failing != [partitionCount]bool{}
		all[a] = o
	}
	return all
}

// nextRead returns when the consumer read the first record after number n in its partition, or the zero time.
func nextRead(records []record, n int) time.Time {
	for n += partitionCount; n < len(records); n += partitionCount {
		if !records[n].read.IsZero() {
			return records[n].read
		}
	}
	return time.Time{}
}

// recovered returns an error unless no record since the fault began still waits, and each application has written and read
// a record of every partition since the cluster became healthy.
func (l *ledger) recovered(began, healthy time.Time) error {
	var wrong []error
	for a, o := range l.outcomes(began, healthy, time.Now()) {
		if o.pending > 0 {
			wrong = append(wrong, fmt.Errorf("%s: %d records wait", a, o.pending))
		}
		if partition := l.idlePartition(a, healthy); partition >= 0 {
			wrong = append(wrong, fmt.Errorf("%s: no new record of partition %d has arrived", a, partition))
		}
	}
	return errors.Join(wrong...)
}

// idlePartition returns a partition of which no record that was due since some time has been sent and read, or else -1.
func (l *ledger) idlePartition(a app, since time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()

	var works [partitionCount]bool
	for n, r := range l.records[a] {
		if !r.due.Before(since) && !r.sent.IsZero() && !r.read.IsZero() {
			works[n%partitionCount] = true
		}
	}
	return slices.Index(works[:], false)
}

// delivered returns an error if an application is stuck on the records of a period.
func (l *ledger) delivered(from, to time.Time) error {
	var stuck []string
	for a, o := range l.outcomes(from, to, time.Now()) {
		if o.stuck() {
			stuck = append(stuck, fmt.Sprintf("%s: %v, %d records wait %s", a, o, o.pending, o.lastFailure))
		}
	}
	if len(stuck) > 0 {
		return fmt.Errorf("records are not delivered:\n%s", strings.Join(stuck, "\n"))
	}
	return nil
}

func TestLedger(t *testing.T) {
	start := time.Now()
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }

	for want, lines := range map[string][]string{
		"1.0; 2.0":                  {"a sent 0", "a read 0", "a read 0"},
		"1.0; 9.0 stuck":            {"a sent 0", "b read 0", "a read 1", "a warning"},
		"9.0; 9.0 stuck":            nil,
		"0.0; 0.0 stuck (1 failed)": {"a failed 0 no leader"},
	} {
		l := newLedger([]app{"a"})
		l.add(start)
		for i, line := range lines {
			l.note(line, at(i+1))
		}
		if got := l.outcomes(start, start, at(9))["a"].String(); got != want {
			t.Errorf("%q: got %q, want %q", lines, got, want)
		}
	}
}

func TestLedgerAfterAFault(t *testing.T) {
	start := time.Now()
	healthy := start.Add(time.Second)

	// Records 0 to 2 are due during the fault, and 3 to 5 after it.
	for _, c := range []struct {
		app       app
		unread    int
		outcome   string
		recovered bool
	}{
		{"kafka-go", 0, "2.0; 2.0 (1 lost)", true},
		{"kafka-go.all", 0, "2.0; 9.0 stuck", false},
		{"kafka-go", 4, "2.0; 2.0", false},
		{"kafka-go.all", -1, "2.0; 2.0", true},
	} {
		l := newLedger([]app{c.app})
		for n := range 2 * partitionCount {
			l.add(start.Add(time.Duration(n/partitionCount) * 2 * time.Second))
			l.note(fmt.Sprint(c.app, " sent ", n), start.Add(2*time.Second))
			if n != c.unread {
				l.note(fmt.Sprint(c.app, " read ", n), start.Add(2*time.Second))
			}
		}

		got := l.outcomes(start, healthy, start.Add(9*time.Second))[c.app].String()
		if err := l.recovered(start, healthy); got != c.outcome || (err == nil) != c.recovered {
			t.Errorf("%+v: got %q and error %v", c, got, err)
		}
	}
}
