package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
)

// apiTable lists what is served, as the request table says.
func apiTable() (string, error) {
	t := newTable("key", "API", "versions", "may wait", "ACL")
	for _, row := range api.Supported {
		versions := fmt.Sprintf("%d–%d", row.Min, row.Max)
		if row.Min == row.Max {
			versions = strconv.Itoa(int(row.Min))
		}
		if row.Shown != row.Min {
			versions += fmt.Sprintf(" (advertised from %d)", row.Shown)
		}
		if row.TwoPhase > row.Max {
			versions += fmt.Sprintf(" (%d with `transaction.two.phase.commit.enable`)", row.TwoPhase)
		}
		waits := ""
		if row.MayBlock {
			waits = "yes"
		}
		t.row(strconv.Itoa(int(row.Key)), row.Name, versions, waits, row.ACL)
	}
	return t.String(), nil
}

// gapsTable is the table of the list that lies beside the handlers.
func gapsTable() (string, error) {
	text, err := os.ReadFile(filepath.Join(root, "cmd", "sluice", "broker", "api", "GAPS.md"))
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "|") {
			b.WriteString(line)
		}
	}
	if b.Len() == 0 {
		return "", fmt.Errorf("GAPS.md holds no table")
	}
	return b.String(), nil
}
