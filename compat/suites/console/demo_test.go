package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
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

var topicAndQuery = regexp.MustCompile(`^(/topic)s/[^/?]+|[?#].*`)

func routeOf(path string) string { return topicAndQuery.ReplaceAllString(path, "$1") }

var measuredRates = regexp.MustCompile(`Consumed [1-9][\d.]*/s over .* Produced [1-9][\d.]*/s over`)

func startDemo(t *testing.T, args ...string) (s *visitor, bootstrap string) {
	file := filepath.Join(t.TempDir(), "ready.json")
	cmd := exec.Command(cluster.Binary(t), append([]string{"dev", "--demo", "--ready-file", file}, args...)...)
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
	s, bootstrap := startDemo(t, "--port", "0")
	s.get("/topics/payments").want(200, "avro ·", `"method":"`)
	s.get("/topics/payments?values=hex").want(200, "00 00 00 00 04")
	s.get("/topics/shipments").want(200, "protobuf ·", `"warehouse":"`)
	s.get("/topics/orders/lookup?key=order-1000").want(200, "3 versions", `latest {"status":"shipped"`)
	s.get("/topics/ledger").want(200, "refund")
	checkCommandsDecode(t, bootstrap)
	s.await("/", "analytics", "Produced")
	for _, order := range []string{"size", "rate", "partitions"} {
		s.await("/topics?sort="+order, "Produced orders indexed")
	}
	s.await("/topics/payments/groups", "billing", "nightly-report").lacks("analytics")
	s.await("/queues/detail?name=emails", "@1 emails")
	s.await("/queues/detail?name=invoices", "Replay")

	s.await("/topics/orders/groups", "orders.eu header('region') = 'eu' eu-tax")
	s.await("/groups/detail?name=nightly-report", "Stopped. The group has no members", "Last commit", " ago")
	s.await("/topics/__consumer_offsets?filter=nightly-report", `{"type":"offset commit","group":"nightly-report","topic":"payments"`, `{"offset":10,`)
	s.get("/brokers").want(200, "127.0.0.1:").lacks("[::]")
	s.get("/security/acls").want(200, "User:eu-tax Allow Read")
	s.post("/security/acls/create", "principal=ada", "role=producer", "resource=ordres").want(200, `did you mean "orders"`, `No SCRAM user is named "ada"`)

	b := newBrowser(t, s.base)
	checkSchemas(s, b)
	crawl(s, func(d document) {
		if d.status != http.StatusConflict { // A group with members cannot be deleted.
			d.want(200)
		}
		b.open(d.path)
		b.inspect("demo" + strings.ReplaceAll(routeOf(d.path), "/", "-"))
	})
	site.Eventually(t, func() error {
		if page := s.get("/groups/detail?name=billing").text(); !measuredRates.MatchString(page) {
			return fmt.Errorf("no rates in: %.3000s", page)
		}
		return nil
	})
	s.get("/transactions").want(200, "ledger-writer Prepared").follow("Commit").submit().want(200, "Committed")
}

func TestDemoAvoidsPortsInUse(t *testing.T) {
	var held []string
	for _, port := range []string{":9092", ":8080"} {
		// A port that is in use already may be free when the demo starts: brokers of other tests take 8080 by default.
		if l, err := net.Listen("tcp", "127.0.0.1"+port); err == nil {
			held = append(held, port)
			t.Cleanup(func() { site.Must(t, l.Close()) })
		}
	}
	s, bootstrap := startDemo(t)
	for _, port := range held {
		if strings.HasSuffix(bootstrap, port) || strings.HasSuffix(s.base, port) {
			t.Fatalf("the demo claims %s and %s", bootstrap, s.base)
		}
	}
	s.await("/topics", "orders")
}

func checkCommandsDecode(t *testing.T, bootstrap string) {
	schemas := filepath.Join(cluster.Root(), "cmd/sluice/cli/internal/demo/schemas")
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
