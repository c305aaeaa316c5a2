package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	benchmarkPage = "docs/reference/benchmarks.md"
	ratioChart    = "docs/reference/ratios.svg"
)

// comparisonHeader starts each table that compares Sluice with Kafka. Further columns may follow.
const comparisonHeader = "| load | unit | Sluice | Kafka | ratio |"

// moreIsBetter has the units that a comparison may use.
var moreIsBetter = map[string]bool{
	"records/s": true, "MB/s": true, "MiB/s": true,
	"p50 ms": false, "p99 ms": false, "s": false, "MB": false, "CPU ms": false,
}

// comparison is a row of the benchmark page.
type comparison struct {
	section, load, unit string
	sluice, kafka       float64
}

// ratio is above 1 if Sluice is better.
func (c comparison) ratio() float64 {
	if moreIsBetter[c.unit] {
		return c.sluice / c.kafka
	}
	return c.kafka / c.sluice
}

// formatRatio shows two digits, or more of a large ratio.
func formatRatio(ratio float64) string {
	switch {
	case ratio < 0.995:
		return fmt.Sprintf("%.2f", ratio)
	case ratio < 9.95:
		return fmt.Sprintf("%.1f", ratio)
	default:
		return fmt.Sprintf("%.0f", ratio)
	}
}

func cellsOf(row string) []string {
	cells := strings.Split(strings.TrimSuffix(strings.TrimPrefix(row, "|"), "|"), "|")
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}

var leadingFigure = regexp.MustCompile(`^[\d,.]+`)

// figureOf returns the number that starts a cell, or 0.
func figureOf(cell string) float64 {
	digits := leadingFigure.FindString(strings.Trim(cell, "*"))
	figure, err := strconv.ParseFloat(strings.ReplaceAll(digits, ",", ""), 64)
	if err != nil {
		return 0
	}
	return figure
}

// calculateRatios returns the page with each ratio calculated from its row, and those rows. A row without a figure of Kafka has no ratio.
func calculateRatios(page string) (string, []comparison, error) {
	var (
		all     []comparison
		section string
		inTable bool
	)

	lines := strings.Split(page, "\n")
	for i, line := range lines {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section = title
		}

		isRow := inTable && strings.HasPrefix(line, "|")
		inTable = isRow || strings.HasPrefix(line, comparisonHeader)
		if !isRow || strings.HasPrefix(line, "| ---") {
			continue
		}

		cells := cellsOf(line)
		if len(cells) < len(cellsOf(comparisonHeader)) {
			return "", nil, fmt.Errorf("line %d has too few cells", i+1)
		}
		if cells[3] == "" {
			continue
		}

		c := comparison{section: section, load: cells[0], unit: cells[1], sluice: figureOf(cells[2]), kafka: figureOf(cells[3])}
		if _, known := moreIsBetter[c.unit]; !known || c.sluice == 0 || c.kafka == 0 {
			return "", nil, fmt.Errorf("line %d needs a known unit and two figures above 0: %s", i+1, line)
		}

		cells[4] = formatRatio(c.ratio())
		lines[i] = strings.ReplaceAll("| "+strings.Join(cells, " | ")+" |", "  ", " ")
		all = append(all, c)
	}
	return strings.Join(lines, "\n"), all, nil
}

func readDocument(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func readComparisons(t *testing.T) (page string, all []comparison) {
	t.Helper()
	page, all, err := calculateRatios(readDocument(t, benchmarkPage))
	if err != nil {
		t.Fatalf("%s: %v", benchmarkPage, err)
	}
	if len(all) == 0 {
		t.Fatalf("%s has no table that starts with %s", benchmarkPage, comparisonHeader)
	}
	return page, all
}

// TestGeneratedRatios compares the ratios and their chart with the figures of the benchmark page.
func TestGeneratedRatios(t *testing.T) {
	page, all := readComparisons(t)

	for name, want := range map[string]string{benchmarkPage: page, ratioChart: drawRatios(all)} {
		if *update {
			if err := os.WriteFile(filepath.Join(root, filepath.FromSlash(name)), []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}

		if readDocument(t, name) != want {
			t.Errorf("%s does not match the figures: run make generate", name)
		}
	}
}

// TestSpeedTableRepeatsBenchmarks finds each row of the README's tables on the benchmark page.
func TestSpeedTableRepeatsBenchmarks(t *testing.T) {
	_, all := readComparisons(t)

	var rows []string
	for _, rest := range strings.Split(readDocument(t, "README.md"), "| Sluice | Kafka |\n")[1:] {
		table, _, _ := strings.Cut(rest, "\n\n")
		rows = append(rows, strings.Split(table, "\n")[1:]...)
	}
	if len(rows) == 0 {
		t.Fatal("the README has no table of Sluice and Kafka")
	}

	for _, row := range rows {
		cells := cellsOf(row)
		sluice := figureOf(cells[len(cells)-2])
		kafka := figureOf(cells[len(cells)-1])

		if !slices.ContainsFunc(all, func(c comparison) bool { return c.sluice == sluice && c.kafka == kafka }) {
			t.Errorf("%s does not have the figures of %s", benchmarkPage, row)
		}
	}
}

func TestCalculateRatios(t *testing.T) {
	const head = "## One\n\n" + comparisonHeader + " more |\n| --- | --- | --- | --- | --- | --- |\n"
	const other = "\n| a | b | c | d | e |\n"

	for row, want := range map[string]string{
		"| writes | records/s | 1,000 (900–1,100) | 2,000 | 7 | x |": "| writes | records/s | 1,000 (900–1,100) | 2,000 | 0.50 | x |",
		"| latency | p50 ms | 1.5 | 3 | | |":                         "| latency | p50 ms | 1.5 | 3 | 2.0 | |",
		"| start | s | 0.1 | 6.0 | | |":                              "| start | s | 0.1 | 6.0 | 60 | |",
		"| alone | MB/s | 121 | | | 2 |":                             "| alone | MB/s | 121 | | | 2 |",
	} {
		got, _, err := calculateRatios(head + row + "\n" + other)
		if err != nil || got != head+want+"\n"+other {
			t.Errorf("%s: got %q, %v; want the row %s", row, got, err, want)
		}
	}

	for _, row := range []string{"| writes | cores | 1 | 2 | | |", "| writes | s | over 89 | 2 | | |", "| writes | s |"} {
		if _, _, err := calculateRatios(head + row); err == nil {
			t.Errorf("%s was accepted", row)
		}
	}
}
