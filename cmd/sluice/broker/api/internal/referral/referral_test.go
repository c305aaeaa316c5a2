package referral

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/liveness"
)

// change modifies the entry of a healthy partition on the brokers 3, 2 and 1. Broker 3 leads in epoch 5, and broker 1 decides.
type change func(*Entry)

func entry(changes ...change) Entry {
	e := Entry{Named: 3, Partition: Partition{
		Self: 1, Last: liveness.Leader{Node: 3, Term: 5, Live: true}, Led: true, LastHeard: true,
		Replicas: []Replica{{Node: 3, Heard: true}, {Node: 2, Heard: true}, {Node: 1, Heard: true}},
	}}
	for _, c := range changes {
		c(&e)
	}
	return e
}

func electing(e *Entry) {
	e.Named = NoNode
	e.Led = false
	e.Electing = true
}

func doubted(e *Entry) {
	electing(e)
	e.Doubted = true
}

func resigned(e *Entry) {
	electing(e)
	e.Last.Live = false
}

func down(e *Entry) {
	resigned(e)
	e.LastHeard = false
	e.Replicas[0] = Replica{Node: 3, Offline: true}
}

func noEpoch(e *Entry) {
	electing(e)
	e.Last = liveness.Leader{}
}

func isolated(e *Entry) {
	resigned(e)
	e.Isolated = true
	e.LastHeard = false
	e.Replicas[0].Heard = false
	e.Replicas[1].Heard = false
}

func steppedDown(e *Entry) {
	isolated(e)
	e.Last.Node = 1
	e.LastHeard = true
}

func stillLeading(e *Entry) {
	steppedDown(e)
	e.Named = 1
	e.Led = true
	e.Last.Live = true
	e.LosesVotes = true
}

func minority(e *Entry)    { e.Replicas[1] = Replica{Node: 2, Offline: true} }
func held(e *Entry)        { e.Held = true }
func stuck(e *Entry)       { e.Electing = false }
func justElected(e *Entry) { e.Named = NoNode }

func inSync(nodes ...kafkaproto.NodeID) change { return func(e *Entry) { e.Last.InSync = nodes } }

func request(version int16, e Entry) Metadata {
	return Metadata{
		Client: ClientOf(kmsg.Metadata, version), AllTopics: true, Patience: time.Second, Referable: true, Isolated: e.Isolated,
		Listed: []kafkaproto.NodeID{1, 2, 3}, Topics: []Topic{{Entries: []Entry{e}}},
	}
}

// text writes a guess as LEADER@EPOCH.
func text(d Decision) string {
	switch {
	case d.Action == Wait:
		return "wait"
	case d.Action == Close:
		return "close"
	case len(d.Guesses) == 0:
		return "respond"
	}
	return fmt.Sprint(d.Guesses[0].Node, "@", d.Guesses[0].Epoch)
}

func TestMetadataDuringAnElection(t *testing.T) {
	const soon = 200 * time.Millisecond

	for _, c := range []struct {
		name        string
		entry       Entry
		waited      time.Duration
		modern, old string
	}{
		{"healthy", entry(), 0, "respond", "respond"},
		{"doubted", entry(doubted), 0, "wait", "wait"},
		{"doubted during the wait", entry(doubted), soon, "wait", "wait"},
		{"doubted for too long", entry(doubted, held), time.Second, "respond", "2@-1"},
		{"down", entry(down, held), soon, "wait", "wait"},
		{"down during the wait", entry(down), soon, "wait", "wait"},
		{"down for too long", entry(down, held), time.Second, "respond", "2@-1"},
		{"down as the wait ends", entry(down), time.Second, "respond", "2@-1"},
		{"the next replica lags", entry(down, held, inSync(3, 1)), time.Second, "respond", "1@-1"},
		{"without a leader for long", entry(down, stuck), 0, "respond", "respond"},
		{"a minority", entry(down, minority), 0, "wait", "wait"},
		{"a minority, later", entry(down, minority, held), soon, "respond", "respond"},
		{"hands over", entry(resigned), 0, "wait", "wait"},
		{"still hands over", entry(resigned, held), soon, "wait", "wait"},
		{"hands over during the wait", entry(resigned), soon, "3@5", "3@5"},
		{"its successor was not announced", entry(resigned, func(e *Entry) { e.Overtaken = true }), soon, "wait", "wait"},
		{"elected since the entry was written", entry(justElected), 0, "wait", "wait"},
		{"new or restarted", entry(noEpoch, held), soon, "wait", "wait"},
		{"new or restarted, for too long", entry(noEpoch, held), time.Second, "respond", "3@-1"},
	} {
		for version, want := range map[int16]string{12: c.modern, 8: c.old} {
			m := request(version, c.entry)
			m.Waited = c.waited
			if got := text(m.Decide(new(Connection))); got != want {
				t.Errorf("%s, version %d: got %s, want %s", c.name, version, got, want)
			}
		}
	}
}

func TestBrokerZeroCanWinAFirstElection(t *testing.T) {
	p := Partition{Replicas: []Replica{{Node: 0}, {Node: 1}, {Node: 2}}}
	if got := p.Likely(); got != 0 {
		t.Errorf("the likely winner is %d, want 0", got)
	}
}

