package admission

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// caller gives a machine random input within its contract.
type caller struct {
	m       *Machine
	now     time.Duration
	logs    [3]Log
	end     kafkaproto.Offset
	waiting []*Ticket
	granted []*Ticket // not yet appended
}

func (c *caller) request(t *rapid.T) {
	ticket := &Ticket{
		Owner:    memory.OwnerOf(rapid.SampledFrom([]string{"a", "b"}).Draw(t, "user"), netip.Addr{}),
		Writer:   &Writer{hasWritten: rapid.Bool().Draw(t, "has written")},
		Log:      c.log(t),
		Route:    Route{ID: rapid.Uint64Range(0, 2).Draw(t, "route")},
		Size:     rapid.SampledFrom([]int64{32 << 10, mib, 100 * mib}).Draw(t, "size"),
		Deadline: c.now + 5*time.Second,
	}
	ticket.Backlogged = rapid.Bool().Draw(t, "backlogged")
	ticket.OneWay = rapid.Bool().Draw(t, "one-way")

	if c.m.Request(c.now, ticket) {
		c.granted = append(c.granted, ticket)
	} else {
		c.waiting = append(c.waiting, ticket)
	}
}

func (c *caller) log(t *rapid.T) *Log {
	return &c.logs[rapid.IntRange(0, len(c.logs)-1).Draw(t, "log")]
}

func (c *caller) finish(t *rapid.T) {
	if len(c.granted) == 0 {
		return
	}

	i := rapid.IntRange(0, len(c.granted)-1).Draw(t, "ticket")
	if rapid.Bool().Draw(t, "fails") {
		c.m.Cancel(c.now, c.granted[i])
	} else {
		c.end++
		c.m.Appended(c.now, c.granted[i], c.end)
	}
	c.granted = slices.Delete(c.granted, i, i+1)
}

func (c *caller) advance(t *rapid.T) {
	offsets := rapid.Int64Range(0, int64(c.end))
	c.m.Advance(c.now, c.log(t), kafkaproto.Offset(offsets.Draw(t, "synced")), kafkaproto.Offset(offsets.Draw(t, "committed")))
}

func (c *caller) tick(t *rapid.T) {
	c.now += rapid.SampledFrom([]time.Duration{TickEvery, 2 * time.Second, 2 * time.Minute}).Draw(t, "pause")
	c.m.Tick(c.now, Observation{Backlog: rapid.Int64Range(0, 100*mib).Draw(t, "backlog"), WallMs: c.now.Milliseconds()})
}

func (c *caller) check(t *rapid.T) {
	for _, ticket := range c.m.Granted() {
		i := slices.Index(c.waiting, ticket)
		if i < 0 {
			t.Fatal("a ticket was granted that was not waiting")
		}
		c.waiting = slices.Delete(c.waiting, i, i+1)
		c.granted = append(c.granted, ticket)
	}

	for _, ticket := range c.waiting {
		if c.now >= ticket.Deadline || c.m.isReady(c.now, ticket) {
			t.Fatalf("a ticket still waits: %+v", ticket)
		}
	}

	held, oneWay := make(map[*window]int64), make(map[*window]int64)
	hold := func(w *window, ticket *Ticket) {
		held[w] += ticket.Size
		if ticket.OneWay {
			oneWay[w] += ticket.Size
		}
	}
	for _, ticket := range c.granted {
		hold(c.m.disk, ticket)
		hold(ticket.route, ticket)
	}
	var trailing int64
	for i := range c.logs {
		for _, ticket := range c.logs[i].unsynced {
			hold(c.m.disk, ticket)
			if ticket.OneWay && ticket.route != nil && !slices.Contains(c.logs[i].uncommitted, ticket) {
				trailing += ticket.Size
			}
		}

		var uncommitted int64
		for _, ticket := range c.logs[i].uncommitted {
			uncommitted += ticket.Size
			if !c.logs[i].isolated {
				hold(ticket.route, ticket)
			}
		}
		if got := c.logs[i].uncommittedBytes; got != uncommitted {
			t.Fatalf("a log counts %d of %d uncommitted bytes", got, uncommitted)
		}
	}

	if c.m.trailing != trailing {
		t.Fatalf("the machine counts %d of %d trailing bytes", c.m.trailing, trailing)
	}
	for _, w := range []*window{c.m.disk, c.m.routes[1], c.m.routes[2]} {
		if w != nil && (w.used != held[w] || w.oneWay != oneWay[w] || slices.Min(w.light[:]) < 0 || w.limit < minLimit) {
			t.Fatalf("the tickets have %d bytes in the window %+v", held[w], *w)
		}
	}
}

