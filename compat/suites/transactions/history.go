package transactions

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/compat/rigs/history"
)

// Place is a partition of a topic.
type Place = history.Place

// ID names a record: whose it is, in which of its writer's transactions, and as which one there.
type ID struct {
	Writer int32
	Txn    int64
	Index  int
}

// nobody's record is what a record that is no copy is a copy of.
var nobodys = ID{Writer: -1}

// Write is a record that was sent in a transaction. Start and End are moments of the run's clock; End is 0 when it
// was not acknowledged.
type Write struct {
	Place
	Index      int
	Of         ID // what it is a copy of
	Offset     int64
	Start, End int64
}

// Txn is a transaction as its writer saw it.
type Txn struct {
	Writer int32
	Number int64
	Writes []Write
	Reads  []ID // what it was shown of others before it ended
	// Asked is when its commit was asked for; 0: it was not.
	Asked int64
	// Committed says that the writer was told so. Asked for and not told: either may be true.
	Committed bool
}

// Entry is a record as it was read; Alien is what was found when it is none of ours.
type Entry struct {
	Offset int64
	ID
	Of    ID
	At    int64 // when it had been read; 0 in Final
	Alien string
}

// record is what an entry says, without who read it when.
func (e Entry) record() Entry {
	e.At = 0
	return e
}

// Session is what one client read of a place without a break, from an offset on.
type Session struct {
	Place
	From    int64
	Entries []Entry
}

// Answer is an offset that the auditor was told.
type Answer struct {
	Place
	Offset     int64
	Start, End int64
}

// History is all that the clients of one run saw.
type History struct {
	Txns     []*Txn
	Sessions []*Session
	Stable   []Answer // last stable offsets
	Latest   []Answer
	Final    map[Place][]Entry // what is committed, at the end
	Copies   map[Place]Place   // where the records of a place are copied to
	Overdue  []string          // transactions that were open for too long
}

// recorder collects a history from many goroutines. Its clock counts events.
type recorder struct {
	now                atomic.Int64
	committed, aborted atomic.Int64

	mu      sync.Mutex
	history History
}

func (r *recorder) tick() int64 { return r.now.Add(1) }

func (r *recorder) begin(writer int32, number int64) *Txn {
	t := &Txn{Writer: writer, Number: number}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Txns = append(r.history.Txns, t)
	return t
}

func (r *recorder) session(p Place, from int64) *Session {
	s := &Session{Place: p, From: from}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Sessions = append(r.history.Sessions, s)
	return s
}

// encode is the value of a record, padded to size bytes.
func encode(p Place, id, of ID, size int) []byte {
	v := fmt.Appendf(nil, "%s/%d/%d/%d/%d/%d/%d/%d/", p.Topic, p.Partition, id.Writer, id.Txn, id.Index, of.Writer, of.Txn, of.Index)
	for len(v) < size {
		v = append(v, byte('a'+id.Txn%26))
	}
	return v
}

// decode reads a record back from where it was found.
func decode(p Place, offset int64, value []byte) Entry {
	e := Entry{Offset: offset, Alien: fmt.Sprintf("%.60q", value)}
	parts := strings.SplitN(string(value), "/", 9)
	if len(parts) != 9 || parts[0] != p.Topic || parts[1] != strconv.Itoa(int(p.Partition)) {
		return e
	}
	var numbers [6]int64
	for i := range numbers {
		n, err := strconv.ParseInt(parts[2+i], 10, 64)
		if err != nil {
			return e
		}
		numbers[i] = n
	}
	e.ID = ID{int32(numbers[0]), numbers[1], int(numbers[2])}
	e.Of = ID{int32(numbers[3]), numbers[4], int(numbers[5])}
	if strings.Trim(parts[8], string(rune('a'+e.Txn%26))) == "" {
		e.Alien = ""
	}
	return e
}
