package platforms

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

const emulator = "qemu-aarch64"

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// TestARM64SurvivesKill runs three brokers and the commands in the emulator. That shows faults of arm64's instructions
// and system calls, but not of its weaker memory ordering.
func TestARM64SurvivesKill(t *testing.T) {
	if _, err := exec.LookPath(emulator); err != nil {
		isolate.SkipUnlessRequired(t, "needs %s, from the package qemu-user", emulator)
	}

	binary := filepath.Join(t.TempDir(), "sluice")
	goFor(t, "linux", cluster.Root(), "build", "-buildvcs=false", "-o", binary, "./cmd/sluice")

	s := site.New(t, 3, cluster.Options{Binary: binary, Within: []string{emulator}})
	run := func(line, input string) string {
		var stderr strings.Builder
		command := exec.CommandContext(t.Context(), emulator, binary)
		command.Args = append(command.Args, strings.Fields(line+" --timeout 2m -b "+s.Servers())...)
		command.Stdin = strings.NewReader(input)
		command.Stderr = &stderr

		out, err := command.Output()
		if err != nil {
			t.Fatalf("sluice %s: %v\n%s", line, err, &stderr)
		}
		return string(out)
	}

	s.Start()
	run("cluster wait --healthy", "")
	run("topic create orders -p 1 -r 3", "")

	records := strings.Join(site.Numbers(0, 2000), "\n") + "\n"
	codecs := []string{"none", "gzip", "snappy", "lz4", "zstd"}
	for _, codec := range codecs {
		run("produce orders --compression "+codec, records)
	}

	for _, b := range s.Brokers {
		b.Kill()
	}
	s.Start()

	want := strings.Repeat(records, len(codecs))
	if got := run("consume orders -e", ""); got != want {
		t.Errorf("the %d records after the kill differ from the %d written", strings.Count(got, "\n"), strings.Count(want, "\n"))
	}
}
