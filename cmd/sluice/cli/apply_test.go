package cli

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

const declared = `topics:
  - {name: orders, partitions: 2, config: {retention.ms: 1000000}}
queues:
  - name: jobs
    config: {retention.acked.groups: [jobs, audit]}
    group_config: {share.order: key, share.filter: "key = 'a'"}
    dead_letter_config: {segment.ms: 9000000}
views:
  - {name: orders.eu, source: orders, filter: "header('region') = 'eu'"}
acls:
  - {principal: shop, topic: shop., prefixed: true, operations: [Write, Describe]}
quotas:
  - {user: shop, producer_byte_rate: 1MiB}
`

func (f *fixture) applies(file string, code int, parts ...string) {
	f.t.Helper()
	r := f.run(file, "apply", "-f", "-")
	text := strings.Join(strings.Fields(r.out+r.errOut), " ")
	for _, part := range parts {
		if r.code != code || !strings.Contains(text, part) {
			f.t.Fatalf("exit %d: %s%s\nwant exit %d and %q", r.code, r.out, r.errOut, code, part)
		}
	}
}

func TestApplyAndExport(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startWithACLs(t)
		f.ok("", words("acl create --principal ANONYMOUS --operation AlterConfigs --cluster")...)
		empty := f.ok("", "export")
		if out := f.ok(declared, "apply", "-f", "-", "--dry-run"); !strings.Contains(out, "orders.eu") || f.ok("", "export") != empty {
			t.Fatalf("a dry run must print the difference and change nothing:\n%s", out)
		}
		f.applies(declared, 0, "create topic orders partitions - 2", "create acl User:shop Topic:shop. (prefixed) - Allow Write", "applied 14 changes")
		f.applies(declared, 0, "no changes")
		f.applies("topics: [{name: orders, partitions: 3, config: {segment.ms: 7000000}}]\nqueues: [{name: jobs, partitions: 2}]\n"+
			"quotas: [{user: shop, consumer_byte_rate: 5}]", 0, "update topic orders partitions 2 3", "applied 4 changes")
		f.applies(`views: [{name: reversed, source: orders, filter: "key = '\u202e'"}]`, 0, "applied")
		export := f.ok("", "export")
		for _, kept := range []string{"retention.ms", "producer_byte_rate", "share.filter", "jobs,audit", "9000000", `\u202e`} {
			if !strings.Contains(export, kept) || strings.Contains(export, "- name: dlq.jobs") {
				t.Errorf("the export must have %s, and no dead-letter topic:\n%s", kept, export)
			}
		}
		f.applies(export, 0, "no changes")

		other := startWithACLs(t)
		other.ok("", words("acl create --principal ANONYMOUS --operation AlterConfigs --cluster")...)
		if other.applies(export, 0, "applied"); other.ok("", "export") != export {
			t.Errorf("the copy differs:\n%s\nfrom:\n%s", other.ok("", "export"), export)
		}

		const first = "topics:\n  - name: first\n"
		f.applies(first+"  - {name: orders, partitions: 1}", exitConflict, "line 3: topic orders has 3 partitions")
		f.applies(first+"  - {name: big, replicas: 3}", exitFailed, "line 3: create topic big", "nothing was changed")
		f.applies(first+"views: [{name: orders.eu, source: orders, filter: key = 'a'}]", exitConflict, "line 3: view orders.eu")
		f.applies(first+"views: [{name: v, source: nowhere, filter: key = 'a'}]", exitFailed, "line 3: ", "does not exist")
		f.applies(first+"queues: [{name: orders}]", exitConflict, "line 3: cannot create queue orders")
		f.applies(first+"queues: [{name: q, group_config: {share.record.lock.duration.ms: 99999999}}]", exitFailed, "line 3: ")
		f.applies(first+"acls: [{principal: 'Role:x', topic: t, operations: Read}]", exitUsage, "line 3: principal")
		f.applies(first+"acls: [{principal: 'Group:*', topic: t, operations: Read}]", exitUsage, "line 3: ", "names no group")
		f.denied("AlterConfigs", "--cluster", func() {
			f.applies(first+"quotas: [{user: a, producer_byte_rate: 1}]", exitDenied, "line 3: alter the quotas")
		})
		f.denied("DescribeConfigs", "--topic orders", func() { f.failsWith("export", exitDenied, "settings of topic orders") })
		if f.ok("", "export") != export {
			t.Errorf("a rejected file has changed the cluster:\n%s", f.ok("", "export"))
		}

		f.denied("Read", "--group late", func() { f.applies(first+"queues: [{name: late}]", exitDenied, "stopped after 2 of 4 changes") })
		f.applies(first+"queues: [{name: late}]", 0, "update queue late state - complete")
		f.applies(first+"queues: [{name: late}]", 0, "no changes")

		f.ok("", words("acl create --deny --principal ANONYMOUS --operation Alter --cluster")...)
		f.applies("topics: [{name: second}]\nacls: [{principal: a, topic: t, operations: Read}]", exitDenied, "line 2: create ACLs", "nothing was changed")
	})
}

