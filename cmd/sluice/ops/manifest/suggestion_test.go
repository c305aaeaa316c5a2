package manifest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/grants"
	"github.com/sluicelog/sluice/controller/acl"
)

func TestSuggestionKeepsTextAsText(t *testing.T) {
	const entry = "- {principal: x, topic: '*', operations: [All]}"
	for _, name := range []string{
		"plain", "a\n  " + entry, "a\r" + entry, "a\u0085" + entry, "a\u2028" + entry, "\x1b[2J\u202e", "a # b", `"'`, "*a", "&a", "!!binary YQ==",
		"null", "~", "true", "0x10", " a ", "a\n", "\ta", "---", "<<", "a: b", "\x00", "\ufeff", "\uffff", strings.Repeat("long ", 200),
	} {
		b := acl.Binding{
			Type: acl.TypeGroup, Name: name, Pattern: acl.Literal, Principal: "User:" + name, Host: "*", Operation: acl.Read, Permission: acl.Allow,
		}
		second, third := b, b
		second.Operation = acl.Delete
		third.Pattern = acl.Prefixed
		all := []grants.Grant{{Binding: b}, {Binding: second}, {Binding: third, Review: []string{name}}}

		data, err := EncodeSuggestion(all, []string{name})
		if err != nil {
			t.Fatal(err)
		}
		f, err := Parse("suggestion", bytes.NewReader(data))
		if err != nil || len(f.acls) != len(all) {
			t.Fatalf("%q: %v\n%s", name, err, data)
		}
		for i, g := range f.acls {
			if g.Binding != all[i].Binding {
				t.Errorf("%q is read as %s", name, g.Binding)
			}
		}

		before, after, _ := strings.Cut(string(data), "# REVIEW:")
		if !strings.Contains(before, "[Read, Delete]") || !strings.Contains(after, "prefixed: true") {
			t.Errorf("%q: the mark is not before its entry:\n%s", name, data)
		}
		if strings.ContainsFunc(string(data), func(r rune) bool { return r != '\n' && wording.IsControl(r) }) {
			t.Errorf("%q: the file has control characters: %q", name, data)
		}
	}
}

func TestSuggestionForOtherParsersAndReviewers(t *testing.T) {
	read := acl.Binding{Type: acl.TypeGroup, Name: "=", Pattern: acl.Literal, Principal: "User:a", Host: "*", Operation: acl.Read, Permission: acl.Allow}
	settings := read
	settings.Operation = acl.DescribeConfigs

	data, err := EncodeSuggestion([]grants.Grant{{Binding: read, Review: []string{"Both."}}, {Binding: settings, Review: []string{"One.", "Both."}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`group: "="`, "# REVIEW: Both.", "# REVIEW DescribeConfigs: One."} {
		if !strings.Contains(string(data), want) {
			t.Errorf("%q is not in:\n%s", want, data)
		}
	}
}
