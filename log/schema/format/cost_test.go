package format

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestParseCostCoversDensePatterns(t *testing.T) {
	const garbage = 4 // The estimate is of the memory that is in use at once.
	optional := func(n int) (pattern string) {
		for i := range n {
			pattern += fmt.Sprintf("%c?", 0x100+2*i)
		}
		return "^" + pattern + "$"
	}
	repeat := strings.Repeat
	if _, err := Parse(JSON, `{"required":[]}`, nil); err != nil { // The library initializes once.
		t.Fatal(err)
	}

	for _, pattern := range []string{
		repeat(".", 4000), repeat("()", 2000), repeat("(?=a)", 800), repeat("a{0,99}", 100), "((" + repeat("a", 40) + "){10}){99}",
		repeat(`\PC`, 100), repeat(`\PC|`, 100), repeat(`(?i)\pL|`, 100),
		repeat(`\pL|`, 100), "[" + repeat(`\pL`, 100) + "]", repeat(`\pL`, 100) + "(?=a)", repeat(`\pL`, 100) + "(",
		`^(\pL{30}){30}$`, `^\pL{1,11}$`, optional(39), optional(490),
	} {
		quoted, _ := json.Marshal(pattern)
		for _, form := range []string{`{"pattern":%s}`, `{"items":[{"p\u0061tternProperties":{%s:{}}}],"required":[],"type":"x"}`} {
			text := fmt.Sprintf(form, quoted)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _ = Parse(JSON, text, nil) // A rejected schema counts too.
			runtime.ReadMemStats(&after)

			allocated, cost := int(after.TotalAlloc-before.TotalAlloc), ParseCost(JSON, text, nil)
			if allocated > garbage*cost {
				t.Errorf("%.70s allocates %d bytes, and its estimate is %d", text, allocated, cost)
			}
		}
	}
}

func TestPatternsMakeNoSchemaUnaffordable(t *testing.T) {
	text := `{"pattern":"` + strings.Repeat(`\\pL|`, 4000) + `"}`
	references := []Reference{{Name: "a", Text: text}, {Name: "b", Text: text}}
	if cost := ParseCost(JSON, text, references); cost != memory.MaxDecoded() {
		t.Errorf("the cost is %d, want %d", cost, memory.MaxDecoded())
	}
}

func TestHidingTheAnchorChangesNoMatch(t *testing.T) {
	for _, pattern := range []string{`^a?b$`, `^a$|^b$`, `(?i)^A`, `^\Qa|`, `b$`, ``} {
		plain, _ := compileRE2(pattern, 1, 1)
		hidden, err := compileRE2(pattern, maxPatternSize, 1)
		if err != nil || hidden.NumSubexp() != 1 {
			t.Fatal(hidden, err)
		}
		for _, text := range []string{"", "a", "b", "ab", "cab", "abc", "a|"} {
			if plain.MatchString(text) != hidden.MatchString(text) {
				t.Errorf("%s and %s disagree on %q", plain, hidden, text)
			}
		}
	}
}
