package cli

import "testing"

func TestTopicAddPartitions(t *testing.T) { start(t).script("topic_add_partitions") }

func TestCompactedTopicGrowsOnlyOnRequest(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", words("topic create state -p 1 -c cleanup.policy=compact")...)
		f.ok("", words("topic create events -p 1")...)
		f.expectExit(0, "added", "", "topic add-partitions state --add 1")
		f.ok("value", words("produce state -k key")...)
		f.ok("value", words("produce events -k key")...)

		f.expectExit(0, "added", "", "topic add-partitions events --add 1")
		f.expectExit(exitConflict, "--force", "", "topic add-partitions state --add 1")
		f.expectExit(exitConflict, "--force", "", "topic add-partitions state --add 1 --dry-run")
		f.expectExit(exitFailed, "INVALID_PARTITIONS", "", "topic add-partitions state --total 1")
		f.applies("topics: [{name: state, partitions: 3}]", exitConflict, "sluice topic add-partitions state --total 3 --force")

		f.asked = true
		f.expectExit(exitFailed, "nothing was changed", "no\n", "topic add-partitions state --total 3")
		f.applies("topics: [{name: state, partitions: 2}]", 0, "no changes")
		f.expectExit(0, "set a total of 3", "yes\n", "topic add-partitions state --total 3")
		f.asked = false

		f.expectExit(0, "set a total of 4", "", "topic add-partitions state --total 4 --force")
		if r := f.runKafka("", "kafka-topics --bootstrap-server "+f.addr+" --alter --topic state --partitions 5"); r.code != 0 {
			t.Errorf("Kafka's tool: %+v", r)
		}
		f.applies("topics: [{name: state, partitions: 5}]", 0, "no changes")
	})
}