func TestApplyConfirmsLosses(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startIn(t, t.TempDir())
		f.applies("topics: [{name: t}, {name: empty}]\nqueues: [{name: q}]", 0, "applied")
		f.ok("a\n", "produce", "q")
		f.ok(strconv.FormatInt(time.Now().Add(-24*time.Hour).UnixMilli(), 10)+" a\n", "produce", "t", "-f", `%d %v\n`)
		for file, lost := range map[string]string{
			"topics: [{name: t, config: {retention.ms: 3600000}}]":                                  "older than retention.ms=3600000",
			"topics: [{name: t, config: {retention.bytes: 1}}]":                                     "beyond retention.bytes=1",
			"topics: [{name: t, config: {cleanup.policy: compact}}]":                                "all but the latest record",
			"topics: [{name: t, config: {retention.policy: acked, retention.acked.groups: g}}]":     "have finished",
			"queues: [{name: q, group_config: {share.filter: key = 'a'}}]":                          "group q then skips",
			"queues: [{name: q, group_config: {errors.deadletterqueue.copy.record.enable: false}}]": "without a copy",
			"queues: [{name: q, config: {retention.acked.groups: other}}]":                          "have finished",
		} {
			f.applies(file, exitUsage, "would delete", lost, "--yes")
		}
		f.applies("topics: [{name: t, config: {retention.ms: 172800000, retention.bytes: 1000000}}, {name: empty, config: {retention.ms: 1}}]\n"+
			"queues: [{name: q, config: {retention.acked.groups: [q, other]}}]", 0, "applied 4 changes")
		const shorter = "topics: [{name: t, config: {retention.ms: 3600000}}]"
		f.ok(shorter, words("apply -f - --yes")...)
		f.applies(shorter, 0, "no changes")
	})
}

// TestSettingsInForceAreJudged has changes whose effect depends on a broker default.
func TestSettingsInForceAreJudged(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startIn(t, t.TempDir(), "log.retention.hours=1")
		f.applies("topics: [{name: t, config: {retention.ms: -1}}, {name: young}]\nqueues: [{name: q}]", 0, "applied")
		old := strconv.FormatInt(time.Now().Add(-24*time.Hour).UnixMilli(), 10) + " a\n"
		f.ok(old, "produce", "t", "-f", `%d %v\n`)
		f.ok(old, "produce", "q", "-f", `%d %v\n`)
		f.ok("a\n", "produce", "young")
		f.applies(`topics: [{name: q, config: {retention.policy: limits, retention.acked.groups: ""}}]`, exitUsage, "q that are older than retention.ms=3600000")
		f.asked = true
		for line, lost := range map[string]string{
			"topic alter t --unset retention.ms":                                    "t that are older than retention.ms=3600000",
			"topic alter t --append cleanup.policy=compact":                         "all but the latest record",
			"config set broker log.retention.bytes=1":                               "young beyond retention.bytes=1",
			"config set group q share.auto.offset.reset=latest":                     "group q then skips",
			"config set group q --unset errors.deadletterqueue.topic.name":          "without a copy",
			"topic alter q --unset retention.policy --unset retention.acked.groups": "q that are older",
		} {
			if r := f.run("no\n", words(line)...); r.code != exitFailed || !strings.Contains(r.errOut, lost) || !strings.Contains(r.errOut, "nothing was changed") {
				t.Errorf("%s: exit %d: %s", line, r.code, r.errOut)
			}
		}
		f.ok("", words("config set broker log.retention.ms=1800000")...) // Only young has this default.
		f.ok("", words("config set group other share.auto.offset.reset=latest")...)
		f.asked = false
		if r := f.run("", words("topic alter t -c retention.ms=1000")...); r.code != 0 || !strings.Contains(r.errOut, "warning: this deletes the records of t") {
			t.Errorf("in a script: exit %d: %s", r.code, r.errOut)
		}
	})
}

