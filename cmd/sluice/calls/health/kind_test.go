package health

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the generated tables of the manual")

const manual = "../../../../docs/"

func TestGenerated(t *testing.T) {
	const name = manual + "reference/health.md"
	old, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	page := string(old)
	for _, s := range sections {
		begin := fmt.Sprintf("<!-- begin %s: made from the code by make generate -->\n", strings.ToLower(s.title))
		head, rest, _ := strings.Cut(page, begin)
		end := strings.Index(rest, "<!-- end ")
		if end < 0 {
			t.Fatalf("the page has no marks for %q", s.title)
		}
		page = head + begin + "| kind | severity | cause | remedy |\n| --- | --- | --- | --- |\n"
		for _, k := range s.kinds {
			page += fmt.Sprintf("| `%s` | %s | %s | %s |\n", k.Name, k.Severity, k.Cause, k.Remedy)
		}
		page += rest[end:]
	}
	if page == string(old) {
		return
	}
	if !*update {
		t.Fatal("docs/reference/health.md is not what the code says: run make generate")
	}
	if err := os.WriteFile(name, []byte(page), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestEveryKindHasAPage(t *testing.T) {
	for _, k := range kinds {
		if _, err := os.Stat(manual + k.Page + ".md"); err != nil {
			t.Errorf("%s: %v", k.Name, err)
		}
	}
}

func TestAnUndeclaredKindIsAPrivateError(t *testing.T) {
	p := Merge([]Problem{{Kind: "new", Text: "secret", Remedy: "secret"}})[0].For(Clients)
	if p.Severity != Error || strings.Contains(p.Text+p.Remedy, "secret") {
		t.Errorf("got %+v", p)
	}
}
