//go:build kafka && linux

package docs

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// shellPrelude makes the blocks share one shell's functions and variables. With $crash_at, the sluice command of that number
// in a block is preceded by a crash of broker 3, which starts again with the file that it has.
const shellPrelude = `
unset SLUICE_BOOTSTRAP_SERVER
. ./shell.state
trap '{ declare -f roll; declare -p SLUICE_BOOTSTRAP_SERVER SLUICE_COMMAND_CONFIG; } > shell.state 2> /dev/null || true' EXIT
: > shell.calls
crash() {
  command sluice cluster wait --nodes 3 --healthy --timeout 2m
  kill -9 $(cat broker-3.pid)
  while kill -0 $(cat broker-3.pid) 2> /dev/null; do sleep 0.1; done
  sluice serve server-3.properties >> broker-3.log 2>&1 &
  echo $! > broker-3.pid
  command sluice cluster wait --nodes 3 --healthy --timeout 2m
  echo crashed
}
sluice() {
  [ "$1" != serve ] || exec sluice "$@"
  echo >> shell.calls
  [ "$(wc -l < shell.calls)" != "${crash_at-}" ] || crash >&2 < /dev/null
  command sluice "$@"
}
`

// inRoll is the number of the command of the guide's roll that follows the restart of the first broker.
const inRoll = 4

// operator follows the manual.
type operator struct {
	*applications
	guide string
}

func (o operator) page(name string) string {
	text, err := os.ReadFile(filepath.Join(root, "docs", name))
	o.must(err)
	return string(text)
}

// block returns the first block of a page that contains a text.
func (o operator) block(page, text string) string {
	blocks := parseBlocks(page)
	i := slices.IndexFunc(blocks, func(b block) bool { return strings.Contains(b.script, text) })
	if i < 0 {
		o.t.Fatalf("no block has %q", text)
	}
	return blocks[i].script
}

func (o operator) step(text string) string { return o.block(o.guide, text) }

// wayBack returns the commands with which the guide undoes a step.
func (o operator) wayBack(step int) (script string) {
	paragraph := regexp.MustCompile(`(?m)^\*\*Way back:.*`).FindAllString(o.guide, -1)[step-1]
	for _, command := range regexp.MustCompile("`((?:roll|sluice|unset) [^`]*)`").FindAllStringSubmatch(paragraph, -1) {
		script += command[1] + "\n"
	}
	return script
}

func (o operator) run(script string, expect ...string) {
	o.t.Helper()
	began := time.Now()
	first, _, _ := strings.Cut(script, "\n")
	block{page: first, script: shellPrelude + script, expect: expect}.run(o.t, o.dir, "")
	o.t.Logf("%3.0f s: %.100s", time.Since(began).Seconds(), strings.ReplaceAll(script, "\n", "; "))
}

// runWithCrash also requires that every application still works, and that nothing was denied so far.
func (o operator) runWithCrash(at int, script string, expect ...string) {
	o.t.Helper()
	o.run(fmt.Sprintf("crash_at=%d; %s", at, script), append([]string{"crashed"}, expect...)...)
	o.check()
}

func (o operator) check() {
	o.t.Helper()
	o.awaitWork(users...)
	o.requireNoDenial()
}

func (o operator) requireNoDenial() {
	o.t.Helper()
	for _, node := range []string{"1", "2", "3"} {
		if events := regexp.MustCompile(`.*"denial".*`).FindAllString(o.read("audit-"+node+".log"), 10); events != nil {
			o.t.Fatalf("broker %s has denied:\n%s", node, strings.Join(events, "\n"))
		}
	}
}

// TestSecureARunningCluster takes the cluster of operate/deploy.md through security/running-cluster.md: forward, all the way
// back, and forward again. compat/suites/clients/securing runs it.
func TestSecureARunningCluster(t *testing.T) {
	if os.Getenv("SLUICE_KAFKA_JARS") == "" {
		t.Skip("compat/run securing runs this test")
	}
	if !inOwnNetwork(t) {
		return
	}
	o := operator{applications: newApplications(t, guideDir(t))}
	o.guide = o.page("security/running-cluster.md")

	o.deploy()
	o.restart(false, users...)
	o.requireClearText(true, 19092, 19093, 19096)
	o.run(o.block(o.page("security/setup.md"), "openssl req"))
	o.run(o.step("roll()") + o.step("add_port()"))
	o.openSecuredPort()

	// The stored ACLs must not keep an open broker down.
	o.run(o.step("acl create") + o.wayBack(2) + "sluice acl create --principal alice --operation read --topic orders")
	o.runWithCrash(inRoll, o.wayBack(1))
	o.runWithCrash(1, "sluice topic list", "orders")
	o.openSecuredPort()

	o.moveClients()
	o.grant()
	o.closeOldPort()

	// A new instance needs no more than the old one has used.
	o.restart(true, users...)
	o.check()
	o.requireClearText(false, 19095, 19093, 19097)
	o.requireAllRecords()
	o.requireDenials()
}

// deploy gives each broker a registry and an audit log.
func (o operator) deploy() {
	o.write("shell.state", "")
	page := o.page("operate/deploy.md")
	o.run(o.block(page, "configure()") + `for i in 1 2 3; do
		printf '%s\n' sluice.schema.registry.listeners=localhost:19$((i - 1))96 sluice.audit.log.file=audit-$i.log >> server-$i.properties
	done`)
	o.run(o.block(page, "sluice serve"))
	o.run(`for topic in payments totals clicks orders payroll; do sluice -b localhost:19092 topic create $topic -p 3; done
		sluice -b localhost:19092 queue create jobs -p 3`)

	schema, err := o.registry("", false).CreateSchema(o.t.Context(), "jobs-value", sr.Schema{Schema: orderSchema})
	if err != nil || schema.ID != 1 {
		o.t.Fatalf("the first schema has the id %d: %v", schema.ID, err)
	}
}

