package manual

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestQuestions counts the questions of a new user that have their answer among the first three matches.
// Each set must reach nine in ten, so that one cannot hide the misses of another.
func TestQuestions(t *testing.T) {
	text, err := os.ReadFile("testdata/questions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for set := range strings.SplitSeq(string(text), "\n\n") {
		askQuestions(t, set)
	}
}

func askQuestions(t *testing.T, set string) {
	t.Helper()
	asked, missed := 0, 0
	for line := range strings.Lines(set) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		row := strings.Split(line, "|")
		matches, _, err := Search(row[1])
		var names []string
		for _, m := range matches[:min(len(matches), 3)] {
			names = append(names, m.Name)
		}
		if asked++; !slices.ContainsFunc(strings.Fields(row[2]), func(page string) bool { return slices.Contains(names, page) }) {
			missed++
			t.Logf("%s|%sfinds %v, %v", row[0], row[1], names, err)
		}
	}
	if asked == 0 || missed*10 > asked {
		t.Errorf("the search misses %d of %d questions, want at most one in ten", missed, asked)
	}
}

// TestCommonQuestions requires the section that answers each question among the first three matches.
func TestCommonQuestions(t *testing.T) {
	for question, want := range map[string]string{
		"why is my consumer lagging":                          "develop/groups#find-why-a-group-lags",
		"how do I reset a consumer group to the beginning":    "develop/groups#reset-offsets-to-replay-or-skip-records",
		"how do I add a user and give it access to one topic": "security/setup#4-create-a-user-and-grant-access",
		"message too large error":                             "operate/troubleshoot#message-too-large",
		"MESSAGE_TOO_LARGE":                                   "operate/troubleshoot#message-too-large",

		"how do I speed up a partition reassignment that is taking forever": "operate/maintain#speed-up-a-partition-reassignment",
		"GDPR request delete everything about one customer":                 "develop/topics#erase-a-key",
		"how many brokers can die before I lose data":                       "start/concepts#how-many-brokers-can-fail",
		"stop one noisy client from hogging the cluster":                    "security/quotas#quotas",

		"one broker is much busier than the others": "operate/troubleshoot#one-broker-is-busier-than-the-others",
		"how many partitions can a broker have":     "operate/sizing#how-many-partitions-per-topic-and-broker",
		"how many partitions should my topic have":  "operate/sizing#how-many-partitions-per-topic-and-broker",

		"can I run it on a Mac or on Graviton":     "start/install#tested-platforms",
		"move the data directory to a bigger disk": "operate/deploy#move-the-data-directory-to-a-bigger-disk",
		"can I use NFS": "operate/sizing#disks",

		"put a broker in maintenance mode for OS patching": "operate/maintain#maintenance-mode-such-as-for-os-patching",
		"prevent accidental topic deletion":                "develop/topics#protect-a-topic-from-deletion",

		"is it production ready":      "start/install#is-sluice-ready-for-production",
		"uninstall":                   "start/install#uninstall",
		"rename a topic":              "develop/topics#rename-a-topic",
		"can I run two brokers":       "start/concepts#can-i-run-two-brokers",
		"turn off fsync to go faster": "operate/sizing#turn-off-fsync-for-faster-writes",

		"does Debezium work":         "develop/clients#kafka-connect-and-debezium",
		"how do I run Kafka Connect": "develop/clients#kafka-connect-and-debezium",
	} {
		matches, _, err := Search(question)
		if err != nil {
			t.Fatal(err)
		}

		var found []string
		for _, m := range matches[:min(len(matches), 3)] {
			found = append(found, m.Name+"#"+anchor(m.Section))
		}
		if !slices.Contains(found, want) {
			t.Errorf("%q finds %v, want %s", question, found, want)
		}
	}
}

func TestSearchIgnoresComments(t *testing.T) {
	for _, query := range []string{"runs until stopped", "not run", "begin end"} {
		matches, _, err := Search(query)
		if err != nil || len(matches) == 0 {
			t.Fatalf("Search(%q) = %v, %v", query, matches, err)
		}

		for _, m := range matches {
			if strings.Contains(m.Excerpt, "<!--") || strings.Contains(m.Excerpt, "-->") {
				t.Errorf("%q shows a comment of %s: %s", query, m.Name, m.Excerpt)
			}
		}
	}
}

