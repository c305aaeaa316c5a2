//go:build kafka && linux

package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestTeamsRunStreams gives each team of the guide an exactly-once Streams application with a repartition and a changelog topic.
func TestTeamsRunStreams(t *testing.T) {
	dir, blocks := clusterGuide(t, "security/setup.md", 6)
	for _, b := range blocks[:len(blocks)-1] {
		b.run(t, dir, "")
	}
	runTeamsGuide(t, dir)

	source, err := filepath.Abs("../clients/securing/Applications.java")
	site.Must(t, err)
	java := exec.CommandContext(t.Context(), "java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-cp", os.Getenv("SLUICE_KAFKA_JARS"), source)
	java.Dir = dir
	java.Stderr = os.Stderr
	commands, err := java.StdinPipe()
	site.Must(t, err)
	site.Must(t, java.Start())
	t.Cleanup(func() { _ = java.Wait() }) // The test's context has killed it.

	teams := []string{"shop", "billing"}
	for _, team := range teams {
		block{script: fmt.Sprintf(`
			printf '%%s\n' application.id=%[1]s.streams-totals input=%[1]s.orders output=%[1]s.totals | cat %[1]s.properties - > %[1]s.streams
			printf 'k:1\nk:2\n' | sluice produce %[1]s.orders -K : --command-config %[1]s.properties`, team)}.run(t, dir, "")
		_, err := fmt.Fprintf(commands, "start %[1]s %[1]s.streams\n", team)
		site.Must(t, err)
	}

	for _, team := range teams {
		as := "export SLUICE_COMMAND_CONFIG=" + team + ".properties"
		total := check{command: "sluice get " + team + ".totals k", wanted: []string{"2"}, unwanted: "sluice:"}
		for deadline := time.Now().Add(5 * time.Minute); total.run(t, dir, as) != nil && time.Now().Before(deadline); {
			time.Sleep(time.Second)
		}
		site.Must(t, total.run(t, dir, as))

		internal := check{command: "sluice topic list -o name", wanted: []string{"counts-changelog", "counts-repartition"}}
		site.Must(t, internal.run(t, dir, as))
	}
	block{script: "sluice limit check --command-config admin.properties"}.run(t, dir, "")
}
