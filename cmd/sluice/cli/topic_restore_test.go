package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The prompt keeps no objects, so a late answer can get fewer records than it has confirmed.
func TestTopicRestoreFailsWithoutConfirmedRecords(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t, "sluice.durability=strict", "sluice.remote.url=file://"+t.TempDir(), "sluice.remote.owner.interval.ms=500",
			"sluice.remote.delete.delay.ms=8000", "sluice.remote.upload.interval.ms=500", "log.retention.check.interval.ms=200")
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

		f.ok("", words("topic create orders -p 1 -c remote.storage.enable=true")...)
		f.ok("a\nb\nc\n", words("produce orders")...)
		backup := awaitOutput(`(?m)^(\d+) .* 0:0-3$`, "topic restore orders --dry-run")[1]
		f.ok("", words("topic trim orders --to end --yes")...)
		restoreAs := func(name string) string { return fmt.Sprintf("topic restore orders --backup %s --as %s", backup, name) }

		answer, answering := io.Pipe()
		late := f.background(answer, words(restoreAs("late"))...)
		t.Cleanup(func() { _ = answering.Close() })
		late.await("prompt", func(_, errOut string) bool { return strings.Contains(errOut, "Type yes") })

		if r := f.run("yes\n", words(restoreAs("timely"))...); r.code != 0 {
			t.Fatalf("a timely answer: exit code %d: %s", r.code, r.errOut)
		}
		if out := f.ok("", words("consume timely -e")...); out != "a\nb\nc\n" {
			t.Errorf("a timely answer restored %q", out)
		}

		awaitOutput(`not restored: .*offsets 0 to 2`, restoreAs("other")+" --dry-run")
		writeTo(answering, "yes\n")
		if code, said := late.wait(), late.errOut.String(); code != exitFailed || !strings.Contains(said, "without some records of the confirmed plan") {
			t.Errorf("a late answer: exit code %d: %s", code, said)
		}
	})
}
