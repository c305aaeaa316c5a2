package console

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/web/httpapi"
	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// operation is one input, as each interface that offers the operation takes it. No row may change what another row sees.
type operation struct {
	// command has its arguments separated by spaces. A + stands for a space inside an argument.
	command, stdin string
	// dialog is a path, and form has the fields that are posted to it. Without fields the dialog opens at its preview.
	dialog string
	form   []string
	// route is a method and a path, which get dry_run=true.
	route, body string
	manifest    string

	refused bool
	// warned lists the interfaces that render the refusal as a warning, because scripts rely on their acceptance.
	warned []string
	// want is a pattern that every response must match, in any case.
	want string
	// wantJSON replaces it for a plan of the HTTP API, which has fields instead of sentences.
	wantJSON string
}

// outcome is what one interface has made of an operation.
type outcome struct {
	face, text string
	refused    bool
}

func (op operation) outcomes(c *site.Site, s *visitor) (all []outcome) {
	command := func(face, stdin string, args ...string) {
		r := c.Exec(stdin, append(args, "-b", c.Servers())...)
		all = append(all, outcome{face: face, text: r.Stdout + r.Stderr, refused: r.Status != 0})
	}
	if op.command != "" {
		args := strings.Fields(op.command)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "+", " ")
		}
		command("command", op.stdin, args...)
	}
	if op.manifest != "" {
		command("apply", op.manifest, "apply", "-f", "-", "--dry-run")
	}

	if op.dialog != "" {
		method := http.MethodPost
		if op.form == nil {
			method = http.MethodGet
		}
		page := s.send(method, op.dialog, op.form)
		_, content, _ := strings.Cut(page.body, "<main")
		page.body = content
		all = append(all, outcome{face: "console", text: page.text(), refused: page.status != http.StatusOK})
	}
	if op.route != "" {
		all = append(all, op.callAPI(s))
	}
	return all
}

func (op operation) callAPI(s *visitor) outcome {
	method, path, _ := strings.Cut(op.route, " ")
	req, err := http.NewRequest(method, s.base+"/api/v1"+path+"?dry_run=true", strings.NewReader(op.body))
	site.Must(s.t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := s.client.Do(req)
	site.Must(s.t, err)
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	site.Must(s.t, err)
	text := fmt.Sprint(string(body), resp.Header["Sluice-Deletes"], resp.Header["Sluice-Warning"])
	return outcome{face: "API", text: strings.ReplaceAll(text, `\"`, `"`), refused: resp.StatusCode >= http.StatusBadRequest}
}

func TestInterfacesAgreeInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, s := startForOperations(t)
		for _, op := range append(operations(c), aclDeletion(s)) {
			all := op.outcomes(c, s)
			if len(all) < 2 {
				t.Errorf("%+v compares nothing", op)
			}

			for _, got := range all {
				want := op.want
				if got.face == "API" {
					want = cmp.Or(op.wantJSON, want)
				}
				refused := op.refused && !slices.Contains(op.warned, got.face)
				if got.refused != refused || !regexp.MustCompile("(?is)"+want).MatchString(got.text) {
					t.Errorf("%s: the %s has refused=%t; want %t and %q:\n%.600s", cmp.Or(op.command, op.dialog), got.face, got.refused, refused, want, got.text)
				}
			}
		}
		requireRows(t, operations(c))
	})
}

var (
	dialogRoute = regexp.MustCompile(`"(/[^"]*)":\s+(?:\w+\()?serveDialog\(`)
	wildcard    = regexp.MustCompile(`\{\w+\}`)
)

// requireRows fails for a dialog of the console or a change of the HTTP API that has no row.
func requireRows(t *testing.T, rows []operation) {
	source, err := os.ReadFile("../../../cmd/sluice/web/console/routes.go")
	site.Must(t, err)
	dialogs := dialogRoute.FindAllStringSubmatch(string(source), -1)
	if len(dialogs) != strings.Count(string(source), "serveDialog(") || len(dialogs) == 0 {
		t.Fatalf("the table of dialogs has changed its form: %d are recognized", len(dialogs))
	}

	var patterns []string
	for _, m := range dialogs {
		patterns = append(patterns, m[1])
	}
	for _, route := range httpapi.Routes() {
		if !strings.HasPrefix(route.Pattern, http.MethodGet) {
			patterns = append(patterns, strings.Replace(route.Pattern, "/api/v1", "", 1))
		}
	}

	for _, pattern := range patterns {
		matcher := regexp.MustCompile("^" + wildcard.ReplaceAllString(pattern, "[^/]+") + `($|\?)`)
		if !slices.ContainsFunc(rows, func(op operation) bool { return matcher.MatchString(op.dialog) || matcher.MatchString(op.route) }) {
			t.Errorf("%s needs a row in same_plan_rows_test.go", pattern)
		}
	}
}
