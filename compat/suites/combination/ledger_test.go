package combination

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
)

var (
	sample = partition{"t", 0}
	epoch  = time.Unix(1_000_000, 0)
)

// sampleLedger has these writes at offsets 0 to 5. Those at even offsets match the filter.
//
//	a=0  b=1  a=2  b=tombstone  c=4 (aborted)  d=5 (unknown)
func sampleLedger(r rules) *ledger {
	l := newLedger()
	l.rules[sample.topic] = r
	for i, key := range []string{"a", "b", "a", "b", "c", "d"} {
		l.add(&write{
			record: record{fmt.Sprint(i), key, fmt.Sprint(i), int64(i)}, partition: sample, outcome: acknowledged, sent: epoch, matches: i%2 == 0,
		})
	}
	writes := l.writes[sample]
	writes[3].value, writes[4].outcome, writes[5].outcome = "", aborted, unknown
	return l
}

func faultsOf(found []violation) (faults []fault) {
	for _, v := range found {
		faults = append(faults, v.fault)
	}
	return faults
}

func TestLedger(t *testing.T) {
	const age = time.Minute
	compact := rules{compact: true, tombstoneLife: age}
	trim := func(l *ledger, _ *reading) { l.trim(sample, 2) }
	lose := func(l *ledger, _ *reading) { l.lose(sample, 1, 3) }
	restore := func(l *ledger, _ *reading) { *l = *l.below(map[partition]int64{sample: 2}) }
	view := func(_ *ledger, r *reading) { r.view = true }
	lift := func(after time.Duration) func(*ledger, *reading) {
		return func(l *ledger, _ *reading) { l.adopt(sample.topic, rules{tombstoneLife: age}, epoch.Add(after)) }
	}
	lagged := rules{compact: true, compactionLag: time.Second, tombstoneLife: time.Second}
	for name, c := range map[string]struct {
		rules  rules
		read   []int
		start  int64
		change func(*ledger, *reading)
		want   []fault
	}{
		"complete":                  {read: []int{0, 1, 2, 3}},
		"unknown write present":     {read: []int{0, 1, 2, 3, 5}},
		"hole":                      {read: []int{0, 2, 3}, want: []fault{missing}},
		"log start without a rule":  {read: []int{1, 2, 3}, start: 1, want: []fault{missing}},
		"aborted":                   {read: []int{0, 1, 2, 3, 4}, want: []fault{phantom}},
		"duplicate":                 {read: []int{0, 1, 2, 3, 3}, want: []fault{altered}},
		"moved":                     {read: []int{0, 1, 2, 3}, change: func(_ *ledger, r *reading) { r.records[3].offset++ }, want: []fault{altered}},
		"changed":                   {read: []int{0, 1, 2, 3}, change: func(_ *ledger, r *reading) { r.records[3].value = "x" }, want: []fault{altered}},
		"never written":             {read: []int{0, 1, 2, 3, 5}, change: func(_ *ledger, r *reading) { r.records[4].id = "x" }, want: []fault{phantom}},
		"trimmed":                   {read: []int{2, 3}, start: 2, change: trim},
		"trimmed too far":           {read: []int{3}, start: 3, change: trim, want: []fault{missing}},
		"trim undone":               {read: []int{1, 2, 3}, start: 1, change: trim, want: []fault{returned}},
		"listed as lost":            {read: []int{1, 2}, start: 1, change: lose},
		"lost but listed as kept":   {read: []int{1}, start: 1, change: lose, want: []fault{missing}},
		"restored":                  {read: []int{0, 1}, change: restore},
		"restored too little":       {read: []int{0}, change: restore, want: []fault{missing}},
		"restored beyond its end":   {read: []int{0, 1, 2}, change: restore, want: []fault{phantom}},
		"replaced beyond the end":   {rules: compact, read: []int{1}, change: restore, want: []fault{missing}},
		"expired":                   {rules: rules{retention: age}, start: 6},
		"expired early":             {rules: rules{retention: age + 1}, read: []int{1, 2, 3}, start: 1, want: []fault{missing}},
		"old hole":                  {rules: rules{retention: age}, read: []int{0, 1, 3}, want: []fault{missing}},
		"over the size":             {rules: rules{retentionBytes: 5 * maxRecordBytes}, read: []int{1, 2, 3}, start: 1},
		"under the size":            {rules: rules{retentionBytes: 5 * maxRecordBytes}, read: []int{2, 3}, start: 2, want: []fault{missing}},
		"acked":                     {rules: rules{acked: true}, read: []int{3}, start: 3},
		"hole in a queue":           {rules: rules{acked: true}, read: []int{3}, start: 2, want: []fault{missing}},
		"compacted":                 {rules: compact, read: []int{2}},
		"latest value compacted":    {rules: compact, read: []int{3}, want: []fault{missing}},
		"deleted key is back":       {rules: compact, read: []int{1, 2}, want: []fault{returned}},
		"tombstone removed early":   {rules: rules{compact: true, tombstoneLife: age + 1}, read: []int{2}, want: []fault{missing}},
		"compacted within the lag":  {rules: rules{compact: true, compactionLag: age + 1}, read: []int{1, 2, 3}, want: []fault{missing}},
		"compacted before a change": {rules: lagged, read: []int{2}, change: lift(time.Second)},
		"compacted after a change":  {rules: lagged, read: []int{1, 2, 3}, change: lift(time.Second - 1), want: []fault{missing}},
		"key back after a change":   {rules: lagged, read: []int{1, 2}, change: lift(time.Second), want: []fault{returned}},
		"view":                      {read: []int{0, 2}, change: view},
		"view skips a match":        {read: []int{0}, change: view, want: []fault{missing}},
		"view shows another record": {read: []int{0, 1, 2}, change: view, want: []fault{phantom}},
		"tombstone replaced during the reading": {rules: compact, read: []int{1, 2, 5}, change: func(l *ledger, r *reading) {
			l.writes[sample][5].key, r.records[2].key = "b", "b"
		}},
		"replaced by an aborted value": {
			rules: compact, change: func(l *ledger, _ *reading) { l.writes[sample][4].key = "a" }, want: []fault{missing},
		},
		"a loss does not cover a reused offset": {read: []int{1, 2}, want: []fault{missing}, change: func(l *ledger, r *reading) {
			lose(l, r)
			l.add(&write{record: record{"new", "e", "new", 3}, partition: sample, outcome: acknowledged})
		}},
	} {
		l, r := sampleLedger(c.rules), reading{partition: sample, start: c.start, end: 6, began: epoch.Add(age), ended: epoch.Add(age)}
		for _, i := range c.read {
			r.records = append(r.records, l.writes[sample][i].record)
		}
		if c.change != nil {
			c.change(l, &r)
		}
		if got := l.check(r); !slices.Equal(faultsOf(got), c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// TestQueueLedger checks which records a group must receive. queuecheck has the tests of its own rules.
func TestQueueLedger(t *testing.T) {
	at := func(offset int) queuecheck.Position { return queuecheck.Position{Offset: int64(offset)} }
	type parts struct {
		*ledger
		*groupRules
		*queueHistory
	}
	malformed := func(p parts) { p.writes[sample][3].malformed, p.rejectMalformed = true, true }
	bury := func(p parts) {
		p.letters = []letter{{DeadLetter: queuecheck.DeadLetter{Position: at(3), Group: "g", Deliveries: 5}}}
	}
	promote := func(p parts) { p.promoted = epoch.Add(3500 * time.Millisecond) }
	for name, c := range map[string]struct {
		accepted []int // one each second
		change   func(parts)
		want     int
	}{
		"drained":                   {accepted: []int{0, 1, 2, 3}},
		"unknown write delivered":   {accepted: []int{0, 1, 2, 3, 5}},
		"dropped":                   {accepted: []int{0, 1, 2}, want: 1},
		"aborted write delivered":   {accepted: []int{0, 1, 2, 3, 4}, want: 1},
		"read_uncommitted":          {accepted: []int{0, 1, 2, 3, 4}, change: func(p parts) { p.readsAborted = true }},
		"filtered":                  {accepted: []int{0, 2}, change: func(p parts) { p.filtered = true }},
		"filter ignored":            {accepted: []int{0, 1, 2}, change: func(p parts) { p.filtered = true }, want: 1},
		"trimmed":                   {accepted: []int{0, 2, 3}, change: func(p parts) { p.trim(sample, 2) }},
		"letter without a copy":     {accepted: []int{0, 1, 2}, change: bury},
		"letter lacks its copy":     {accepted: []int{0, 1, 2}, change: func(p parts) { bury(p); p.copies = true }, want: 2},
		"malformed time":            {accepted: []int{0, 1, 2}, change: func(p parts) { bury(p); malformed(p) }},
		"malformed time, no letter": {accepted: []int{0, 1, 2}, change: malformed, want: 1},
		"malformed time, delivered": {accepted: []int{0, 1, 2, 3}, change: func(p parts) { bury(p); malformed(p) }, want: 1},
		"repeat":                    {accepted: []int{0, 1, 2, 3, 1}, want: 1},
		"repeat after a promotion":  {accepted: []int{0, 1, 2, 3, 1}, change: promote},
		"repeat of a deleted record": {accepted: []int{0, 1, 2, 3, 1}, want: 1, change: func(p parts) {
			promote(p)
			p.starts = []queuecheck.LogStart{{Position: at(2), Seen: epoch.Add(3 * time.Second)}}
		}},
	} {
		p := parts{sampleLedger(rules{acked: true}), &groupRules{Group: queuecheck.Group{Name: "g", DeliveryLimit: 5}, topic: sample.topic}, &queueHistory{}}
		p.writes[sample][3].value = "3"
		for i, offset := range c.accepted {
			now := epoch.Add(time.Duration(i) * time.Second)
			p.deliveries = append(p.deliveries, &queuecheck.Delivery{
				Position: at(offset), Group: "g", Value: fmt.Sprint(offset), Requested: now, Received: now, Ack: queuecheck.Accept, AckSent: now, Confirmed: now,
			})
		}
		if c.change != nil {
			c.change(p)
		}
		if got := p.checkQueue(*p.groupRules, *p.queueHistory); len(got) != c.want {
			t.Errorf("%s: got %v, want %d violations", name, got, c.want)
		}
	}
}
