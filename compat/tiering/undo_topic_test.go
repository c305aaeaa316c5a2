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

// undoOneTopic follows the manual's steps for a deleted and then for a trimmed topic, on three brokers that keep running.
func undoOneTopic(t *testing.T, server *seaweed.Server) {
	blocks := backupPageBlocks(t, "I deleted a topic or records by mistake", 3)
	r := startOn(t, 3, "", append(server.Settings("production"), keepObjects, tieredByDefault, "sluice.remote.upload.interval.ms=1000")...)
	r.Sluice("cluster wait --nodes 3")
	r.Sluice("topic create other -p 1")
	r.Sluice("topic create orders -p 1 -c retention.ms=86400000")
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
			r.Produce("orders", end, end+50)
			end += 50
			r.awaitUploadedTo("orders", int64(end))
			copyPrefix(t, server, "production", copied)
		}

		temp := startOn(t, 1, "", server.Settings(copied)...)
		variables := []string{"TEMP=" + temp.Servers(), "BEFORE=" + before, "SLUICE_BOOTSTRAP_SERVER=" + r.Servers()}
		if out := runScript(t, blocks[1], variables...); regexp.MustCompile(`not restored:.*orders`).MatchString(out) {
			t.Errorf("after %s the restore printed:\n%s", mistake, out)
		}
		if trimmed {
			r.Sluice("topic delete orders --yes")
		}
		runScript(t, blocks[2], variables...)
		temp.killAll()

		r.Holds("orders", 0, end)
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
	r.Holds("other", 0, 2)
	r.Healthy()
}