func TestMetadataAtAnIsolatedBroker(t *testing.T) {
	five := strings.Repeat("respond ", 5)

	for _, c := range []struct {
		name    string
		entry   Entry
		version int16
		older   bool // the connection, than the isolation
		want    string
	}{
		{"an older connection", entry(isolated), 12, true, "close"},
		{"a new connection", entry(isolated), 10, false, five + "close"},
		{"kafka-go", entry(isolated), 8, false, "3@5 close"},
		{"kafka-go at a former leader", entry(steppedDown, inSync(1, 2)), 8, false, "3@5 close"},
		{"kafka-go at a leader", entry(stillLeading), 8, false, "3@-1 close"},
		{"librdkafka", entry(isolated), 12, false, five + "3@5 respond"},
		{"librdkafka at a former leader", entry(steppedDown), 12, false, five + "3@5"},
		{"librdkafka at a leader", entry(stillLeading), 12, false, five + "3@-1"},
		{"librdkafka after a restart", entry(isolated, noEpoch), 12, false, five + "3@-1"},
	} {
		m := request(c.version, c.entry)
		conn := &Connection{OpenedIsolated: !c.older}

		var got []string
		for range strings.Fields(c.want) {
			got = append(got, text(m.Decide(conn)))
			m.Now += time.Second
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestKafkaJSConsumerKeepsItsMetadata(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Metadata)
		want   string
	}{
		{"a consumer", func(*Metadata) {}, "close"},
		{"a client that may know no other broker", func(m *Metadata) { m.Coordinated = false }, "-1@-1"},
		{"a transactional producer", func(m *Metadata) { m.CarriesRecords = true }, "-1@-1"},
		{"the other brokers have stopped", func(m *Metadata) { m.Referable = false }, "-1@-1"},
		{"version 5", func(m *Metadata) { m.Client = ClientOf(kmsg.Metadata, 5) }, "-1@-1"},
		{"version 7", func(m *Metadata) { m.Client = ClientOf(kmsg.Metadata, 7) }, "-1@-1"},
	} {
		m := request(6, entry(isolated))
		m.AllTopics, m.Coordinated = false, true
		c.change(&m)

		if got := text(m.Decide(&Connection{OpenedIsolated: true})); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestHints(t *testing.T) {
	for _, c := range []struct {
		name    string
		entry   Entry
		key     kmsg.Key
		version int16
		want    Leader // zero for none
	}{
		{"a known leader", entry(), kmsg.ShareFetch, 1, Leader{Node: 3, Epoch: 5}},
		{"a doubted leader", entry(doubted), kmsg.Produce, 13, Leader{}},
		{"an isolated follower", entry(isolated), kmsg.Produce, 13, Leader{}},
		{"an isolated leader", entry(stillLeading), kmsg.Produce, 13, Leader{}},
		{"a former leader", entry(steppedDown, inSync(1, 2)), kmsg.Produce, 11, Leader{Node: 3, Epoch: 6}},
		{"librdkafka's producer", entry(steppedDown), kmsg.Produce, 10, Leader{}},
		{"librdkafka's consumer", entry(steppedDown), kmsg.Fetch, 16, Leader{}},
		{"a share consumer", entry(steppedDown), kmsg.ShareFetch, 1, Leader{}},
	} {
		got, ok := Hint(ClientOf(c.key, c.version), c.entry.Partition, true)
		if ok != (c.want != Leader{}) || (ok && got != c.want) {
			t.Errorf("%s: got %+v and %t, want %+v", c.name, got, ok, c.want)
		}
	}
}

func TestGuessesFollowTheFlexibleVersions(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Metadata, kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.Produce} {
		req := key.Request()
		for version := range req.MaxVersion() + 1 {
			req.SetVersion(version)
			if ClientOf(key, version).Is(NeedsGuess) == req.IsFlexible() {
				t.Errorf("%s version %d: flexible is %t", key.Name(), version, req.IsFlexible())
			}
		}
	}
}

// TestInvariants draws any facts, also those that no broker can have.
func TestInvariants(t *testing.T) {
	changes := []change{
		doubted, resigned, down, noEpoch, isolated, steppedDown, stillLeading, minority, held, stuck, justElected, inSync(1),
	}

	rapid.Check(t, func(t *rapid.T) {
		e := entry(rapid.SliceOfN(rapid.SampledFrom(changes), 0, 4).Draw(t, "changes")...)
		m := request(rapid.Int16Range(0, 13).Draw(t, "version"), e)
		m.Waited = time.Duration(rapid.IntRange(0, 3).Draw(t, "waited")) * m.Patience / 2
		m.Survivor = rapid.Bool().Draw(t, "survivor")
		conn := &Connection{OpenedIsolated: true, responses: rapid.IntRange(0, 6).Draw(t, "responses")}
		m.Now = leastStay

		d := m.Decide(conn)
		if d.Action == Wait && m.Waited >= m.Patience {
			t.Fatal("the wait does not end")
		}

		mayBeCurrent := e.Last.Live || !e.LastHeard
		for _, g := range slices.DeleteFunc(d.Guesses, func(g Guess) bool { return g.Node == NoNode }) {
			isLast := g.Leader == Leader{Node: e.Last.Node, Epoch: e.Last.Term}
			switch {
			case g.Epoch != kafkaproto.NoEpoch && (g.Epoch != e.Last.Term || g.Epoch == 0):
				t.Fatalf("%+v has an epoch that this broker has not seen", g)
			case g.Epoch != kafkaproto.NoEpoch && !isLast && mayBeCurrent:
				t.Fatalf("%+v is a second leader", g)
			case !isLast && !m.Isolated && !m.Client.Is(NeedsGuess):
				t.Fatalf("%+v is a needless guess", g)
			}
		}
	})
}
