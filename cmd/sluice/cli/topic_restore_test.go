//go:build synctests

package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The prompts outlast the delete delay. The objects stay until the answer, or until the hold has expired.
func TestTopicRestoreKeepsObjectsAtItsPrompt(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "sluice.durability=strict", "sluice.remote.url=file://"+t.TempDir(), "sluice.remote.owner.interval.ms=2000",
			"sluice.remote.delete.delay.ms=8000", "sluice.remote.upload.interval.ms=2000", "log.retention.check.interval.ms=2000")
		f.asked = true
		awaitOutput := func(pattern, line string) []string {
			t.Helper()
			want := regexp.MustCompile(pattern)
			for end := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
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
		awaitLoss := func(topic string) { awaitOutput(`not restored: .*offsets 0 to 2`, lines[topic]+" --dry-run") }

		deletedID := awaitOutput(`(?m)^\d+ +\S+ +(\S+) `, "topic restore deleted --dry-run")[1]
		f.ok("", words("topic delete deleted --yes")...)
		f.ok("", words("topic trim trimmed late declined --to end --yes")...)
		answers := map[string]func(string) (int, string){}
		for topic := range lines {
			answers[topic] = ask(topic)
		}
		if code, said := answers["declined"]("no"); code != exitFailed {
			t.Errorf("no: exit code %d: %s", code, said)
		}
		if r := f.run("no\n", words(lines["trimmed"])...); r.code != exitFailed { // It must leave the hold of the first command.
			t.Errorf("no to a second command: exit code %d: %s", r.code, r.errOut)
		}
		awaitLoss("declined")

		time.Sleep(time.Minute)
		f.failsWith("remote prune --yes --topic-id="+deletedID, exitConflict, "a restore is running")
		for _, topic := range []string{"deleted", "trimmed"} {
			if code, said := answers[topic]("yes"); code != 0 {
				t.Fatalf("%s: exit code %d: %s", topic, code, said)
			}
			if out := f.ok("", "consume", "-e", "new-"+topic); out != "a\nb\nc\n" {
				t.Errorf("%s came back as %q", topic, out)
			}
		}

		time.Sleep(14 * time.Minute)
		awaitLoss("late")
		if code, said := answers["late"]("yes"); code != exitFailed || !strings.Contains(said, "without some records of the confirmed plan") {
			t.Errorf("a late answer: exit code %d: %s", code, said)
		}
	})
}
