package view

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// TestMemo holds the memo against a list with an entry for each offset. Offsets are few, so that spans touch.
func TestMemo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const size = 60
		match := rapid.SliceOfN(rapid.Bool(), size, size).Draw(t, "match")
		seen := make([]bool, size)
		m, start := memo{}, 0
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			from := rapid.IntRange(start, size-1).Draw(t, "from")
			to := rapid.IntRange(from, size).Draw(t, "to")
			switch rapid.IntRange(0, 9).Draw(t, "op") {
			default:
				m.learn(kafkaproto.Offset(from), kafkaproto.Offset(to), runsOf(match, from, to))
				for i := from; i < to; i++ {
					seen[i] = true
				}
			case 8:
				if rapid.Bool().Draw(t, "thin") {
					m.thin()
				}
			case 9:
				m.drop(kafkaproto.Offset(from))
				start = from
			}
			checkMemo(t, &m, match, seen, start)
		}
	})
}

// runsOf gives a run for each match.
func runsOf(match []bool, from, to int) []run {
	var all []run
	for i := from; i < to; i++ {
		if match[i] {
			all = append(all, run{kafkaproto.Offset(i), kafkaproto.Offset(i)})
		}
	}
	return all
}

func checkMemo(t *rapid.T, m *memo, match, seen []bool, start int) {
	runs := 0
	for i, s := range m.spans {
		runs += len(s.runs)
		if s.from >= s.to || i > 0 && m.spans[i-1].to >= s.from {
			t.Fatalf("spans are out of order: %+v", m.spans)
		}
	}
	if runs != m.runs {
		t.Fatalf("%d runs are counted as %d", runs, m.runs)
	}
	for off := start; off < len(match); off++ {
		at, known, until := m.next(kafkaproto.Offset(off))
		for i := off; i < min(int(at), len(match)); i++ {
			if match[i] || !seen[i] {
				t.Fatalf("next(%d) is %d, which leaves out %d", off, at, i)
			}
		}
		for i := at; known && i < until; i++ {
			if !seen[i] {
				t.Fatalf("next(%d) is %d, known up to %d, but for %d", off, at, until, i)
			}
		}
		if until <= at {
			t.Fatalf("next(%d) is %d, %v, up to %d", off, at, known, until)
		}
		r, known := m.below(kafkaproto.Offset(off + 1))
		if known && r.last <= kafkaproto.Offset(off) { // there is nothing behind r.last, or from r.first on
			if r.last >= r.first && !match[r.last] {
				t.Fatalf("below(%d) is %+v, which is no match", off+1, r)
			}
			for i := max(int(max(r.last+1, r.first)), start); i <= off; i++ {
				if match[i] || !seen[i] {
					t.Fatalf("below(%d) is %+v, which leaves out %d", off+1, r, i)
				}
			}
		}
	}
}

func TestMemoIsBounded(t *testing.T) {
	var m memo
	for i := kafkaproto.Offset(0); i < 3*maxRuns; i++ {
		m.learn(100*i, 100*i+100, []run{{100*i + i%50, 100*i + i%50}})
	}
	if m.runs > maxRuns || m.runs < maxRuns/8 {
		t.Errorf("%d runs", m.runs)
	}
}

func FuzzState(f *testing.F) {
	s := state{start: 3, source: 5, epoch: 2, exact: true}
	s.ends[0] = end{mark: 30, seen: 40}
	s.memo.learn(5, 20, []run{{6, 7}, {12, 12}})
	s.memo.learn(30, 40, nil)
	f.Add(s.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := parseState(b)
		if err != nil {
			return
		}
		if again, err := parseState(got.append(nil)); err != nil || string(again.append(nil)) != string(got.append(nil)) {
			t.Fatalf("%+v is read as %+v, %v", got, again, err)
		}
		got.memo.next(got.start)
		got.memo.below(got.memo.end())
		got.memo.drop(got.memo.end() / 2)
	})
}
