package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// oddText contains ESC, BEL, CR, LF, DEL, the 8-bit CSI and a bidi override.
const oddText = "odd\x1b[1m\a\r\nline\x7f\u009b\u202eend"

// checkEscaped requires that output shows oddText, and none of its control characters.
func checkEscaped(t *testing.T, args []string, output string) {
	t.Helper()
	if !utf8.ValidString(output) || strings.ContainsAny(output, "\x1b\a\r\x7f\u009b\u202e") ||
		strings.Contains(output, "\nline") {
		t.Errorf("%q printed raw text: %q", args, output)
	}
	if !strings.Contains(output, `odd\`) {
		t.Errorf("%q did not print the escaped text: %q", args, output)
	}
}

// oddClient connects with oddText as its client id.
func (f *fixture) oddClient(opts ...kgo.Opt) *kgo.Client {
	f.t.Helper()
	cl, err := kgo.NewClient(append(opts, kafkaDialer(), kgo.SeedBrokers(f.addr), kgo.ClientID(oddText))...)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(cl.Close)
	return cl
}

// createGroups commits an offset of the topic "orders" for each group, with oddText as metadata.
func (f *fixture) createGroups(groups ...string) {
	f.t.Helper()
	adm := kadm.NewClient(f.oddClient())
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", LeaderEpoch: -1, Metadata: oddText})
	for _, group := range groups {
		if err := adm.CommitAllOffsets(f.t.Context(), group, offsets); err != nil {
			f.t.Fatal(err)
		}
	}
}

func TestCommandsEscapeUntrustedText(t *testing.T) {
	isolated(t, func(t *testing.T) {
		data := t.TempDir()
		f := startIn(t, data, "broker.rack="+oddText, "transaction.two.phase.commit.enable=true",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
		f.ok("secret", "user", "create", "odd\u202ename") // The broker rejects control characters in user names.
		f.ok("", "topic", "create", "orders", "-c", "errors.deadletterqueue.group.enable=true")
		f.ok("", "topic", "create", "view", "-c", "view.source=orders", "-c", "view.filter=key = '"+oddText+"'")
		f.ok(oddText, "produce", "orders", "-D", "|", "-k", "k", "-H", oddText+"="+oddText)
		inactive := oddText + "\xff"
		f.createGroups(inactive)
		member := f.oddClient(kgo.ConsumerGroup(oddText), kgo.InstanceID(oddText), kgo.ConsumeTopics("orders"))
		if err := member.PollFetches(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		f.begin(oddText)

		const detailed, all = "table wide json jsonl yaml", "table wide json jsonl yaml name"
		for _, c := range []struct {
			args  []string
			forms string
			code  int
		}{
			{[]string{"user", "list"}, all, 0},
			{[]string{"user", "delete", "odd\u202ename", "--yes"}, "", 0},
			{[]string{"acl", "create", "--principal", oddText, "--consumer", "--group", oddText}, all, 0},
			{[]string{"acl", "list"}, all, 0},
			{[]string{"acl", "explain", "--principal", oddText, "--group", oddText}, detailed, 0},
			{[]string{"acl", "delete", "--principal", oddText, "--yes"}, "", 0},
			{[]string{"config", "set", "group", oddText, "share.auto.offset.reset=earliest"}, "", 0},
			{[]string{"topic", "trim", "--regex", oddText, "--to", "end"}, "", exitUsage},
			{[]string{"redrive", "orders", "--progress-group", oddText}, "", exitConflict},
			{[]string{"group", "list"}, all, 0},
			{[]string{"group", "describe", oddText, inactive}, all, 0},
			{[]string{"group", "offsets", inactive}, "wide json jsonl yaml", 0},
			{[]string{"group", "remove-members", oddText, "--member", oddText}, "", exitNotFound},
			{[]string{"group", "remove-members", oddText, "--instance", oddText, "--dry-run"}, all, 0},
			{[]string{"group", "seek", inactive, "--to", "start"}, all, 0},
			{[]string{"txn", "list"}, all, 0},
			{[]string{"txn", "describe", oddText}, all, 0},
			{[]string{"txn", "prepare", oddText}, detailed, 0},
			{[]string{"topic", "describe", "view"}, detailed, 0},
			{[]string{"config", "get", "topic", "view"}, detailed, 0},
			{[]string{"config", "get", "broker"}, detailed, 0},
			{[]string{"config", "print", "--override", "broker.rack=" + oddText}, detailed, 0},
			{[]string{"config", "lint", "/dev/null", "--override", "num.partitions=" + oddText}, detailed, exitFailed},
			{[]string{"cluster", "status"}, detailed, 0},
			{[]string{"get", "orders", "k"}, detailed, 0},
			{[]string{"message", "orders/0@0"}, detailed, 0},
			{[]string{"consume", "orders", "-n", "1"}, "json jsonl", 0},
			{[]string{"consume", "orders", "-n", "1", "-v", "-g", oddText + "2"}, "json", 0},
			{[]string{"log", "dump", "--live", "--records", filepath.Join(data, "orders-0")}, "", 0},
			{[]string{"view", "explain", "key = 'odd\x1b\u202e'"}, "", 0},
			{[]string{"topic", "alter", "orders", "-c", "retention.ms=" + oddText}, "", exitFailed},
			{[]string{"topic", "delete", "orders", "--dry-run"}, "", 0},
			{[]string{"group", "delete", oddText, "--yes"}, "", exitConflict},
			{[]string{"group", "delete-offsets", inactive, "-t", "orders"}, "", exitUsage},
			{[]string{"group", "delete", inactive, "--yes"}, "", 0},
			{[]string{"txn", "abort", oddText, "--yes"}, "", 0},
		} {
			for form := range strings.SplitSeq(c.forms, " ") {
				args := slices.Clone(c.args)
				if form != "" {
					args = append(args, "-o", form)
				}
				r := f.run("", args...)
				if r.code != c.code {
					t.Errorf("%q: exit %d, want %d: %q", args, r.code, c.code, r.errOut)
				}
				checkEscaped(t, args, r.out+r.errOut)
			}
		}
	})
}

func TestGroupNamesStayDistinct(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders")
		long := strings.Repeat("x", 30_000)
		groups := []string{
			"a", "a ", "a\u200b", "a\n", `a\n`, `"a\n"`, "a\xfe", "a\xff", "$(a)", "--yes", "größe", "my group",
			long + "#1", long + "#2",
		}
		f.createGroups(groups...)
		table, names := f.ok("", "group", "list"), f.ok("", "group", "list", "-o", "name")
		_, rows, _ := strings.Cut(table, "\n")
		for _, output := range []string{rows, names} {
			distinct := slices.Compact(slices.Sorted(strings.Lines(output)))
			if len(distinct) != len(groups) || strings.Count(output, "\n") != len(groups) {
				t.Errorf("want one distinct line for each of %d groups, got %.80q", len(groups), distinct)
			}
		}
		for row := range strings.Lines(rows) {
			if len(row) > maxCellWidth+80 {
				t.Errorf("a table row has %d bytes", len(row))
			}
		}
		for _, name := range []string{"a ", `a\n`, "größe", long + "#1"} {
			if !slices.Contains(strings.Split(names, "\n"), name) {
				t.Errorf("-o name changed %.20q", name)
			}
		}
		if offered := f.completed("group", "describe", ""); offered != "a größe my group" {
			t.Errorf("completions are %.200q", offered)
		}
	})
}

func TestPipedRecordsKeepTheirBytes(t *testing.T) {
	f := start(t)
	value := oddText + "\x00\xff"
	f.ok(value, "produce", "orders", "-D", "|", "-k", oddText)
	for _, args := range [][]string{{"consume", "orders", "-e"}, {"get", "orders", oddText}, {"message", "orders/0@0"}} {
		if got := f.ok("", args...); got != value+"\n" {
			t.Errorf("%q printed %q", args, got)
		}
	}
	var row struct{ Key string }
	if err := json.Unmarshal([]byte(f.ok("", "consume", "orders", "-eJ")), &row); err != nil || row.Key != oddText {
		t.Errorf("JSON key is %q, error %v", row.Key, err)
	}
}

func TestErrorTextKeepsOnlyJoinedLines(t *testing.T) {
	err := usagef("two\nfailures: %w", errors.Join(
		kafkaf("first", kerr.InvalidConfig, "a\nb"), fmt.Errorf("second: %w", errors.New("c\xff"))))
	want := `two\nfailures: first: a\nb (INVALID_CONFIG)` + "\n" + `second: c\xff`
	if got := errorText(err); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestSuggestedCommandRunsAsPrinted lets bash split a suggested command into arguments, and runs it.
func TestSuggestedCommandRunsAsPrinted(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		f.ok("", "topic", "create", "orders")
		groups := []string{"plain", "it's two", `$(echo a);"\*`, "--dry-run", "~", "{a,b}", oddText + "'\xff1"}
		f.createGroups(groups...)
		for _, group := range groups {
			_, command, _ := strings.Cut(f.run("", "group", "delete-offsets", "--", group).errOut, "run: sluice group delete ")
			out, err := exec.Command("bash", "-c", `printf '\0%s' `+command).Output()
			if err != nil {
				t.Fatalf("bash rejected %q: %v", command, err)
			}
			f.ok("", append([]string{"group", "delete", "--yes"}, strings.Split(string(out), "\x00")[1:]...)...)
		}
		if left := f.ok("", "group", "list", "-o", "name"); left != "" {
			t.Errorf("groups were not deleted: %q", left)
		}
	})
}

func FuzzQuoting(f *testing.F) {
	for _, s := range []string{"", oddText, `""`, `" a"`, `"\n"`, "\xff", "\ufffd", strings.Repeat("é", 300)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, quote := range []func(string) string{quoteText, quoteLine, quoteCell, shellQuote} {
			shown := quote(s)
			if needsEscape(shown, isControl) || shown != s && quote(shown) == shown {
				t.Errorf("%q is shown as %q, which is unsafe or ambiguous", s, shown)
			}
		}
		if shown := quoteText(s); shown != s && shown != strconv.Quote(s) {
			t.Errorf("%q is shown as %q", s, shown)
		}
		var b bytes.Buffer
		var decoded string
		if err := errors.Join(writeJSON(&b, s, ""), json.Unmarshal(b.Bytes(), &decoded)); err != nil {
			t.Fatal(err)
		}
		if needsEscape(b.String(), isControlInText) || utf8.ValidString(s) && decoded != s {
			t.Errorf("%q is encoded as %q", s, b.String())
		}
	})
}
