package docs

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// allVar asks for the blocks that need a JVM or modules from outside as well; a program that is
// missing is then a failure. Its value may name a folder with Kafka's kafka-*.sh, or a script that
// runs them by name.
const allVar = "SLUICE_README"

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }

// block is one fenced sh block of a document and the text block behind it, if any.
type block struct {
	page   string
	line   int
	note   string // the HTML comment on the line before
	script string
	output []string // the text block, which must show the whole output
	expect []string // texts that the output must contain, in order
}

// firstSteps returns the blocks of the README, and of the pages that need one broker, in the order of the index.
func firstSteps(t *testing.T, registry string) (blocks []block) {
	read := func(page string) string {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "http://localhost:8081", registry)
	}
	pages := []string{"README.md"}
	for _, m := range regexp.MustCompile(`\]\((start/.*|develop/.*|operate/monitor.md)\) \|`).FindAllStringSubmatch(read("docs/README.md"), -1) {
		pages = append(pages, "docs/"+m[1])
	}
	for _, page := range pages {
		for _, b := range parseBlocks(read(page)) {
			switch strings.TrimSuffix(filepath.Base(page), ".md") {
			case "install": // The tests of packaging install each form.
				continue
			case "java", "python", "javascript", "go": // compat/suites/clients/examples runs the programs. Their names must be free here.
				b = block{line: b.line, script: strings.Join(creation.FindAllString(b.script, -1), "")}
			}
			if b.page = page; b.script != "" {
				blocks = append(blocks, b)
			}
		}
	}
	if len(blocks) < 40 {
		t.Fatalf("found %d blocks", len(blocks))
	}
	return blocks
}

var creation = regexp.MustCompile(`(?m)^sluice (topic|queue) create .*\n`)

// TestReadme pastes the first steps into a shell, one after the other, against one broker of this build, and compares
// the output with the pages.
func TestReadme(t *testing.T) {
	broker := cluster.Start(t, cluster.Options{Registry: true, Overrides: []string{"group.initial.rebalance.delay.ms=0"}})
	blocks := firstSteps(t, broker.RegistryURL())
	dir := t.TempDir()
	bin := filepath.Join(dir, "bin")
	if err := errors.Join(os.Mkdir(bin, 0o755), os.Symlink(cluster.Binary(t), filepath.Join(bin, "sluice"))); err != nil {
		t.Fatal(err)
	}
	// "sluice local" keeps its cluster there, and what a failure leaves of it goes.
	t.Setenv("XDG_STATE_HOME", filepath.Join(dir, "state"))
	t.Cleanup(func() {
		if out, err := exec.Command(cluster.Binary(t), "local", "down", "--purge").CombinedOutput(); err != nil {
			t.Errorf("sluice local down: %v\n%s", err, out)
		}
	})
	t.Setenv("PATH", strings.Join([]string{bin, kafkaTools(t, blocks), os.Getenv("PATH")}, string(filepath.ListSeparator)))
	for _, b := range blocks {
		switch {
		case strings.HasPrefix(b.note, "not run:"):
			continue
		case b.note == "run after: kill -9 and a new start":
			broker.Kill()
			broker.Restart()
		case b.note != "":
			t.Fatalf("%s:%d: what does %q mean?", b.page, b.line, b.note)
		}
		if missing := b.missing(); missing != "" {
			if os.Getenv(allVar) != "" {
				t.Errorf("%s:%d: %s", b.page, b.line, missing)
			}
			t.Logf("%s:%d: left out: %s", b.page, b.line, missing)
			continue
		}
		b.run(t, dir, broker.Address())
	}
}

