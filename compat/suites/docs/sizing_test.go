package docs

import (
	"go/constant"
	"go/token"
	"go/types"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestSizingExample calculates the sizing guide's example again, and compares its disks with the checklist's limits.
func TestSizingExample(t *testing.T) {
	// find returns the groups of each match in a page.
	find := func(page, pattern string) [][]string {
		text, err := os.ReadFile(filepath.Join(root, "docs/operate", page))
		if err != nil {
			t.Fatal(err)
		}

		matches := regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
		if len(matches) == 0 {
			t.Fatalf("%s has nothing that matches %s", page, pattern)
		}
		return matches
	}
	value := func(expression string) float64 {
		result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, "1.0 * "+strings.ReplaceAll(expression, "×", "*"))
		if err != nil {
			t.Fatalf("%s: %v", expression, err)
		}

		number, _ := constant.Float64Val(result.Value)
		return number
	}

	brokers := value(find("sizing.md", `The example needs (\d+) brokers`)[0][1])
	for _, sum := range find("sizing.md", `[|:] ([\d. ×+/]+) = ([\d.]+)( \|)?`) {
		result := value(sum[1])
		if math.Abs(result-value(sum[2])) > 0.05 {
			t.Errorf("%s is %.2f, not %s", sum[1], result, sum[2])
		}

		isBrokers := sum[3] != "" // Only those results have no unit.
		if isBrokers && result > brokers {
			t.Errorf("%s needs more than %v brokers", sum[1], brokers)
		}
	}

	space := find("sizing.md", `\| disk space \| \d+ TB \| ([\d.]+) / [\d.]+ / (\d+) =`)[0]
	percent := 100 * value(space[1]) / value(space[2]) / brokers
	if stated := find("sizing.md", `(\d+) % full`)[0][1]; math.Abs(percent-value(stated)) > 0.5 {
		t.Errorf("the disks are %.1f %% full, not %s %%", percent, stated)
	}
	for _, limit := range find("checklist.md", `(\d+) % or less in use`) {
		if percent > value(limit[1]) {
			t.Errorf("the disks are %.1f %% full, but the checklist wants %s", percent, limit[0])
		}
	}
}
