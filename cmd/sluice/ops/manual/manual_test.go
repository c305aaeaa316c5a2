package manual

import (
	"embed"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/docs"
)

func TestMain(m *testing.M) {
	Files, Changelog = docs.Files, sluice.Changelog
	os.Exit(m.Run())
}

func TestFind(t *testing.T) {
	cases := map[string]string{
		"recover": "operate/recover", "operate/recover#corruption": "operate/recover", "docs/operate/recover.md": "operate/recover",
		"recovery": "reference/recovery", "TLS": "security/tls", "docs/tls.md": "security/tls",
		"queues": "develop/queues", "docs/queues.md": "develop/queues", "CHANGELOG.md": changelogName,
	}
	pages, err := Pages()
	if len(pages) < 60 {
		t.Fatalf("found %d pages: %v", len(pages), err)
	}
	for _, p := range pages {
		cases[p.Name] = p.Name
	}
	for name, want := range cases {
		if p, err := Find(name); p.Name != want {
			t.Errorf("Find(%q) = %q, %v; want %q", name, p.Name, err, want)
		}
	}
	for name, hint := range map[string]string{"bakup": `did you mean "backup"?`, "../go.mod": "--search", "": "--search"} {
		if _, err := Find(name); ops.KindOf(err) != ops.NotFound || !strings.Contains(err.Error(), hint) {
			t.Errorf("Find(%q): %v, want not found with %q", name, err, hint)
		}
	}
}

func TestSearch(t *testing.T) {
	for query, want := range map[string]string{
		"backup": "backup-and-migration/backup", "retention": "develop/topics", "monitoring": "operate/monitor", "TLS": "security/tls",
		"add broker": "operate/maintain", "compaction": "develop/topics", "dead letter": "develop/queues", "socket.send.buffer.bytes": "reference/",
	} {
		matches, _, err := Search(query)
		if len(matches) == 0 || !strings.HasPrefix(matches[0].Name, want) {
			t.Errorf("Search(%q) = %v, %v; want %s first", query, matches, err, want)
		}
		for _, m := range matches {
			if strings.HasPrefix(m.Name, "contributing/") {
				t.Errorf("Search(%q) finds %s", query, m.Name)
			}
		}
	}
	for _, query := range []string{" ", strings.Repeat("a ", maxWords+1)} {
		if _, _, err := Search(query); ops.KindOf(err) != ops.Invalid {
			t.Errorf("Search(%q): %v, want invalid", query, err)
		}
	}
}

func TestTextLinksToNames(t *testing.T) {
	text, err := Page{Name: "operate/monitor"}.Text("/m/")
	for _, want := range []string{"](/m/reference/cluster#readiness)", "](/m/operate/kubernetes)", "monitoring/alerts.yaml` in the repository)"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q: %v\n%s", want, err, text)
		}
	}
}

// TestChangelog checks that a user with only the binary reaches the upgrade steps, and that they stay out of the search.
func TestChangelog(t *testing.T) {
	for name, want := range map[string]string{"operate/upgrade": "](/m/reference/changelog", changelogName: "](/m/operate/upgrade)"} {
		if text, err := (Page{Name: name}).Text("/m/"); !strings.Contains(text, want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
	matches, _, err := Search("recovery below level 5")
	if err != nil || slices.ContainsFunc(matches, func(m Match) bool { return m.Name == changelogName }) {
		t.Errorf("the search lists the changelog: %v, %v", matches, err)
	}
}

func TestWithoutManual(t *testing.T) {
	Files = embed.FS{}
	defer func() { Files = docs.Files }()
	if _, err := Find("tls"); ops.KindOf(err) != ops.NotFound || !strings.Contains(err.Error(), "without the manual") {
		t.Errorf("got %v", err)
	}
}
