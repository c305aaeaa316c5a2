//go:build synctests

package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// The prompts outlast the delete delay. The objects stay until the answer, or until an hour after the last request.
func TestTopicRestoreKeepsObjectsAtItsPrompt(t *testing.T) {
	isolated(t, func(t *testing.T) {
		isolate.Extend(time.Hour)
		f := start(t, "sluice.durability=strict", "sluice.remote.url=file://"+t.TempDir(), "sluice.remote.owner.interval.ms=20000",
			"sluice.remote.delete.delay.ms=80000", "sluice.remote.upload.interval.ms=20000", "log.retention.check.interval.ms=20000")
		f.asked = true
		awaitOutput := func(pattern, line string) []string {
			t.Helper()
			want := regexp.MustCompile(pattern)
			for end := time.Now().Add(5 * time.Minute); ; time.Sleep(5 * time.Second) {
				r := f.run("", words(line)...)
				if found := want.FindStringSubmatch(r.out); found != nil {
					return found
				}
				if time.Now().After(end) {
					t.Fatalf("%s does not match %s:\n%s%s", line, pattern, r.out, r.errOut)
				}
			}
		}

		lines := map[string]string{}
		for _, topic := range []string{"deleted", "trimmed", "late", "declined"} {
			f.ok("", words("topic create -p 1 -c remote.storage.enable=true "+topic)...)
			f.ok("a\nb\nc\n", "produce", topic)
			backup := awaitOutput(`(?m)^(\d+) .* 0:0-3$`, "topic restore --dry-run "+topic)[1]
			lines[topic] = fmt.Sprintf("topic restore %s --backup %s --as new-%s", topic, backup, topic)
		}
		ask := func(topic string) (answer func(string) (code int, said string)) {
			in, out := io.Pipe()
			asking := f.background(in, words(lines[topic])...)
			t.Cleanup(func() { _ = out.Close() })
			asking.await("prompt", func(_, errOut string) bool { return strings.Contains(errOut, "Type yes") })
			return func(text string) (int, string) {
				writeTo(out, "%s\n", text)
				return asking.wait(), asking.errOut.String()
			}
		}

		f.ok("", words("topic restore --cancel --yes")...)
		f.ok("", words("topic delete deleted --yes")...)
		f.ok("", words("topic trim trimmed late declined --to end --yes")...)
		answers := map[string]func(string) (int, string){}
		for topic := range lines {
			answers[topic] = ask(topic)
		}
		if code, said := answers["declined"]("no"); code != exitFailed {
			t.Errorf("no: exit code %d: %s", code, said)
		}

		time.Sleep(5 * time.Minute)
		for _, topic := range []string{"deleted", "trimmed"} {
			if code, said := answers[topic]("yes"); code != 0 {
				t.Fatalf("%s: exit code %d: %s", topic, code, said)
			}
			if out := f.ok("", "consume", "-e", "new-"+topic); out != "a\nb\nc\n" {
				t.Errorf("%s came back as %q", topic, out)
			}
		}

		ended := time.Now()
		time.Sleep(59 * time.Minute)
		until, err := time.Parse(time.RFC3339, awaitOutput(`stay in the bucket until ([-\d]+T[:\d]+Z)`, "cluster health")[1])
		if err != nil || until.Sub(ended.Add(time.Hour)).Abs() > 20*time.Second {
			t.Errorf("health names %v (%v), want an hour after %v", until, err, ended)
		}

		time.Sleep(5 * time.Minute)
		if code, said := answers["late"]("yes"); code != exitFailed || !strings.Contains(said, "without some records of the confirmed plan") {
			t.Errorf("a late answer: exit code %d: %s", code, said)
		}
	})
}