func TestStem(t *testing.T) {
	for word, text := range map[string]string{"lagging": "lags", "stopped": "stop", "running": "runs", "planned": "planned", "setting": "settings"} {
		if count(text, stem(word)) == 0 {
			t.Errorf("%q has the stem %q, which does not find %q", word, stem(word), text)
		}
	}
}

func TestPartialMatches(t *testing.T) {
	if matches, _, err := Search("broker xyzzy"); len(matches) != maxPartial {
		t.Errorf("got %d partial matches, %v; want %d", len(matches), err, maxPartial)
	}
	if matches, _, err := Search("broker"); len(matches) <= maxPartial {
		t.Errorf("got only %d complete matches, %v", len(matches), err)
	}
	for _, query := range []string{"xyzzy", "how do I xyzzy?", "<script>alert(1)", "???", "\xff"} {
		if matches, _, err := Search(query); len(matches) > 0 || err != nil {
			t.Errorf("Search(%q) = %v, %v; want nothing", query, matches, err)
		}
	}
}

func TestAbsentWords(t *testing.T) {
	for query, want := range map[string][]string{
		"does Xyzzy work?":         {"xyzzy"},
		"xyzzy broker plugh xyzzy": {"xyzzy", "plugh"},
		"does Debezium work":       nil,
		"wipe my brokers":          nil, // A synonym or another ending counts.
	} {
		matches, absent, err := Search(query)
		if len(matches) == 0 || !slices.Equal(absent, want) {
			t.Errorf("Search(%q) has %d matches and lacks %q, %v; want it to lack %q", query, len(matches), absent, err, want)
		}
	}
}

func TestExcerpt(t *testing.T) {
	terms, long := []term{{[]string{"lag", "behind"}, 1}, {[]string{"group"}, 1}}, strings.Repeat(" word", 30)
	for body, want := range map[string]string{
		"A lag.\n| A [group](groups.md) **lags** by `n`. |\n": "A group lags by n.",
		"It is behind.\n":           "It is behind.",
		"It is behind.\nIt lags.\n": "It lags.",
		"Nothing.\n":                "",
		"lag" + long:                "lag" + long[:75] + " ...",
		long + " group lag" + long:  "..." + long[:70] + " group lag ...",
	} {
		if got := excerpt("## Group lag\n"+body, terms); got != want {
			t.Errorf("excerpt(%q) = %q, want %q", body, got, want)
		}
	}
}

func TestSection(t *testing.T) {
	const first, nested, last = "## Kafka's `a.b`\n```sh\n# comment\n```\n", "### Nested\ntext\n", "## Last\nend"
	const page = "# Title\n" + first + nested + last
	for name, want := range map[string]string{
		"kafkas-ab": first + nested, "Kafka's `a.b`": first + nested, "nested": nested, "last": last, "title": page, "comment": "", "": "",
	} {
		if got := Section(page, name); got != want {
			t.Errorf("Section(%q) = %q, want %q", name, got, want)
		}
	}
}

// TestLinksFindSections checks that "sluice docs" prints the section of every link in the manual.
func TestLinksFindSections(t *testing.T) {
	pages, err := Pages()
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	for _, p := range pages {
		if texts[p.Name], err = p.Text(""); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range texts {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if target, ok := texts[m[2]]; ok && m[3] != "" && Section(target, m[3][1:]) == "" {
				t.Errorf("%s: %s has no section %s", name, m[2], m[3])
			}
		}
	}
}

// TestDeletedTopic requires the first match, because the reader has minutes to act.
func TestDeletedTopic(t *testing.T) {
	for _, question := range []string{
		"I deleted a topic", "I deleted a topic by mistake, can I get it back", "undo topic delete", "recover a deleted topic",
		"undelete topic", "accidentally deleted a topic", "trimmed a topic by mistake",
	} {
		matches, _, err := Search(question)
		if len(matches) == 0 || matches[0].Name != "backup-and-migration/backup" || !strings.HasPrefix(matches[0].Section, "I deleted") {
			t.Errorf("%q finds %+v, %v", question, matches[:min(len(matches), 1)], err)
		}
	}
}
