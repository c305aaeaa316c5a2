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
	var reviews [][]string // for each entry
	for i, g := range all {
		f.acls = append(f.acls, grant{Binding: g.Binding})
		previous := all[max(i-1, 0)].Binding
		previous.Operation = g.Operation
		if i == 0 || previous != g.Binding {
			reviews = append(reviews, nil)
		}
		for _, reason := range g.Review {
			if line, last := comment("REVIEW: "+reason), &reviews[len(reviews)-1]; !slices.Contains(*last, line) {
				*last = append(*last, line)
			}
		}
	}

	var root yaml.Node
	if err := root.Encode(map[string][]*aclEntry{"acls": f.aclEntries()}); err != nil {
		return nil, err
	}
	for i, entry := range root.Content[1].Content {
		entry.HeadComment = strings.Join(reviews[i], "\n")
	}
	err := WriteYAML(&out, &root)
	return out.Bytes(), err
}

// comment returns one line of a comment, whatever the text has.
func comment(text string) string {
	return strings.TrimSpace("# " + notInYAML.Replace(wording.Escape(text)))
}

var notInYAML = strings.NewReplacer("\ufeff", `\ufeff`, "\ufffe", `\ufffe`, "\uffff", `\uffff`)
