package manifest

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"unicode/utf16"
)

const sample = `topics:
  - name: 010
    partitions: 6
    config: &week {retention.ms: 604800000}
  - name: no
    config:
      <<: *week
      cleanup.policy: [compact, delete]
queues:
  - {name: jobs, replicas: 3, group_config: {share.order: key}}
---
views:
  - {name: eu, source: "010", filter: "header('région') = 'eu'"}
acls:
  - {principal: shop, topic: team., prefixed: true, operations: [write, DESCRIBE_CONFIGS]}
  - {principal: "User:*", cluster: true, deny: true, host: 192.0.2.0/24, operations: Alter}
quotas:
  - {user: <default>, client_id: batch, producer_byte_rate: 1MiB}
`

func encoded(t *testing.T, text string) string {
	t.Helper()
	f, err := Parse("f", strings.NewReader(text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	data, err := f.encode(Sections[:5], nil)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestParse(t *testing.T) {
	got := encoded(t, sample)
	flat := strings.Join(strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(got)), " ")
	const want = "topics: - name: 010 partitions: 6 config: retention.ms: 604800000 " +
		"- name: no config: cleanup.policy: compact,delete retention.ms: 604800000 " +
		"queues: - name: jobs replicas: 3 group_config: share.order: key views: - name: eu source: 010 filter: header(région) = eu " +
		"acls: - principal: User:shop topic: team. prefixed: true operations: [Write, DescribeConfigs] " +
		"- principal: User:* cluster: true host: 192.0.2.0/24 deny: true operations: [Alter] " +
		"quotas: - user: <default> client_id: batch producer_byte_rate: 1048576"
	if flat != want {
		t.Errorf("got  %s\nwant %s", flat, want)
	}
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(sample)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"export": got, "CRLF": strings.ReplaceAll(sample, "\n", "\r\n"), "byte order mark": "\ufeff" + sample, "UTF-16": string(wide),
	} {
		if again := encoded(t, text); again != got {
			t.Errorf("%s is read as\n%s", name, again)
		}
	}
}

func TestInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		"# nothing\n":                                              "f: the file is empty",
		"topic:\n  - name: a\n":                                    `line 1: unknown key "topic"`,
		"topics:\n  name: a\n":                                     "line 2: topics must be a list",
		"topics:\n  - a\n":                                         "line 2: a topic must be a mapping",
		"topics:\n  - name: a\n\tpartitions: 1\n":                  "line 3: invalid YAML",
		"topics:\n  - name: a\n  - name: caf\xe9 x\n":              "line 3: invalid text",
		"topics:\n  - name: a\n    partitions: 1.5\n":              "line 3: partitions",
		"topics:\n  - name: a\n    replicas: 65537\n":              "line 3: replicas",
		"topics:\n  - name: a\n    name: b\n":                      "line 3: \"name\" is also set in line 2",
		"topics:\n  - name: a\n    config:\n      retention.ms:":   "line 4: retention.ms has no value",
		"topics:\n  - name: a\n    config:\n      retension.ms: 1": "line 4: Unknown topic config name",
		"topics:\n  - name: a b\n":                                 "line 2: invalid name",
		"topics:\n  - name: !x a\n":                                "line 2: name has the unsupported tag",
		"topics:\n  - name: _sluice_schemas\n":                     "line 2: _sluice_schemas is an internal topic",
		"topics:\n  - name: __consumer_offsets\n":                  "line 2: __consumer_offsets is an internal topic",
		"topics: [{name: a}]\n---\nqueues: [{name: a}]\n":          "line 3: a is also declared in line 1",
		"topics:\n  - name: a.b\n  - name: a_b\n":                  "line 3: a_b collides with a.b",
		"topics:\n  - &a {<<: *a}\n":                               "line 2: ",
		"views:\n  - {name: v, source: a}\n":                       "line 2: filter is missing",
		"views:\n  - {name: v, source: a, filter: 'key =='}\n":     "line 2: Invalid value",
		"acls:\n  - {principal: a, operations: Read}\n":            "line 2: an ACL needs exactly one of",
		"acls:\n  - {principal: a, topic: t, operations: Any}\n":   `line 2: unknown operation "Any"`,
		"acls:\n  - {principal: a, topic: t, deny: ja}\n":          "line 2: deny must be true or false",
		"quotas:\n  - {user: a}\n":                                 "line 2: a quota needs some of",
		"quotas:\n  - {user: a, producer_byte_rate: -1}\n":         "line 2: Quota producer_byte_rate must be",
	} {
		if _, err := Parse("f", strings.NewReader(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestTopicList(t *testing.T) {
	for list, want := range map[string]string{
		"a:6:3,b:1:1:compact":              "a 6 3 ;b 1 1 compact;",
		" a:2:1 ,\n b,a:9:9,":              "a 2 1 ;b 0 0 ;",
		"a:1:1:compact,delete,b:1:1":       "a 1 1 compact,delete;b 1 1 ;",
		"a:1:1:compact,deleted:2,delete:3": "a 1 1 compact;deleted 2 0 ;delete 3 0 ;",
		"a:x:1":                            "error", "a:1:1:tidy": "error", "a/b:1:1": "error",
	} {
		f, got := &File{}, "error"
		if f.addTopics(list, ",") == nil {
			got = ""
			for _, t := range f.topics {
				got += fmt.Sprintf("%s %d %d %s;", t.Name, t.Partitions, t.Replicas, t.Config["cleanup.policy"])
			}
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", list, got, want)
		}
	}
}

// FuzzParse checks that every valid file is written in a form that is read back unchanged.
func FuzzParse(f *testing.F) {
	f.Add(sample)
	f.Add(strimziSample)
	f.Add("topics: [&a {<<: [*a, *a]}]")
	f.Add("a:1:1:compact,delete,b")
	f.Fuzz(func(t *testing.T, text string) {
		_ = new(File).addTopics(text, ",")
		if _, err := Parse("f", strings.NewReader(text)); err != nil {
			return
		}
		// The first pass merges repeated ACLs into one entry, and the second drops their repeated operations.
		if second := encoded(t, encoded(t, text)); encoded(t, second) != second {
			t.Errorf("this export changes when it is read:\n%s", second)
		}
	})
}

func TestSettingsWithoutEffect(t *testing.T) {
	warns(t, `
topics: [{name: a, config: {preallocate: false}}, {name: b, config: {preallocate: true}}, {name: c, config: {preallocate: true}}]
queues: [{name: q, dead_letter_config: {leader.replication.throttled.replicas: "*"}}]
`, "preallocate has no effect", "leader.replication.throttled.replicas has no effect")
}

// Parse reads all YAML documents of a stream. Its errors start with name and the line.
func Parse(name string, in io.Reader) (*File, error) {
	var l Loader
	l.Stream(name, in)
	return l.File()
}
