//go:build kafka

package mirror

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// guideSteps prepares the bash blocks of a section of the manual, which are the commands that need Kafka.
func guideSteps(t *testing.T, page, section, dir string, env ...string) (steps []*exec.Cmd) {
	text, err := os.ReadFile(filepath.Join(cluster.Root(), "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\n## "+section+"\n")
	rest, _, _ = strings.Cut(rest, "\n## ")
	prelude := fmt.Sprintf("sluice() { %q \"$@\"; }\nconnect-mirror-maker.sh() { exec %q connect-mirror-maker \"$@\"; }",
		cluster.Binary(t), filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka"))
	for _, block := range regexp.MustCompile("(?s)```bash(\n.*?)```").FindAllStringSubmatch(rest, -1) {
		step := exec.CommandContext(t.Context(), "bash", "-ec", prelude+strings.ReplaceAll(block[1], "\n   ", "\n"))
		step.Dir, step.Env, step.Stderr = dir, append(os.Environ(), env...), t.Output()
		steps = append(steps, step)
	}
	return steps
}

// smallMirrorMaker adds a flow to Sluice with the default policy and filters, and adapts to single brokers and a short test.
// MirrorMaker copies settings only to topics that it has listed on the target. Its first listing does not wait for its
// own CreateTopics request, and by default the next one follows after ten minutes.
const smallMirrorMaker = `
clusters = sluice, kafka, other
sluice->other.enabled = true
emit.heartbeats.enabled = false
replication.factor = 1
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
offset.storage.partitions = 1
status.storage.partitions = 1
offset.flush.interval.ms = 1000
refresh.topics.interval.seconds = 1
sync.topic.configs.interval.seconds = 1
sync.group.offsets.interval.seconds = 1
emit.checkpoints.interval.seconds = 1
other.bootstrap.servers = `

func testMirrorMaker(t *testing.T, target string) {
	source, other, kafka, dir := startSite(t, 3), startSite(t, 1), siteAt(t, target), t.TempDir()
	source.Sluice("config set broker sluice.durability=strict")
	source.Sluice("topic create orders -p 1 -c cleanup.policy=compact -c retention.ms=-1 -c index.keys=key -c sluice.durability=relaxed")
	source.Sluice("topic create seventh -c view.source=orders -c view.filter=header('n')='7'")
	source.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers -c order.strict=true")
	source.Must(source.begin("aborted", "jobs", 0).EndTransaction(t.Context(), kgo.TryAbort))
	source.write(source.kafka, "jobs", 0, 3)
	source.write(source.kafka, "orders", 0, 8)
	source.commit("billing", "orders", 8)

	steps := guideSteps(t, "backup-and-migration/migrate.md", "Leave Sluice", dir, "SLUICE="+source.Bootstrap, "TARGET="+target,
		"KAFKA_TOOL_FLAGS=-Xmx512M -XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	source.Must(steps[0].Run())
	file := filepath.Join(dir, "mm2.properties")
	properties, err := os.ReadFile(file)
	source.Must(err)
	source.Must(os.WriteFile(file, fmt.Append(properties, smallMirrorMaker, other.Bootstrap), 0o600))
	source.Must(steps[1].Start())
	t.Cleanup(func() { _ = steps[1].Wait() }) // the test's context kills it

	targets := map[string]*side{"": kafka, "sluice.": other}
	for prefix, s := range targets {
		for topic, n := range map[string]int{"orders": 8, "seventh": 1, "jobs": 3} {
			s.Await(`retention\.ms\W+-1`, "topic describe "+prefix+topic)
			s.Await(fmt.Sprintf(`^(\d{100}\n){%d}$`, n), "consume -e -q "+prefix+topic)
			out := s.Expect(0, "", "topic describe "+prefix+topic)
			if strings.Contains(out, "compact") == (topic == "jobs") || regexp.MustCompile(`view\.|index\.keys|acked`).MatchString(out) {
				t.Errorf("wrong settings:\n%s", out)
			}
		}
	}
	kafka.Await(`orders +0 +8\b`, "group offsets billing")
	if out, err := steps[2].Output(); err != nil || !regexp.MustCompile(`(?s)^\d{100}\n.*orders +0 +8\b`).Match(out) {
		t.Errorf("the guide's check: %v\n%s", err, out)
	}
	source.Sluice("topic alter orders -c delete.retention.ms=123456 -c sluice.durability=strict")
	source.Expect(0, `(?s)index\.keys\W+key.*sluice\.durability\W+strict`, "topic describe orders")
	source.write(source.kafka, "orders", 0, 8)
	for prefix, s := range targets {
		s.Await("123456", "topic describe "+prefix+"orders")
		s.Await(`^(\d{100}\n){2}$`, "consume -e -q "+prefix+"seventh")
	}
}
