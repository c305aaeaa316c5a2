//go:build kafka && linux

package docs

import (
	"fmt"
	"io"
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
	commands := startJava(t, dir, source)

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
		awaitJava(t, dir, as, check{command: "sluice get " + team + ".totals k", wanted: []string{"2"}, unwanted: "sluice:"})

		internal := check{command: "sluice topic list -o name", wanted: []string{"counts-changelog", "counts-repartition"}}
		site.Must(t, internal.run(t, dir, as))
	}
	runConnectAndMirrorMaker(t, dir)
	block{script: "sluice limit check --command-config admin.properties"}.run(t, dir, "")
}

// runConnectAndMirrorMaker starts a team's Connect worker, and a MirrorMaker whose copies have that team's prefix.
func runConnectAndMirrorMaker(t *testing.T, dir string) {
	block{script: `
		cat shop.properties - > connect.properties <<-END
		group.id=shop.connect
		config.storage.topic=shop.connect-configs
		offset.storage.topic=shop.worker-offsets
		status.storage.topic=shop.connect-status
		key.converter=org.apache.kafka.connect.storage.StringConverter
		value.converter=org.apache.kafka.connect.storage.StringConverter
		listeners=http://localhost:0
		plugin.discovery=service_load
		END
		{
		  printf '%s\n' clusters=shop,copy 'shop->copy.enabled=true' 'shop->copy.topics=billing.totals' replication.factor=3 plugin.discovery=service_load
		  for cluster in shop copy; do sed "s/^[a-z]/$cluster.&/" admin.properties; done
		} > mm2.properties
		sluice topic delete shop.connect-offsets shop.clicks --yes --command-config shop.properties`}.run(t, dir, "")
	startJava(t, dir, "org.apache.kafka.connect.cli.ConnectDistributed", "connect.properties")
	startJava(t, dir, "org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties", "--clusters", "copy")

	const as = "export SLUICE_COMMAND_CONFIG=shop.properties"
	awaitJava(t, dir, as, check{command: "sluice group list -o name", wanted: []string{"shop.connect"}})
	awaitJava(t, dir, as, check{command: "sluice get shop.billing.totals k", wanted: []string{"2"}, unwanted: "sluice:"})
}

// startJava returns the standard input of a JVM that ends with the test.
func startJava(t *testing.T, dir string, args ...string) io.Writer {
	flags := []string{"-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", os.Getenv("SLUICE_KAFKA_JARS")}
	java := exec.CommandContext(t.Context(), "java", append(flags, args...)...)
	java.Dir = dir
	java.Stdout = os.Stderr
	java.Stderr = os.Stderr
	input, err := java.StdinPipe()
	site.Must(t, err)

	site.Must(t, java.Start())
	t.Cleanup(func() { _ = java.Wait() }) // The test's context has killed it.
	return input
}

// awaitJava repeats a check for as long as a JVM may need to start on a busy machine.
func awaitJava(t *testing.T, dir, prelude string, c check) {
	t.Helper()
	for deadline := time.Now().Add(4 * time.Minute); c.run(t, dir, prelude) != nil && time.Now().Before(deadline); {
		time.Sleep(time.Second)
	}
	site.Must(t, c.run(t, dir, prelude))
}
