package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// crawl visits one page of each route that links lead to.
func crawl(s *visitor, visit func(document)) {
	seen := map[string]bool{"/": true}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		d := s.get(queue[0])
		visit(d)
		for _, m := range links.FindAllStringSubmatch(d.body, -1) {
			if route := routeOf(m[1]); !seen[route] {
				seen[route], queue = true, append(queue, html.UnescapeString(m[1]))
			}
		}
	}
}

var topicAndQuery = regexp.MustCompile(`^(/topic)s/[^/?]+|\?.*`)

func routeOf(path string) string { return topicAndQuery.ReplaceAllString(path, "$1") }

func startDemo(t *testing.T) (s *visitor, bootstrap string) {
	file := filepath.Join(t.TempDir(), "ready.json")
	cmd := exec.Command(cluster.Binary(t), "dev", "--demo", "--port", "0", "--ready-file", file)
	var output bytes.Buffer
	cmd.Stderr = &output
	site.Must(t, cmd.Start())
	t.Cleanup(func() {
		site.Must(t, cmd.Process.Signal(os.Interrupt))
		if err := cmd.Wait(); err != nil || !strings.Contains(output.String(), "Web console: http://") {
			t.Errorf("sluice dev: %v\n%s", err, &output)
		}
	})
	var ready struct {
		Bootstrap string
		HTTP      []string
	}
	eventually(t, func() string {
		text, err := os.ReadFile(file)
		return fmt.Sprint(cmp.Or(err, json.Unmarshal(text, &ready)))
	}, "<nil>")
	return newVisitor(t, ready.HTTP[0]), ready.Bootstrap
}

func TestDemo(t *testing.T) {
	t.Parallel()
	s, bootstrap := startDemo(t)
	s.get("/topics/payments").want(200, "avro ·", `"method":"`)
	s.get("/topics/payments?values=hex").want(200, "00 00 00 00 04")
	s.get("/topics/shipments").want(200, "protobuf ·", `"warehouse":"`)
	s.get("/topics/orders/lookup?key=order-1000").want(200, "3 versions", `latest {"status":"shipped"`)
	s.get("/topics/ledger").want(200, "An open transaction hides").lacks("refund")
	checkCommandsDecode(t, bootstrap)
	s.await("/", "analytics", "Produced")
	for _, order := range []string{"size", "rate", "partitions"} {
		s.await("/topics?sort="+order, "Produced orders indexed")
	}
	s.await("/topics/payments/groups", "billing", "nightly-report").lacks("analytics")
	s.await("/queues/detail?name=mailer", "@1 mailer")

	b := newBrowser(t, s.base)
	checkSchemas(s, b)
	crawl(s, func(d document) {
		if d.status != http.StatusConflict { // A group with members cannot be deleted.
			d.want(200)
		}
		b.open(d.path)
		b.inspect("demo" + strings.ReplaceAll(routeOf(d.path), "/", "-"))
	})
	s.get("/transactions").want(200, "ledger-writer Prepared").follow("Commit").submit().want(200, "Committed")
	s.await("/topics/ledger", "refund")
}

func checkCommandsDecode(t *testing.T, bootstrap string) {
	schemas := filepath.Join(cluster.Root(), "cmd/sluice/internal/demo/schemas")
	for _, c := range []struct {
		args, dir, want string
		fails           bool
	}{
		{args: "consume payments -n 1", dir: schemas, want: `,"cents":`},
		{args: "consume shipments -n 1 -J", dir: schemas, want: `\"weight_grams\":`},
		{args: "consume payments -n 1", want: `,"currency":"EUR"}`},
		{args: "consume orders -n 1", dir: schemas, want: `{"status":`},
		{args: "get payments order-1000", dir: schemas, want: `{"order":"order-1000",`},
		{args: "get shipments order-1000 --history", dir: schemas, want: `{"order":"order-1000",`},
		{args: "get shipments order-1000 -o json", dir: schemas, want: `\"warehouse\"`},
		{args: "consume payments -n 1", dir: t.TempDir(), want: "cannot decode with schema 4", fails: true},
		{args: "consume payments -n 1 --keep-undecodable", dir: t.TempDir(), want: "\x00\x00\x00\x00\x04"},
	} {
		out, err := exec.Command(cluster.Binary(t), append(strings.Fields(c.args), "-b", bootstrap, "--schema-dir", c.dir)...).CombinedOutput()
		if (err != nil) != c.fails || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v: %q", c.args, err, out)
		}
	}
}
