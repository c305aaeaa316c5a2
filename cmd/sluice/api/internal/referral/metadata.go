package referral

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// guessThrottle makes a client that prefers an idle connection choose another one. It exceeds the backoff between two
// Metadata requests, and need not follow the distance.
const guessThrottle = 2 * time.Second

// electionHeld is how long a response waits for the last of its partitions: the client may need another one, which has its
// leader already. It need not follow the distance, because the response then names the likely leader.
const electionHeld = 150 * time.Millisecond

// Metadata is a Metadata request, and the response that states only what this broker knows.
type Metadata struct {
	Client    Client
	AllTopics bool // The request names no topic.
	Now       time.Duration
	Waited    time.Duration // since the first decision on this request

	CarriesRecords bool // The connection has carried Produce, Fetch or ShareFetch.
	Referable      bool // The client can and may be sent to another broker.

	Isolated        bool
	Survivor        bool // Each missing broker is known to have stopped.
	HearsController bool
	Reconnecting    bool // The connection to a named leader has just broken.

	Listed []kafkaproto.NodeID
	Topics []Topic
}

// Topic is a topic of a Metadata response.
type Topic struct {
	Unknown bool
	Entries []Entry // Unless the broker is isolated, those with a leader may be left out.
}

// Entry is a partition of a Metadata response.
type Entry struct {
	Partition
	At       Position
	Named    kafkaproto.NodeID // the leader in the response, or NoNode
	Electing bool              // It has no leader, and may get one soon.
}

// Position is the index of a topic in the response, and that of a partition in the topic.
type Position struct{ Topic, Partition int }

// Action is what becomes of a request.
type Action int8

// The actions. After Wait, the request is decided again.
const (
	Respond Action = iota
	Wait
	Close
)

// Decision is the outcome for a Metadata request.
type Decision struct {
	Action   Action
	Guesses  []Guess
	Throttle time.Duration
}

// Guess replaces the leader of an entry, and removes its error. Its Node may be NoNode, which leaves the epoch as it is.
type Guess struct {
	At Position
	Leader
}

// Decide returns what to do with the request, and counts an uncertain response on its connection.
func (m Metadata) Decide(c *Connection) Decision {
	if m.Isolated && slices.ContainsFunc(m.Topics, m.uncertain) {
		return m.refer(c)
	}

	var d Decision
	unsettled := m.Reconnecting
	for _, t := range m.Topics {
		for _, e := range t.Entries {
			if !e.Electing {
				continue
			}

			handsOver := e.Last.Term > 0 && e.LastUp // That is soon done.
			if node := e.likely(); node != NoNode && (handsOver || m.Waited >= electionHeld) {
				// An older epoch than the client has seen would not count.
				d.Guesses = append(d.Guesses, Guess{At: e.At, Leader: Leader{Node: node, Epoch: e.Last.Term}})
			} else {
				unsettled = true
			}
		}
	}

	if unsettled && m.Waited < electionHeld {
		return Decision{Action: Wait}
	}
	return d
}

// refer decides a request to which the rest of the cluster may know a better response.
func (m Metadata) refer(c *Connection) Decision {
	inUse := m.CarriesRecords && slices.ContainsFunc(m.Topics, Topic.ledHere)

	// A producer may not have sent its first record yet.
	lost := func(t Topic) bool { return m.uncertain(t) && !t.ledHere() }
	usable := !m.AllTopics && !slices.ContainsFunc(m.Topics, lost)

	insists := false
	switch {
	case inUse || usable || !m.Referable:
	case m.closeMayEndClient(c):
		insists = c.insists(m.Now)
	case c.Dismiss(m.Client, m.Now):
		return Decision{Action: Close}
	}

	var d Decision
	if insists {
		d.Throttle = guessThrottle
	}
	if insists || m.Client.Is(NeedsGuess) {
		for _, t := range m.Topics {
			d.Guesses = append(d.Guesses, m.guessLeaders(t, insists || m.AllTopics)...)
		}
	}
	return d
}

// closeMayEndClient reports whether a guess must replace the closing of a connection.
func (m Metadata) closeMayEndClient(c *Connection) bool {
	switch {
	case !m.Client.Is(exitsOnClose):
		return false
	case m.Survivor:
		return true
	case slices.ContainsFunc(m.Topics, func(t Topic) bool { return t.Unknown }): // It has no leader to guess.
		return false
	}

	// A client that knows the epoch may ignore a guess, so its connection from before the fault is closed. It reconnects
	// before it has given up brokers that are merely silent.
	return m.Client.Is(NeedsGuess) || c.OpenedIsolated
}

// uncertain reports whether a topic may have been created, or may have elected a leader, without this isolated broker.
func (m Metadata) uncertain(t Topic) bool {
	if t.Unknown {
		return !m.HearsController
	}
	return slices.ContainsFunc(t.Entries, Entry.CutOff)
}

// lasting reports whether the entry names a leader that is not about to step down for lack of a majority.
func (e Entry) lasting() bool { return e.Named != NoNode && !e.LosesVotes }

// ledHere reports whether this broker is the lasting leader of one of the topic's partitions.
func (t Topic) ledHere() bool {
	return slices.ContainsFunc(t.Entries, func(e Entry) bool { return e.Named == e.Self && e.lasting() })
}

// guessLeaders removes the errors that make a client discard the response, and with it the other brokers. With presume,
// it also names the presumed leaders: a client that asks for all topics refreshes on a timer and fails its sends meanwhile,
// and one that insists connects to no other broker without a reason.
func (m Metadata) guessLeaders(t Topic, presume bool) (guesses []Guess) {
	if slices.ContainsFunc(t.Entries, Entry.lasting) {
		return nil // Producers of records without keys avoid the other partitions.
	}

	for _, e := range t.Entries {
		if !e.CutOff() {
			continue
		}

		guess := Guess{At: e.At, Leader: Leader{Node: NoNode}}
		if presumed := e.Presumed(m.Listed); presume && len(presumed) > 0 {
			guess.Leader = Leader{Node: presumed[0], Epoch: e.Last.Term} // A client that knows of a later election ignores it.
		}
		guesses = append(guesses, guess)
	}
	return guesses
}
