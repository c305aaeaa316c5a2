package tiering

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// backupPageBlocks returns the code blocks in a section of the page on backups.
func backupPageBlocks(t *testing.T, heading string, want int) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/backup-and-migration/backup.md")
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

// copyPrefix does the work of the manual's aws s3 sync.
func copyPrefix(t *testing.T, server *seaweed.Server, from, to string) {
	t.Helper()
	c, err := minio.New(strings.TrimPrefix(server.Endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(seaweed.KeyID, seaweed.Secret, ""), Region: "us-east-1",
	})
	site.Must(t, err)

	for item := range c.ListObjects(t.Context(), seaweed.Bucket, minio.ListObjectsOptions{Prefix: from + "/", Recursive: true}) {
		site.Must(t, item.Err)
		source := minio.CopySrcOptions{Bucket: seaweed.Bucket, Object: item.Key}
		target := minio.CopyDestOptions{Bucket: seaweed.Bucket, Object: to + strings.TrimPrefix(item.Key, from)}
		_, err := c.CopyObject(t.Context(), target, source)
		site.Must(t, err)
	}
}

// undoSteps are the manual's steps that bring a topic back to a running cluster.
type undoSteps struct {
	t      *testing.T
	live   *rig
	server *seaweed.Server
	blocks []string
}

// restore starts the temporary broker on a copy of the prefix. It must have the topic's offsets from 0 to end.
func (u undoSteps) restore(copied, before, topic string, end int) *rig {
	t := u.t
	temp := startOn(t, 1, "", u.server.Settings(copied)...)
	out := runScript(t, strings.ReplaceAll(u.blocks[1], "orders", topic), "TEMP="+temp.Servers(), "BEFORE="+before)
	described := regexp.MustCompile(fmt.Sprintf(`IN-SYNC +START +END .*\n +0 +1 +1 +1 +0 +%d `, end))
	if regexp.MustCompile(`not restored:.* `+topic).MatchString(out) || !described.MatchString(out) {
		t.Fatalf("the restore of %s printed:\n%s", copied, out)
	}
	return temp
}

// save returns the lines that the manual saves of the live topic.
func (u undoSteps) save() []string {
	t := u.t
	script := `cd "$DIR"` + "\n" + u.blocks[2] + "cat saved.jsonl"
	out := runScript(t, script, "DIR="+t.TempDir(), "SLUICE_BOOTSTRAP_SERVER="+u.live.Servers())
	return slices.Collect(strings.Lines(out))
}

// mirrorBack copies a topic and its view or dead-letter topic, and stops the temporary broker.
func (u undoSteps) mirrorBack(temp *rig, topic, companion string) {
	script := strings.NewReplacer("--topics orders", "--topics '"+topic+"|"+companion+"'", "orders", topic).Replace(u.blocks[3])
	runScript(u.t, script, "TEMP="+temp.Servers(), "SLUICE_BOOTSTRAP_SERVER="+u.live.Servers())
	temp.killAll()
}

// undoOneTopic follows the manual's steps on three brokers that keep running and have a schema: for a deleted topic that a
// producer recreates, for a trimmed one that is protected afterwards, and for a deleted queue.
func undoOneTopic(t *testing.T, server *seaweed.Server) {
	settings := slices.Concat(fast, server.Settings("production"), []string{keepObjects, tieredByDefault, "sluice.remote.upload.interval.ms=1000"})
	r := &rig{Site: site.StartWithRegistry(t, 3, settings...)}
	steps := undoSteps{t: t, live: r, server: server, blocks: backupPageBlocks(t, "I deleted a topic or records by mistake", 4)}
	r.Sluice("cluster wait --nodes 3")
	r.Sluice("topic create other -p 1")
	r.Sluice("topic create orders -p 1 -c retention.ms=86400000")
	r.Sluice("topic create orders.all -c view.source=orders -c view.filter=offset>=0")
	r.Sluice("schema register other-value - --type avro", `"string"`)
	r.Produce("orders", 0, 1000)
	r.Sluice("consume orders -g billing -o start -n 400")

	end := 1000
	for round, mistake := range []string{"topic delete orders --yes", "topic trim orders --to end --yes"} {
		trimmed, copied := round == 1, fmt.Sprint("undo-", round)
		for range 2 {
			r.awaitPlan(map[string]int64{"orders-0": int64(end)})
		}
		_, before := r.mistake(mistake)
		copyPrefix(t, server, "production", copied)
		if trimmed {
			r.Sluice("topic alter orders -c sluice.deletion.protection=true")
			r.Produce("orders", end, end+50)
			end += 50
			r.awaitUploadedTo("orders", int64(end))
		} else {
			r.Sluice("produce orders -p 0", site.Numbers(0, 50)...)
			r.awaitUploadedTo("orders", 50)
		}
		copyPrefix(t, server, "production", copied)

		temp := steps.restore(copied, before, "orders", end)
		if saved := steps.save(); len(saved) != 50 {
			t.Errorf("after %s the steps saved %d records, want 50", mistake, len(saved))
		}
		if trimmed {
			r.Sluice("topic alter orders -c sluice.deletion.protection=false")
		}
		r.Sluice("topic delete orders --yes")
		steps.mirrorBack(temp, "orders", "orders.all")

		r.Holds("orders", 0, end)
		r.Holds("orders.all", 0, end)
		offsets, err := kadm.NewClient(r.Connect()).FetchOffsets(t.Context(), "billing")
		if at, _ := offsets.Lookup("orders", 0); err != nil || at.At != 400 {
			t.Errorf("after %s the group is at %d, want 400: %v", mistake, at.At, err)
		}
		r.Expect(0, `(?s)"replicas": 3.*"86400000"`, "topic describe orders -o json")
		r.Produce("orders", end, end+1)
		end++
		r.Produce("other", round, round+1)
	}
	r.awaitUploadedTo("orders", int64(end))

	steps.undoQueue()
	r.Holds("other", 0, 2)
	r.Expect(0, "other-value", "schema list")
	r.Healthy()
}

func (u undoSteps) undoQueue() {
	r := u.live
	r.Sluice("queue create jobs -p 1")
	r.Produce("jobs", 0, 10)
	for range 2 {
		r.awaitPlan(map[string]int64{"jobs-0": 10})
	}
	_, before := r.mistake("queue delete jobs --force --yes")
	copyPrefix(u.t, u.server, "production", "undo-queue")

	u.mirrorBack(u.restore("undo-queue", before, "jobs", 10), "jobs", "dlq.jobs")
	r.Sluice("topic alter dlq.jobs -c remote.storage.enable=true")
	r.Sluice("topic set-replicas dlq.jobs 3 --wait")
	r.Expect(0, `jobs +Empty +10 +0 +dlq.jobs`, "queue list")
	r.Expect(0, lines(site.Numbers(0, 10)), "consume jobs --share -g jobs -n 10 -q")
}
