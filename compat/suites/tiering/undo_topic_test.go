package tiering

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// backupPageBlocks returns the code blocks in a section of the page on backups.
func backupPageBlocks(t *testing.T, heading string, want int) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/backup-and-migration/backup.md")
	site.Must(t, err)
	_, section, _ := strings.Cut(string(page), "## "+heading)
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range regexp.MustCompile("(?s)```(?:sh|text)\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) != want {
		t.Fatalf("%q has %d blocks, want %d", heading, len(blocks), want)
	}
	return blocks
}

// runScript runs commands of the manual on the binary, and returns their output.
func runScript(t *testing.T, script string, variables ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), site.Patience)
	defer cancel()

	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", `sluice() { "$BINARY" "$@"; }`+"\n"+script)
	cmd.Env = slices.Concat(os.Environ(), variables, []string{"BINARY=" + cluster.Binary(t)})
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s%v\n%s%s", script, err, out, &stderr)
	}
	return string(out)
}

// startSecured starts three brokers that need a login and enforce ACLs. It returns the flags of a super user's login.
func startSecured(t *testing.T, settings ...string) (r *rig, login []string) {
	const password = "long-enough-for-the-secret-of-the-peers"
	file := filepath.Join(t.TempDir(), "password")
	site.Must(t, os.WriteFile(file, []byte(password), 0o600))

	r = startOn(t, 3, "", append(settings,
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"sluice.bootstrap.scram=SCRAM-SHA-512=[name=admin,password="+password+"]", "sluice.peer.secret.file="+file,
		withAuthorizer, "super.users=User:admin")...)
	login = []string{"--user", "admin", "--password-file", file}
	r.Site = r.With(login...)
	r.ClientOpts = []kgo.Opt{kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism())}
	return r, login
}

// underLoad writes numbers to a topic with one partition until its result is called, which returns their count.
func (r *rig) underLoad(topic string) (stop func() int) {
	producer, written := r.Connect(), make(chan int)
	var stopped atomic.Bool
	go func() {
		n := 0
		for ; !stopped.Load(); n++ {
			if err := producer.ProduceSync(r.T.Context(), &kgo.Record{Topic: topic, Value: fmt.Append(nil, n)}).FirstErr(); err != nil {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		written <- n
	}()

	stop = sync.OnceValue(func() int {
		stopped.Store(true)
		return <-written
	})
	r.T.Cleanup(func() { stop() })
	return stop
}

// undoOneTopic runs the manual's commands on three secured brokers, while a producer writes to another topic: for a
// deleted topic, and then for a trim of the restored one.
func undoOneTopic(t *testing.T, server *seaweed.Server) {
	blocks := backupPageBlocks(t, "I deleted a topic or records by mistake", 4)
	r, login := startSecured(t, append(server.Settings("production"), keepObjects, tieredByDefault, "sluice.remote.upload.interval.ms=1000")...)
	run := func(script string, variables ...string) string {
		variables = append(variables, "SLUICE_BOOTSTRAP_SERVER="+r.Servers(), "LOGIN="+strings.Join(login, " "))
		return runScript(t, `sluice() { "$BINARY" "$@" $LOGIN --timeout 2m; }`+"\n"+script, variables...)
	}

	r.Sluice("cluster wait --nodes 3")
	r.Sluice("topic create other -p 1 -r 3")
	r.Sluice("topic create orders -p 3 -r 3 -c retention.ms=86400000")
	stop := r.underLoad("other")
	for p := range 3 {
		r.Sluice(fmt.Sprint("produce orders -p ", p), site.Numbers(0, 5000)...)
	}
	r.Sluice("consume orders -g billing -o start -n 400")
	want, positions := r.records("orders"), r.positions("billing", "orders")
	if len(want) != 15_000 || len(positions) == 0 {
		t.Fatalf("the topic has %d records, and the group is at %v", len(want), positions)
	}
	ends := map[string]int64{"orders-0": 5000, "orders-1": 5000, "orders-2": 5000}
	requireRestored := func(topic string) {
		t.Helper()
		if got := r.records(topic); !slices.Equal(got, want) {
			t.Errorf("%s has %d records, which differ from the %d of before", topic, len(got), len(want))
		}
		if got := r.positions("billing", topic); !maps.Equal(got, positions) {
			t.Errorf("the group is at %v in %s, want %v", got, topic, positions)
		}
		r.Expect(0, `(?s)"replicas": 3.*"86400000"`, "topic describe -o json "+topic)
		if anonymous := r.With().Try("consume -e --timeout 2s " + topic); anonymous.Status == 0 || anonymous.Stdout != "" {
			t.Errorf("a client without a login has read %s: %+v", topic, anonymous)
		}
	}

	r.awaitBackedUp(ends)
	r.mistake("topic delete orders --yes")
	run(blocks[0] + blocks[1])
	requireRestored("orders")
	run(blocks[0] + blocks[1]) // A repetition changes nothing.

	r.awaitBackedUp(ends)
	_, before := r.mistake("topic trim orders --to end --yes")
	if listed := run(blocks[2], "BEFORE="+before); !strings.Contains(listed, " 15000 ") {
		t.Errorf("the dry run lists no backup with all records:\n%s", listed)
	}
	requireRestored("orders-restored")

	for p := range 3 {
		r.Sluice(fmt.Sprint("produce orders -k key -H trace=1 -p ", p), site.Numbers(5000, 5100)...)
		run("cd $DIR\n"+strings.Replace(blocks[3], "-p 0", fmt.Sprint("-p ", p), 1), "END=5000", "DIR="+t.TempDir())
	}
	newer := r.records("orders")
	joined := slices.Sorted(slices.Values(r.records("orders-restored")))
	if len(newer) != 300 || !slices.Equal(joined, slices.Sorted(slices.Values(slices.Concat(want, newer)))) {
		t.Errorf("the joined topic has %d records, which differ from the %d restored and %d newer ones", len(joined), len(want), len(newer))
	}

	r.Holds("other", 0, stop())
	r.Sluice("remote verify")
	r.Healthy()
}
