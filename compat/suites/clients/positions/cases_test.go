//go:build kafka

package positions

import (
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A row is a case. Its function returns the values that the group receives in the end.
type row struct {
	name  string
	needs ability
	play  func(*trial) []string
	want  []string
	// earlier is the result of a keeper on release 0.13, which is mostly no record.
	earlier []string
}

// bystanders receive the same records as in release 0.13. The slowest is first.
var bystanders = []row{
	{name: "latest never commits", needs: library, play: neverCommits},
	{name: "latest on old records", play: latestOnOldRecords},
	{name: "earliest on old records", play: earliestOnOldRecords, want: []string{"meanwhile"}},
	{name: "earliest has not committed", needs: library, play: earliestWithoutCommit, want: []string{"new", "old"}},
	{name: "pattern gains an ACL", needs: patterns, play: patternGainsACL},
	{name: "offsets deleted", play: offsetsDeleted},
	{name: "group deleted", play: groupDeleted},
	{name: "monitor", needs: library, play: monitored},
	{name: "none on an empty topic", needs: strict, play: noneOnEmptyTopic, want: []string{refusal}},
	{name: "none on old records", needs: strict, play: noneOnOldRecords, want: []string{refusal}},
	{name: "mirrored topic", needs: library, play: mirroredTopic},
	{name: "restored topic", needs: library, play: restoredTopic},
	{name: "topic created again", play: topicCreatedAgain},
}

// keepers lost their place in release 0.13. A run on that release fails if a member finds a new topic before its first record.
var keepers = []row{
	{name: "stopped for eight days", play: stoppedForEightDays, want: []string{"meanwhile"}},
	{name: "quiet partition", play: quietPartition, want: []string{"meanwhile"}},
	{name: "new topic of a pattern", needs: patterns, play: newTopicOfPattern, want: []string{"first"}},
	{name: "missing topic", needs: waits, play: missingTopic, want: []string{"first"}},
	{name: "new topic of a later member", needs: library, play: newTopicOfLaterMember, want: []string{"first"}},
	{name: "trimmed added partition", play: trimmedPartition("latest"), want: []string{"kept"}},
	{name: "trimmed added partition with none", needs: strict, play: trimmedPartition("none"), want: []string{"kept"}, earlier: []string{refusal}},
}

// neverCommits passes the partitions to a second member after the group's first minute, and then restarts.
func neverCommits(t *trial) []string {
	first := t.start(t.first, "latest", "read")
	t.wantNothing(t.catchUp(first, t.first, 0, 1))
	t.write(t.first, 0, "live")
	t.write(t.first, 1, "live")
	time.Sleep(61 * time.Second)
	t.want(t.catchUp(first, t.first, 0, 1), "live", "live")

	second := t.start(t.first, "latest", "read")
	t.Poll("a rebalance", func() bool {
		t.write(t.first, 0, "probe-rebalance")
		t.write(t.first, 1, "probe-rebalance")
		time.Sleep(500 * time.Millisecond)
		return len(second.events("record")) > 0
	})
	first.stop()
	t.want(t.catchUp(first, t.first), "live", "live")
	t.wantNothing(t.catchUp(second, t.first, 0, 1))

	second.stop()
	t.write(t.first, 0, "missed")
	return t.catchUp(t.start(t.first, "latest", "read"), t.first, 0, 1)
}

func latestOnOldRecords(t *trial) []string {
	t.write(t.first, 0, "old")
	t.write(t.first, 1, "old")
	r := t.begin(t.first)
	r.stop()
	t.wantNothing(t.catchUp(r, t.first))
	return t.restart()
}

// earliestOnOldRecords has the default policy of Streams and Connect.
func earliestOnOldRecords(t *trial) []string {
	t.write(t.first, 0, "old")
	r := t.start(t.first, "earliest", "commit")
	t.want(t.catchUp(r, t.first, 0), "old")
	r.stop()

	t.write(t.first, 1, "meanwhile")
	return t.catchUp(t.start(t.first, "earliest", "commit"), t.first, 0, 1)
}

func earliestWithoutCommit(t *trial) []string {
	t.write(t.first, 0, "old")
	r := t.start(t.first, "earliest", "read")
	t.want(t.catchUp(r, t.first, 0), "old")
	t.write(t.first, 1, "new")
	t.want(t.catchUp(r, t.first, 1), "new", "old")

	r.stop()
	return t.catchUp(t.start(t.first, "earliest", "read"), t.first, 0, 1)
}

// patternGainsACL relies on allow.everyone.if.no.acl.found: the first ACL of a topic hides it from the other users.
func patternGainsACL(t *trial) []string {
	t.create(t.second)
	t.write(t.second, 0, "old")
	t.Sluice("acl create --principal User:other --operation read --topic " + t.second)
	r := t.begin(t.pattern())

	t.Sluice("acl create --principal User:ANONYMOUS --operation all --topic " + t.second)
	t.awaitRecords(t.second, 1)
	return t.catchUp(r, t.second, 0, 1)
}

func offsetsDeleted(t *trial) []string {
	return forgotten(t, "group delete-offsets --yes --topic "+t.first+" "+t.group)
}

func groupDeleted(t *trial) []string { return forgotten(t, "group delete --yes "+t.group) }

func forgotten(t *trial, command string) []string {
	t.begin(t.first).stop()
	t.write(t.first, 0, "old")
	t.write(t.first, 1, "old")
	t.awaitEmpty()
	t.Sluice(command)
	return t.restart()
}

func monitored(t *trial) []string {
	for range 2 {
		monitor := t.start(t.first, "latest", "monitor")
		t.Poll("two offsets", func() bool { return len(monitor.events("record")) == 2 })
		t.want(monitor.events("record"), "-1", "-1")
		t.write(t.first, 1, "old")
	}
	return t.restart()
}

// noneOnEmptyTopic writes no probe, because a group may start at the first record that arrives after it has joined.
func noneOnEmptyTopic(t *trial) []string {
	r := t.start(t.first, "none", "commit")
	t.Poll("the refusal", func() bool { return len(t.catchUp(r, t.first)) > 0 })
	return t.catchUp(r, t.first)
}

func noneOnOldRecords(t *trial) []string {
	t.write(t.first, 0, "old")
	t.write(t.first, 1, "old")
	return t.catchUp(t.start(t.first, "none", "commit"), t.first, 0, 1)
}

// subscribeLater lets a second member subscribe to a topic that has appeared, with its records, while the group ran.
func subscribeLater(t *trial, appear func()) *reader {
	t.begin(t.first)
	appear()
	t.awaitRecords(t.second, 1)
	return t.join(t.first + "," + t.second)
}

func newTopicOfLaterMember(t *trial) []string {
	r := subscribeLater(t, func() { createSecond(t) })
	return t.catchUp(r, t.second, 0, 1)
}

func mirroredTopic(t *trial) []string {
	source := t.on(t.world.source.For(t.T))
	source.create(t.second)
	source.write(t.second, 0, "old")
	r := subscribeLater(t, func() {
		t.Sluice("mirror create " + t.group + " --groups=false --topics " + t.second + " --from " + source.Servers())
	})
	return source.catchUp(r, t.second, 0, 1)
}

func restoredTopic(t *trial) []string {
	r := subscribeLater(t, func() { t.Sluice("topic restore --yes " + archive + " --as " + t.second) })
	return t.catchUp(r, t.second, 0)
}

func topicCreatedAgain(t *trial) []string {
	t.begin(t.first).stop()
	t.awaitEmpty()
	t.Sluice("topic delete --yes " + t.first)
	t.create(t.first)

	t = t.on(t.Site) // The producer knows the former topic's id.
	t.write(t.first, 0, "old")
	t.write(t.first, 1, "old")
	return t.restart()
}

// stoppedForEightDays has a broker of its own, which restarts with a later clock.
func stoppedForEightDays(t *trial) []string {
	clock, err := cluster.NewClock(t.T)
	if err != nil {
		cluster.SkipUnlessRequired(t.T, "%v", err)
	}
	s := site.New(t.T, 1, cluster.Options{Binary: clock.Binary, Overrides: append(settings(),
		"offsets.topic.num.partitions=1", "offsets.retention.check.interval.ms=500", "log.retention.hours=8760", "sluice.http.listeners=")})
	s.Start()
	t = t.on(s)
	t.create(t.first)
	t.begin(t.first).stop()
	t.write(t.first, 0, "meanwhile")
	t.awaitEmpty()

	// Every release expires this group's offsets, which shows that the coordinator has checked.
	t.Sluice("topic create trimmed -p 1")
	t.Sluice("group seek passed --topic trimmed --to start")
	t.write("trimmed", 0, "deleted")
	t.Sluice("topic trim trimmed --to end --yes")

	t.Stop()
	t.Must(clock.Set(8 * 24 * time.Hour))
	t.Start()
	t.Await(`^(`+t.group+`\n)?$`, "group list -o name")
	return t.restart()
}

func quietPartition(t *trial) []string {
	t.begin(t.first).stop()
	t.write(t.first, 1, "meanwhile")
	return t.restart()
}

func createSecond(t *trial) {
	t.create(t.second)
	t.write(t.second, 0, "first")
}

func newTopicOfPattern(t *trial) []string {
	r := t.begin(t.pattern())
	createSecond(t)
	return t.catchUp(r, t.second, 0, 1)
}

func missingTopic(t *trial) []string {
	r := t.begin(t.first + "," + t.second)
	createSecond(t)
	return t.catchUp(r, t.second, 0, 1)
}

func trimmedPartition(policy string) func(*trial) []string {
	return func(t *trial) []string {
		r := t.begin(t.first)
		t.wantNothing(t.catchUp(r, t.first, 1))
		r.stop()
		t.awaitEmpty()

		t.Sluice("topic add-partitions --add 1 " + t.first)
		t = t.on(t.Site) // The producer knows two partitions.
		t.write(t.first, 2, "deleted", "kept")
		t.Sluice("topic trim -p 2 --to 1 --yes " + t.first)
		return t.catchUp(t.start(t.first, policy, "commit"), t.first, 0, 1, 2)
	}
}
