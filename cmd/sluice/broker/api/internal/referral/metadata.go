package referral

import (
	"slices"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// briefWait is how long a response waits for a broken connection to be refused or restored, or for replicas to open. It
// need not follow the distance, because a wait for an election follows it.
const briefWait = 150 * time.Millisecond

// Metadata is a Metadata request, and the response that states only what this broker knows.
type Metadata struct {
	Client    Client
	AllTopics bool // The request names no topic.
	Now       time.Duration
	Waited    time.Duration // since the first decision on this request
	Patience  time.Duration // the longest wait for an election
	Hurried   bool          // The broker has no memory for another waiting request.

	CarriesRecords bool // The connection has carried Produce, Fetch or ShareFetch.
	Coordinated    bool // It has carried a request to or for a coordinator, and no ApiVersions, so the client knows other brokers.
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
	Held     bool              // The request has waited for it.
	// Overtaken means that the local replica has a committed record of a leader after Last, which was never announced (N2).
	Overtaken bool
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
	Action  Action
	Awaited []Position // After Wait, another decision is due once none of these is electing.
	Held    []Position // These, and those that get only a brief wait.
	Guesses []Guess
}

// Guess replaces the leader of an entry, and removes its error. Its Node may be NoNode.
type Guess struct {
	At Position
	Leader
}

// Decide returns what to do with the request, and counts an uncertain response on its connection.
func (m Metadata) Decide(c *Connection) Decision {
	if m.Isolated && slices.ContainsFunc(m.Topics, m.uncertain) {
		return m.refer(c)
	}
	if d, waits := m.wait(); waits {
		return d
	}

	var d Decision
	for _, t := range m.Topics {
		for _, e := range t.Entries {
			if leader, ok := m.substitute(e); ok {
				d.Guesses = append(d.Guesses, Guess{At: e.At, Leader: leader})
			}
		}
	}
	return d
}

// wait delays a response that lacks a leader which may be known soon. After an error, franz-go would ask again in 5 s.
func (m Metadata) wait() (Decision, bool) {
	if m.Hurried {
		return Decision{}, false
	}

	d := Decision{Action: Wait}
	for _, t := range m.Topics {
		for _, e := range t.Entries {
			if !e.unsettled() || m.leftMeanwhile(e) {
				continue
			}

			d.Held = append(d.Held, e.At)
			if e.Doubted || e.half(online) {
				d.Awaited = append(d.Awaited, e.At)
			}
		}
	}

	if len(d.Awaited) > 0 {
		return d, m.Waited < m.Patience
	}
	return d, (m.Reconnecting || len(d.Held) > 0) && m.Waited < briefWait
}

// unsettled reports whether the entry has no leader, but the partition may get one soon or has just got one.
func (e Entry) unsettled() bool {
	return e.Named == NoNode && (e.Electing || (e.Led && e.lastResponds()))
}

// leftMeanwhile reports whether a leader began to hand over while the request waited for other partitions. A stopping
// broker does that all the time, so the request must not wait again.
func (m Metadata) leftMeanwhile(e Entry) bool {
	return m.Waited > 0 && !e.Held && e.unsettled() && e.lastResponds() && !e.Overtaken
}

// substitute returns what replaces the error of an entry once the request waits no longer, or false.
func (m Metadata) substitute(e Entry) (Leader, bool) {
	switch {
	case m.leftMeanwhile(e):
		return Leader{Node: e.Last.Node, Epoch: e.Last.Term}, true // It led when the request arrived.
	case e.Named != NoNode || (!e.Held && !e.Electing) || !m.Client.Is(NeedsGuess):
		return Leader{}, false
	}

	node := e.Likely()
	return Leader{Node: node, Epoch: kafkaproto.NoEpoch}, node != NoNode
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
	case m.Coordinated && !m.CarriesRecords && m.Client.Is(SkipsLeaderless):
		return Decision{Action: Close}
	case m.closeMayEndClient(c):
		insists = c.insists(m.Now)
	case c.Dismiss(m.Client, m.Now):
		return Decision{Action: Close}
	}

	var d Decision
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

		guess := Guess{At: e.At, Leader: Leader{Node: NoNode, Epoch: kafkaproto.NoEpoch}}
		if presumed := e.Presumed(m.Listed); presume && len(presumed) > 0 {
			guess.Leader = Leader{Node: presumed[0], Epoch: e.epochFor(presumed[0])}
		}
		guesses = append(guesses, guess)
	}
	return guesses
}
