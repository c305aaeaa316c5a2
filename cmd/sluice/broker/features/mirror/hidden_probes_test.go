package mirror

import (
	"slices"
	"strings"
	"testing"
)

func TestProbesFollowEachAlternative(t *testing.T) {
	for pattern, want := range map[string]string{
		`.*`:                    "?",
		`^shop\..*`:             "shop.?",
		`^shop\..*$|^stock-\d+`: "shop.? stock-?",
		`^(a|b)\.(in|out).+`:    "a.in? a.out? b.in? b.out?",
		`^orders$|shop-.*`:      "orders shop-?",
		`shop-.*|.*-dlq`:        "? shop-?",
		`(eu-)?shop.*`:          "?",
		`(?i)shop.*`:            "?",
		`shop[a-z]`:             "shop?",
	} {
		got := strings.Fields(strings.ReplaceAll(strings.Join(probes(pattern), " "), probeSuffix, "?"))
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", pattern, got, want)
		}
	}
}
