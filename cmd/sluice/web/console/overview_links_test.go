package console

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

func TestFindingsLinkToTheirPages(t *testing.T) {
	for kind, want := range map[string][]string{
		"transaction_open": {"/docs/develop/transactions", "/transactions"}, "disk_full": {"/docs/operate/troubleshoot"}, "new": {"/docs/reference/health"},
	} {
		var got []string
		for _, l := range finding(cluster.Symptom{Kind: kind, Text: "text"}).Links {
			got = append(got, l.URL)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s links to %q, want %q", kind, got, want)
		}
	}
}
