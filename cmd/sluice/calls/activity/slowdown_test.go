package activity

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestSlowdownNamesItsCause(t *testing.T) {
	const s = time.Second
	for want, times := range map[string]SlowedTimes{
		"":            {Disk: s},
		ByDisk:        {Disk: 5 * s, Replication: 2 * s, CatchUp: s},
		ByReplication: {Disk: s, Replication: 8 * s},
		ByCatchUp:     {Disk: 7 * s, CatchUp: 3 * s},
	} {
		got := ""
		if slowdown := slowdownBetween(WriteSample{}, WriteSample{At: 10 * s, Slowed: times}); slowdown != nil {
			got = slowdown.Cause
		}
		if got != want {
			t.Errorf("%+v: the cause is %q, want %q", times, got, want)
		}
	}
}

func TestWritersOfHiddenTopicsAreRemoved(t *testing.T) {
	var h HeavyWriters
	h.Add(0, HeavyClient{ClientID: "shop"}, "orders", 900)
	h.Add(0, HeavyClient{ClientID: "payroll"}, "orders", 10)
	for i := range 10 {
		h.Add(0, HeavyClient{ClientID: "payroll"}, fmt.Sprint("salaries-", i), 50)
	}

	var s Slowdown
	h.Name(0, &s.Writers)
	if len(s.Clients) != 2 || len(s.Topics) != 2 {
		t.Errorf("each client's main topic must be listed, so that health can hide the client: %+v", s)
	}

	s.Restrict(func(topic string) bool { return topic == "orders" })
	if !slices.Equal(s.Clients, []HeavyClient{{ClientID: "shop"}}) || !slices.Equal(s.Topics, []string{"orders"}) {
		t.Errorf("a user who may describe only orders sees %+v", s)
	}
}

func TestWriterOfUnknownTopicIsNotNamed(t *testing.T) {
	var h HeavyWriters
	for i := range maxHeavyKeys {
		h.Add(0, HeavyClient{ClientID: "shop"}, fmt.Sprint("orders-", i), 1)
	}
	h.Add(0, HeavyClient{ClientID: "payroll"}, "salaries", 2*maxHeavyKeys)

	var s Slowdown
	h.Name(0, &s.Writers)
	s.Restrict(func(topic string) bool { return topic != "salaries" })
	if !slices.Equal(s.Clients, []HeavyClient{{ClientID: "shop"}}) {
		t.Errorf("a user who may not describe salaries sees %+v", s.Clients)
	}
}

func TestHeavyWriters(t *testing.T) {
	var h HeavyWriters
	h.Add(0, HeavyClient{ClientID: "bulk"}, "backfill", 100<<20)
	h.Add(0, HeavyClient{ClientID: "half"}, "backfill", 50<<20)
	for i := range 2 * maxHeavyKeys {
		h.Add(20*time.Second, HeavyClient{ClientID: fmt.Sprint(i)}, "orders", 1000)
	}

	var s Slowdown
	h.Name(21*time.Second, &s.Writers)
	if !slices.Equal(s.Clients, []HeavyClient{{ClientID: "bulk"}, {ClientID: "half"}}) || !slices.Equal(s.Topics, []string{"backfill"}) {
		t.Errorf("the heaviest are %+v", s)
	}
	if len(h.clients.current) > maxHeavyKeys {
		t.Errorf("%d clients are kept", len(h.clients.current))
	}

	h.Name(time.Minute, &s.Writers)
	if len(s.Clients)+len(s.Topics) > 0 {
		t.Errorf("after the load, the heaviest are %+v", s)
	}
}