func (o operator) openSecuredPort() { o.runWithCrash(inRoll, o.step("roll both")) }

func (o operator) moveClients() {
	// The dead letters of this queue have the anonymous user as their author.
	o.run("sluice queue create mails; for user in " + strings.Join(users, " ") + "; do openssl rand -hex 16 > $user.password; done")
	o.runWithCrash(3, strings.Replace(o.step("acl create"), "admin alice", "admin "+strings.Join(users, " "), 1))

	o.restart(true, "orders")
	o.restart(false, "orders")
	o.runWithCrash(1, o.step("--open"), "ANONYMOUS")
	for _, user := range users {
		o.restart(true, user)
	}
	o.check()

	moved := time.Now()
	o.restart(true, users...)
	o.check()
	o.run(fmt.Sprintf(`open=$(sluice cluster usage --open --since %dms); echo "$open"; ! grep -q ANONYMOUS <<< "$open"`, time.Since(moved).Milliseconds()/2))
}

func (o operator) grant() {
	o.run(o.step("acl suggest"))
	o.t.Log(o.read("acls.yaml"))
	o.runWithCrash(2, o.step("--dry-run"), "denies no client")

	end := o.step("--principal '*' --yes")
	o.runWithCrash(1, end)
	o.run(regexp.MustCompile(`sluice acl create .*`).FindString(o.guide))
	o.run("sluice topic describe payroll --command-config clicks.properties")
	o.run(end)
}

func (o operator) closeOldPort() {
	o.run(o.step("take-over"), "ANONYMOUS")
	o.runWithCrash(inRoll, o.step("roll secured"))

	o.runWithCrash(inRoll, o.wayBack(5))
	o.restart(false, "orders", "schemas")
	o.restart(true, "orders", "schemas")

	o.run(o.step("roll secured"))
	o.run("sluice config lint server-1.properties; sluice cluster health -o json > health.json", "0 warnings")
	if health := o.read("health.json"); strings.Contains(health, "author") {
		o.t.Errorf("health reports a problem of authors or authorizers:\n%s", health)
	}
}

// requireClearText looks at these ports of all brokers. Without clear text, no other port may have any either.
func (o operator) requireClearText(want bool, ports ...uint16) {
	seen := capture(o.t, secretText, func() {
		o.awaitWork(users...)
		o.awaitWork(users...)
	})
	for _, port := range ports {
		var sum traffic
		for broker := range uint16(3) {
			sum.packets += seen[port+100*broker].packets
			sum.withText += seen[port+100*broker].withText
		}
		o.t.Logf("ports like %d: %+v", port, sum)
		if sum.packets == 0 || (sum.withText > 0) != want {
			o.t.Errorf("ports like %d have %+v; clear text is expected: %t", port, sum, want)
		}
	}

	for port, counts := range seen {
		if !want && counts.withText > 0 {
			o.t.Errorf("port %d carries clear text: %+v", port, counts)
		}
	}
}

// requireAllRecords stops the applications, and compares their counts with the topics.
func (o operator) requireAllRecords() {
	o.stop("payments")
	o.stop("orders")
	payments, orders := o.count("done payments"), o.count("done orders")
	o.await(distinctJobs, orders)
	o.run(fmt.Sprintf(`total() { sluice consume totals -e --read-committed -f '%%k %%v\n' | awk '{ n[$1] = $2 } END { for (k in n) s += n[k]; print s }'; }
		until [ "$(total)" -ge %d ]; do sleep 1; done
		echo "counted $(total) $(sluice consume payments -e --read-committed | wc -l) $(sluice consume orders -e | wc -l) records"`, payments),
		fmt.Sprintf("counted %d %[1]d %d records", payments, orders))

	for _, user := range users {
		o.stop(user)
		o.t.Logf("%s has done %d units of work", user, o.count("done "+user))
	}
	o.requireNoDenial()
}

// requireDenials has each user try what only others, or nobody, have done.
func (o operator) requireDenials() {
	unused := map[string][]string{
		"payments": {"consume payments -e", "topic delete payments --yes"},
		"totals":   {"produce payments", "consume totals -e"},
		"clicks":   {"consume clicks -g orders -n 1", "topic delete clicks --yes"},
		"orders":   {"consume jobs -e", "topic create more"},
		"worker":   {"produce jobs", "consume orders -e"},
		"schemas":  {"consume orders -e", "user delete admin --yes"},
	}
	for user, commands := range unused {
		for _, command := range append(commands, "produce payroll", "consume payroll -e") {
			o.run(fmt.Sprintf("echo record | sluice %s --command-config %s.properties || echo refused", command, user), "AUTHORIZATION_FAILED", "refused")
		}
	}

	_, err := o.registry("schemas", true).CreateSchema(o.t.Context(), "payroll-value", sr.Schema{Schema: orderSchema})
	if response := new(sr.ResponseError); !errors.As(err, &response) || response.StatusCode != http.StatusForbidden {
		o.t.Errorf("a schema for another topic: %v", err)
	}
	o.run(`for port in 19{0,1,2}9{2,6}; do if (: > /dev/tcp/localhost/$port) 2> /dev/null; then echo "port $port is open"; exit 1; fi; done`)
}