// kafkaTools is the folder with Kafka's tools that the environment names. Where it names a script
// that runs a tool by its name (script topics ...) the folder is made.
func kafkaTools(t *testing.T, blocks []block) string {
	t.Helper()
	script := os.Getenv(allVar)
	if info, err := os.Stat(script); err != nil || info.IsDir() {
		return script
	}
	dir := t.TempDir()
	for _, b := range blocks {
		for _, m := range program.FindAllStringSubmatch(b.script, -1) {
			tool, ok := strings.CutPrefix(m[1], "kafka-")
			if !ok {
				continue
			}
			text := "#!/bin/sh\nexec '" + script + "' " + strings.TrimSuffix(tool, ".sh") + " \"$@\"\n"
			if err := os.WriteFile(filepath.Join(dir, m[1]), []byte(text), 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// run executes the block as a shell would that it is pasted into, but stops at the first failure.
func (b block) run(t *testing.T, dir, address string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	script := "set -euo pipefail\n" + strings.NewReplacer("localhost:9092", address, "--port 19092", "--port 0").Replace(b.script)
	command := exec.CommandContext(ctx, "bash", "-c", script)
	command.Dir = dir
	command.Env = append(os.Environ(), "SLUICE_BOOTSTRAP_SERVER="+address, cluster.EphemeralEnv)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	command.WaitDelay = time.Second
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("block at %s:%d: %v\n%s", b.page, b.line, err, out)
	}
	if b.output != nil && !shows(b.output, string(out)) {
		t.Errorf("block at %s:%d: the page must show this output, or mark what it omits with %s:\n%s", b.page, b.line, omission, out)
	}
	rest := string(out)
	for _, want := range b.expect {
		_, after, ok := strings.Cut(rest, want)
		if !ok {
			t.Fatalf("block at %s:%d: %q is not in the output, or not in this order:\n%s", b.page, b.line, want, out)
		}
		rest = after
	}
}

// program finds the foreign programs that a block calls.
var program = regexp.MustCompile(`(?m)(?:^|[|&;]\s*|-- )(kcat|kafka-[a-z-]+\.sh|go|curl|jq|python3)\s`)

// missing says why a block cannot be run here, "" when it can.
func (b block) missing() string {
	for _, m := range program.FindAllStringSubmatch(b.script, -1) {
		foreign := m[1] == "go" || strings.HasPrefix(m[1], "kafka-")
		if foreign && os.Getenv(allVar) == "" {
			return m[1] + " is for make compat"
		}
		if _, err := exec.LookPath(m[1]); err != nil {
			return m[1] + " is not installed"
		}
	}
	return ""
}

// parseBlocks finds the sh blocks of a Markdown text. A Python block that starts with its file's name writes that file.
func parseBlocks(text string) []block {
	var out []block
	var open *block
	fence, last := "", ""
	scan := bufio.NewScanner(strings.NewReader(text))
	for n := 1; scan.Scan(); n++ {
		line := scan.Text()
		switch {
		case fence == "" && strings.HasPrefix(line, "```"):
			fence = strings.TrimPrefix(line, "```")
			if fence == "" {
				fence = "plain"
			}
			if fence == "sh" {
				note := strings.TrimSuffix(strings.TrimPrefix(last, "<!-- "), " -->")
				if note == last {
					note = ""
				}
				out = append(out, block{line: n, note: note})
				open = &out[len(out)-1]
			}
		case line == "```":
			if fence == "file" {
				open.script, open = open.script+"END\n", nil
			}
			fence = ""
		case fence == "python" && last == "```python" && strings.HasSuffix(line, ".py"):
			out = append(out, block{line: n, script: "cat > " + strings.TrimPrefix(line, "# ") + " <<'END'\n"})
			fence, open = "file", &out[len(out)-1]
		case fence == "sh" || fence == "file":
			open.script += line + "\n"
		case fence == "text" && open != nil:
			open.output = append(open.output, line)
		case line != "" && fence == "":
			// Words in between: a text block then belongs to nothing.
			open = nil
		}
		last = line
	}
	return out
}

func TestParseBlocks(t *testing.T) {
	got := parseBlocks("a\n<!-- not run: x -->\n```sh\none\ntwo\n```\n\n```text\nout\n```\nwords\n```text\nno\n```\n```go\nx\n```\n")
	if len(got) != 1 || got[0].script != "one\ntwo\n" || got[0].note != "not run: x" || got[0].line != 3 ||
		!slices.Equal(got[0].output, []string{"out"}) {
		t.Errorf("%+v", got)
	}
}
