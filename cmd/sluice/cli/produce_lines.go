package cli

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

const lastLine = math.MaxInt64

// lineRange includes both ends. Lines count from 1.
type lineRange struct{ from, to int64 }

// lineSet is the value of --lines. Its ranges ascend, and do not touch.
type lineSet []lineRange

func parseLines(text string) (set lineSet, err error) {
	for item := range strings.SplitSeq(text, ",") {
		first, last, isRange := strings.Cut(item, "-")
		if !isRange {
			last = first
		}

		from, fromErr := strconv.ParseInt(first, 10, 64)
		to, toErr := strconv.ParseInt(cmp.Or(last, strconv.FormatInt(lastLine, 10)), 10, 64)
		if fromErr != nil || toErr != nil || from < 1 || to < from || (len(set) > 0 && from <= set[len(set)-1].to) {
			return nil, usagef("invalid --lines %q: expected ascending line numbers and ranges, such as 3,7-9,12-", text)
		}
		set = set.with(lineRange{from, to})
	}
	return set, nil
}

// with appends a range that follows all others.
func (s lineSet) with(r lineRange) lineSet {
	if last := len(s) - 1; last >= 0 && s[last].to == r.from-1 {
		s[last].to = r.to
		return s
	}
	return append(s, r)
}

func (s lineSet) has(line int64) bool {
	at, _ := slices.BinarySearchFunc(s, line, func(r lineRange, line int64) int { return cmp.Compare(r.to, line) })
	return at < len(s) && s[at].from <= line
}

// withRest appends the lines of another set that follow a line.
func (s lineSet) withRest(other lineSet, after int64) lineSet {
	for _, r := range other {
		if r.to > after {
			s = s.with(lineRange{max(r.from, after+1), r.to})
		}
	}
	return s
}

// String is the inverse of parseLines.
func (s lineSet) String() string {
	items := make([]string, len(s))
	for i, r := range s {
		items[i] = strconv.FormatInt(r.from, 10)
		if r.to == lastLine {
			items[i] += "-"
		} else if r.to > r.from {
			items[i] += "-" + strconv.FormatInt(r.to, 10)
		}
	}
	return strings.Join(items, ",")
}