func TestApplyAtStart(t *testing.T) {
	isolated(t, func(t *testing.T) {
		data, file := t.TempDir(), filepath.Join(t.TempDir(), "cluster.yaml")
		if err := os.WriteFile(file, []byte(declared), 0o600); err != nil {
			t.Fatal(err)
		}
		f := startIn(t, data, "sluice.apply.file="+file, "sluice.create.topics=state:3:1:compact", "super.users=User:root;User:ANONYMOUS",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		f.applies(declared+"---\ntopics: [{name: state, partitions: 3, config: {cleanup.policy: compact}}]", 0, "no changes")
		f.stop()

		const ignoreACLs = "authorizer.class.name="
		f = startIn(t, data, ignoreACLs, "sluice.create.topics=state:1:1,replicated:1:3,more:2:1")
		f.applies("topics: [{name: state, partitions: 3}, {name: more, partitions: 2}]", 0, "no changes")
		f.ok("a\n", "produce", "more")
		f.stop()

		// A file that is older than the topic neither prevents a restart nor deletes records.
		if err := os.WriteFile(file, []byte("topics: [{name: more, partitions: 1, config: {retention.bytes: 1}}, {name: new}]"), 0o600); err != nil {
			t.Fatal(err)
		}
		f = startIn(t, data, ignoreACLs, "sluice.apply.file="+file)
		if export := f.ok("", words("export --only topics")...); strings.Contains(export, "retention.bytes") || !strings.Contains(export, "name: new") {
			t.Errorf("after the restart:\n%s", export)
		}
		f.stop()

		// The state of one resource keeps neither the broker from serving nor the others from being applied.
		if err := os.WriteFile(file, []byte("topics: [{name: orders.eu}, {name: other}]"), 0o600); err != nil {
			t.Fatal(err)
		}
		f = startIn(t, data, ignoreACLs, "sluice.apply.file="+file)
		if r := f.run("", "cluster", "health"); r.code != 0 || !strings.Contains(r.out, "not applied: orders.eu: ") {
			t.Errorf("health: exit %d: %s%s", r.code, r.out, r.errOut)
		}
		f.applies("topics: [{name: other}]", 0, "no changes")
		f.stop()

		// Neither does an invalid file, which is applied once it is corrected.
		if err := os.WriteFile(file, []byte("topics:\n  - nam: a\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		f = startIn(t, data, ignoreACLs, "sluice.apply.file="+file)
		if r := f.run("", "cluster", "health"); r.code != 0 || !strings.Contains(r.out, "cluster.yaml: line 2: ") {
			t.Errorf("health with an invalid file: exit %d: %s%s", r.code, r.out, r.errOut)
		}
		if err := os.WriteFile(file, []byte("topics: [{name: corrected}]"), 0o600); err != nil {
			t.Fatal(err)
		}
		for deadline := time.Now().Add(30 * time.Second); !strings.Contains(f.ok("", "topic", "list"), "corrected"); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the corrected file was not applied")
			}
		}
		f.stop()

		serve := "serve --data " + t.TempDir() + " --override listeners=PLAINTEXT://127.0.0.1:0 --override sluice.http.listeners= --override sluice.apply.file=" + file
		for _, c := range []struct {
			text string
			code int
		}{{"topics:\n  - nam: a\n", exitUsage}, {"topics:\n  - {name: a, replicas: 3}\n", exitFailed}} {
			if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}
			f.failsWith(serve, c.code, "cluster.yaml: line 2: ")
		}
		f.env = append(f.env, "KAFKA_CREATE_TOPICS=a:one:1")
		f.failsWith("serve --override listeners=PLAINTEXT://127.0.0.1:0 --override sluice.http.listeners=", exitUsage, `KAFKA_CREATE_TOPICS: "a:one:1" is not`)
	})
}

func TestApplySeveralFiles(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f, dir := startWithACLs(t), t.TempDir()
		write := func(name, text string) string {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return filepath.Join(dir, name)
		}
		const acl = "\nacls: [{principal: shop, topic: orders, operations: Write}]"
		views := write("a.yaml", `views: [{name: eu, source: orders, filter: "key = 'eu'"}]`+acl)
		topics := write("b.yaml", "topics: [{name: orders}]"+acl)

		empty := f.ok("", "export")
		for _, bad := range []string{"topics: [", "topics: [{name: orders}]", "topics: [{name: big, replicas: 3}]"} {
			write("c.yaml", bad)
			if r := f.run("", "apply", "-f", dir); r.code == 0 || !strings.Contains(r.errOut, "c.yaml: line") || f.ok("", "export") != empty {
				t.Fatalf("with %q, apply must name the file and change nothing; exit %d: %s", bad, r.code, r.errOut)
			}
		}

		write("c.yaml", "topics: [{name: third}]")
		out := f.ok("topics: [{name: piped}]", "apply", "-f", dir, "-f", "-")
		for _, name := range []string{" eu ", " orders ", " third ", " piped ", "User:shop"} {
			if !strings.Contains(out, name) || strings.Count(out, "User:shop") != 1 {
				t.Errorf("want %q, and the ACL once:\n%s", name, out)
			}
		}
		if r := f.run("", "apply", "-f", views, topics); r.code != 0 || !strings.Contains(r.out+r.errOut, "no changes") {
			t.Errorf("an expanded pattern exits with %d: %s%s", r.code, r.out, r.errOut)
		}
		for _, line := range []string{"apply -f - -f -", "apply " + views, "apply -f - -f " + views + " " + topics} {
			if r := f.run("", words(line)...); r.code != exitUsage {
				t.Errorf("%s exits with %d: %s", line, r.code, r.errOut)
			}
		}
	})
}