func TestWindowsMatchTheirTickets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &caller{m: New(0)}
		c.m.SetBurst(Burst{Length: modelBurst})
		t.Repeat(map[string]func(*rapid.T){
			"request": c.request,
			"again":   c.request,
			"finish":  c.finish,
			"advance": c.advance,
			"tick":    c.tick,
			"drop":    func(t *rapid.T) { c.m.Drop(c.now, c.log(t)) },
			"expedite": func(*rapid.T) {
				if len(c.waiting) > 0 {
					c.m.Expedite(c.now, c.waiting[0])
				}
			},
			"": c.check,
		})
	})
}

// Heavy writers that wait for each response save up credit, and use up the allowance for small tickets.
func TestSlowWriterPassesAFullWindow(t *testing.T) {
	m := New(0)
	request := func(now time.Duration, w *Writer, size int64) bool {
		return m.Request(now, &Ticket{Writer: w, Log: new(Log), Size: size, Deadline: time.Minute})
	}

	var slow, fast Writer
	request(0, &slow, Quantum)
	request(time.Second, &fast, 100*mib)
	for request(time.Second, new(Writer), Quantum) {
		continue
	}

	if !request(time.Second, &slow, Quantum) {
		t.Error("a writer of 4 KiB per second waits")
	}
	if request(time.Second, &slow, Quantum) || request(time.Second, &fast, Quantum) {
		t.Error("a writer passes again at once")
	}
}

// The load's writers take turns at the request memory, so each is absent from the queue for most of the time.
func TestBackloggedWritersEarnNoCredit(t *testing.T) {
	const size, queued = 200 << 10, 8
	m := New(0)
	var granted []*Ticket
	request := func(w *Writer, backlogged bool) bool {
		ticket := &Ticket{Writer: w, Log: new(Log), Size: size, Deadline: time.Minute, Backlogged: backlogged}
		passed := m.Request(0, ticket)
		if passed {
			granted = append(granted, ticket)
		}
		return passed
	}

	var heavy [100]Writer
	waiting := 0
	for i := range 3 * len(heavy) {
		if !request(&heavy[i%len(heavy)], i >= len(heavy)) {
			waiting++
		}

		for waiting > queued {
			m.Cancel(0, granted[0])
			served := m.Granted()
			granted = append(granted[1:], served...)
			waiting -= len(served)
		}
	}

	if m.disk.light[small] > 0 || !request(new(Writer), false) {
		t.Errorf("the load holds %d bytes of the allowance for light writers", m.disk.light[small])
	}
}

func TestOnlyBurstsOnRelaxedLogsTakeTickets(t *testing.T) {
	const size, batches = 64 << 10, 160
	for interval, want := range map[time.Duration]int64{ms: size * batches, 50 * ms: 0} {
		var m Meter
		var tickets int64
		for i := range time.Duration(batches) {
			tickets += m.AddRelaxed(i*interval, size)
		}
		if tickets != want {
			t.Errorf("with a batch every %v, the tickets have %d bytes, want %d", interval, tickets, want)
		}
	}
}

func TestPausesThatDoNotHelpEnd(t *testing.T) {
	for rejoining, want := range map[bool]time.Duration{false: 5 * time.Second, true: 33 * time.Second} {
		var y yielding
		var now time.Duration
		for ; !y.resting && now < time.Hour; now += TickEvery {
			y.tick(now, Observation{Backlog: 100 * mib, Rejoining: rejoining, WallMs: now.Milliseconds()}, true)
		}

		if now.Truncate(time.Second) != want {
			t.Errorf("rejoining=%v: the pauses end after %v, want %v", rejoining, now, want)
		}
	}
}
