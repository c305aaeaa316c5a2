package manifest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/grants"
)

// EncodeSuggestion returns a file that has the sorted grants, after the notes as comments.
func EncodeSuggestion(all []grants.Grant, notes []string) ([]byte, error) {
	var out bytes.Buffer
	for _, line := range slices.Concat([]string{`Suggested ACLs. Review them, then run "sluice apply -f FILE", which deletes no ACL.`}, notes) {
		fmt.Fprintln(&out, comment(line))
	}

	f := &File{}
	var entries [][]grants.Grant
	for i, g := range all {
		f.acls = append(f.acls, grant{Binding: g.Binding})
		previous := all[max(i-1, 0)].Binding
		previous.Operation = g.Operation
		if i == 0 || previous != g.Binding {
			entries = append(entries, nil)
		}
		entries[len(entries)-1] = append(entries[len(entries)-1], g)
	}

	var root yaml.Node
	if err := root.Encode(map[string][]*aclEntry{"acls": f.aclEntries()}); err != nil {
		return nil, err
	}
	for i, entry := range root.Content[1].Content {
		entry.HeadComment = reviewOf(entries[i])
	}
	err := WriteYAML(&out, &root)
	return out.Bytes(), err
}

// reviewOf returns the comment for the grants of one entry. A reason that applies only to some operations names them.
func reviewOf(entry []grants.Grant) string {
	var reasons []string
	operations := make(map[string][]string)
	for _, g := range entry {
		for _, reason := range g.Review {
			if operations[reason] == nil {
				reasons = append(reasons, reason)
			}
			operations[reason] = append(operations[reason], g.Operation.String())
		}
	}

	var lines []string
	for _, reason := range reasons {
		mark := "REVIEW"
		if some := operations[reason]; len(some) < len(entry) {
			mark += " " + strings.Join(some, ", ")
		}
		lines = append(lines, comment(mark+": "+reason))
	}
	return strings.Join(lines, "\n")
}

// comment returns one line of a comment, whatever the text has.
func comment(text string) string {
	return strings.TrimSpace("# " + notInYAML.Replace(wording.Escape(text)))
}

var notInYAML = strings.NewReplacer("\ufeff", `\ufeff`, "\ufffe", `\ufffe`, "\uffff", `\uffff`)
