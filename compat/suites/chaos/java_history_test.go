package chaos

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/history"
)

// cleanJavaOutput has two plain records, a committed and an aborted transaction, and a copy.
const cleanJavaOutput = `send 1 plain 0 -1 1/0/0
send 1 plain 0 -1 1/0/1
acked 1 plain 0 0 1/0/0
acked 1 plain 0 1 1/0/1
assigned 2 plain 0 -1 -
read 2 plain 0 0 1/0/0
read 2 plain 0 1 1/0/1
commit 2 plain 0 2 -
committed 2 plain 0 2 -
ask 0 - 0 0 -
latest 0 plain 0 2 -
group-offset 0 plain 0 2 -
txn-begin 3 - 0 0 -
txn-send 3 input 0 -1 3/0/0
txn-acked 3 input 0 0 3/0/0
txn-commit 3 - 0 0 -
txn-committed 3 - 0 0 -
txn-begin 3 - 0 0 -
txn-send 3 input 0 -1 3/1/0
txn-aborted 3 - 0 0 -
txn-read 4 input 0 0 3/0/0
txn-begin 5 - 0 0 -
txn-send 5 input-copy 0 -1 5/0/0/3/0/0
txn-commit 5 - 0 0 -
end 0 plain 0 2 -
stored 0 plain 0 0 1/0/0
stored 0 plain 0 1 1/0/1
txn-end 0 input 0 4 -
txn-stored 0 input 0 0 3/0/0
txn-end 0 input-copy 0 2 -
txn-stored 0 input-copy 0 0 5/0/0/3/0/0
finished 0 - 0 0 -
`

func readJavaOutput(output string) (found []history.Violation, failures []string) {
	h := newJavaHistory()
	for line := range strings.Lines(output) {
		h.add(strings.TrimSpace(line))
	}
	found = h.check()
	return found, h.failures
}

// TestJavaHistory changes one line of a clean output at a time, so that no kind of event can miss its checker unnoticed.
func TestJavaHistory(t *testing.T) {
	if found, failures := readJavaOutput(cleanJavaOutput); len(found)+len(failures) > 0 {
		t.Fatalf("the clean output has the violations %v and the failures %q", found, failures)
	}

	for _, c := range []struct{ rule, line, changed string }{
		{"lost", "stored 0 plain 0 1 1/0/1\n", ""},
		{"hole", "stored 0 plain 0 0 1/0/0\n", ""},
		{"resumed late", "read 2 plain 0 0 1/0/0\n", ""},
		{"end back", "latest 0 plain 0 2", "latest 0 plain 0 1"},
		{"commit lost", "group-offset 0 plain 0 2", "group-offset 0 plain 0 -1"},
		{"lost", "txn-stored 0 input 0 0 3/0/0\n", ""},
		{"moved", "txn-acked 3 input 0 0", "txn-acked 3 input 0 1"},
		{"aborted read", "txn-read 4 input 0 0 3/0/0", "txn-read 4 input 0 2 3/1/0"},
		{"not copied", "txn-stored 0 input-copy 0 0 5/0/0/3/0/0\n", ""},
	} {
		found, _ := readJavaOutput(strings.Replace(cleanJavaOutput, c.line, c.changed, 1))
		if !slices.ContainsFunc(found, func(v history.Violation) bool { return v.Rule == c.rule }) {
			t.Errorf("with %q in place of %q, %q is not among %v", c.changed, c.line, c.rule, found)
		}
	}

	for _, output := range []string{
		"failed 0 - 0 0 member: KafkaException\n" + cleanJavaOutput,
		"unknown 0 - 0 0 -\n" + cleanJavaOutput,
		strings.TrimSuffix(cleanJavaOutput, "finished 0 - 0 0 -\n"),
	} {
		if _, failures := readJavaOutput(output); len(failures) != 1 {
			t.Errorf("want one failure, got %q for:\n%s", failures, output)
		}
	}
}
