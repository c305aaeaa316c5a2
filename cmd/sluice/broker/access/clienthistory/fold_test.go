package clienthistory

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

func joining(group string) uses.Access {
	return uses.Access{Operation: acl.Read, Resource: acl.Group(group)}
}

// probe runs consumers with generated groups, one every few minutes.
func (r *rig) probe(from, to int) {
	for n := from; n < to; n++ {
		group := fmt.Sprintf("probe-%016x", n)
		who := user("app", "consumer-"+group+"-1")
		r.Note(nil, who, joining(group), 0)
		r.Note(nil, who, r.reading("idle"), 1)
		r.clock.Advance(3 * time.Minute)
	}
}

func TestStableNamesSurviveGeneratedOnes(t *testing.T) {
	r := newRig(t, 64<<10)
	r.Note(nil, user("app", "nightly-billing"), r.reading("orders"), 1)
	r.Note(nil, user("app", "nightly-billing"), joining("month-end"), 0)
	r.probe(0, 2000)
	r.Close()
	r.start()

	var stable, stems int
	for _, row := range r.ask(uses.Query{}).Rows {
		switch {
		case row.ClientID == "nightly-billing" && !row.Merged && !row.Unnamed:
			stable++
		case row.ClientID == "consumer-probe-" && row.Host.IsValid() && row.Unnamed && row.Resource.Name == "probe-":
			stems++
		}
	}
	if stable != 2 || stems != 1 {
		t.Errorf("%d rows of the job and %d with the stem", stable, stems)
	}

	hidden := r.Report(uses.Query{}, func(resource acl.Resource) bool { return resource.Type != acl.TypeGroup })
	if slices.ContainsFunc(hidden.Rows, func(row uses.Row) bool { return row.JoinsGroup() }) {
		t.Error("a caller who may describe no group sees a stem")
	}
}

func TestClientListMergesGeneratedIDsBeforeItOmitsAny(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.Note(nil, user("app", "nightly-billing"), uses.Access{}, 0)
	r.probe(0, uses.MaxClients)

	if got := r.ask(uses.Query{View: uses.ByClient}); got.Truncated || len(got.Rows) != 2 {
		t.Errorf("%d rows, truncated: %t", len(got.Rows), got.Truncated)
	}
}

func TestActiveRowsBeyondTheLimitAreNotFoldedAgainAndAgain(t *testing.T) {
	for _, format := range []string{"reader-%d", "reader-%016x"} {
		r := newRig(t, 64<<10)
		sorts := 0
		r.o.Image = func() *meta.Image { // Only a fold asks for it.
			sorts++
			return r.image
		}
		round := func() {
			for n := range 300 {
				r.Note(nil, user("app", fmt.Sprintf(format, n)), r.reading("orders"), 1)
			}
			r.clock.Advance(time.Second)
		}

		round()
		sorts = 0
		for range 20 {
			round()
		}
		if sorts > 1 {
			t.Errorf("%s: the rows were sorted %d times", format, sorts)
		}

		r.Note(nil, user("other", "named"), r.reading("idle"), 1)
		r.clock.Advance(time.Hour)
		r.Note(nil, user("app", "later"), r.reading("idle"), 1)
		if rows := r.ask(uses.Query{Topic: "idle"}).Rows; len(rows) != 2 || rows[0].Merged || rows[1].Merged {
			t.Errorf("%s: another user and a later client have the rows %+v", format, rows)
		}
	}
}

func TestQueriesAndSavesCopyNoRows(t *testing.T) {
	r := newRig(t, MaxBytes)
	const rows = 10_000
	for n := range rows {
		r.Note(nil, user("app", "c"), uses.Access{Operation: acl.Describe, Resource: acl.Topic(fmt.Sprint("t", n))}, 0)
		r.Note(nil, user("app", fmt.Sprint(n%10)), r.reading("orders"), 0)
	}
	r.save(0)

	for name, work := range map[string]func(){
		"a save":      func() { r.save(0) },
		"the clients": func() { r.ask(uses.Query{View: uses.ByClient}) },
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		work()
		runtime.ReadMemStats(&after)
		if perRow := (after.TotalAlloc - before.TotalAlloc) / rows; perRow > 200 {
			t.Errorf("%s allocates %d bytes for each row", name, perRow)
		}
	}
}

func TestLookIsListedButIsNoUse(t *testing.T) {
	for _, c := range []struct {
		clientID, software string
		op                 acl.Operation
		used               bool
	}{
		{uses.DetailsClientID, uses.OwnSoftware, acl.Read, false},
		{uses.LookClientID, uses.OwnSoftware, acl.Read, false},
		{uses.DetailsClientID, uses.OwnSoftware, acl.Write, true},
		{uses.DetailsClientID, "librdkafka", acl.Read, true},
	} {
		who := *user("a", c.clientID)
		who.Software = c.software
		for _, who := range []uses.Client{who, merged(who)} {
			r := newRig(t, MaxBytes)
			what := r.reading("orders")
			what.Operation = c.op
			r.Note(nil, &who, what, 1)
			if got, rows := r.topic("orders"), r.ask(uses.Query{Topic: "orders"}).Rows; (got.LastMs != 0) != c.used || len(rows) != 1 {
				t.Errorf("%+v: got %+v and %+v", c, got, rows)
			}
		}
	}
}

func TestHiddenViewKeepsItsSourceInDoubt(t *testing.T) {
	all := []uses.Topic{{Name: "a"}, {Name: "secret-view", ViewOf: "a"}, {Name: "secret"}, {Name: "b", ViewOf: "secret"}}
	got, hidden := visibleTopics(all, func(r acl.Resource) bool { return len(r.Name) == 1 })
	if !hidden || len(got) != 2 || got[0].Job == "" || got[1] != (uses.Topic{Name: "b"}) {
		t.Errorf("got %+v", got)
	}
}

func TestCrashKeepsTheTimeBeforeIt(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.pass(day)
	r.clock.Advance(14 * time.Second)
	r.start()

	gaps := r.ask(uses.Query{}).Gaps
	if len(gaps) != 2 || gaps[0].BeforeMs != 0 || gaps[1].BeforeMs != day.Milliseconds() || gaps[1].ToMs-gaps[1].FromMs != 14_000 {
		t.Errorf("got %+v", gaps)
	}
}
