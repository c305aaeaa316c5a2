//go:build kafka

package positions

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// ability is what a case needs of a client.
type ability int

const (
	patterns ability = 1 << iota
	// waits means that a member stays in its group while one of its topics is missing.
	waits
	// strict is the policy "none".
	strict
	// library means that the application decides on commits and subscriptions, and no framework.
	library
)

type client struct {
	name, protocol, language string
	can                      ability
}

func (c client) String() string { return c.name + "-" + c.protocol }

const everything = patterns | waits | strict | library

var clients = []client{
	{name: "java", protocol: "classic", language: "java", can: everything},
	{name: "java", protocol: "consumer", language: "java", can: everything},
	{name: "librdkafka", protocol: "classic", language: "python", can: everything},
	{name: "librdkafka", protocol: "consumer", language: "python", can: everything},
	{name: "franz-go", protocol: "classic", language: "go", can: everything},
	{name: "franz-go", protocol: "consumer", language: "go", can: everything},
	{name: "sarama", protocol: "classic", language: "go", can: patterns | library},
	{name: "streams", protocol: "classic", language: "java", can: patterns},
	{name: "streams", protocol: "streams", language: "java"},
	{name: "connect", protocol: "classic", language: "java", can: patterns | waits},
	{name: "connect", protocol: "consumer", language: "java", can: patterns | waits},
}

// programs are the running programs of all languages, and what they have printed.
type programs struct {
	inputs map[string]io.Writer // by language

	mu      sync.Mutex
	started int
	events  map[string][]string // by the reader's id and the kind of event
}

// startPrograms starts what the script run has built. Kafka Connect works for these brokers.
func startPrograms(t *testing.T, brokers string) *programs {
	built := os.Getenv("READERS")
	if built == "" {
		cluster.SkipUnlessRequired(t, "the readers are not built: use compat/run positions")
	}

	p := &programs{inputs: make(map[string]io.Writer), events: make(map[string][]string)}
	p.run(t, "go", filepath.Join(built, "go-readers"))
	p.run(t, "python", filepath.Join(os.Getenv("CACHE"), "py/bin/python"), "readers.py")
	p.run(t, "java", "env", "EXTRA_CP="+filepath.Join(built, "classes"), "KAFKA_TOOL_FLAGS=-Xmx1G -XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
		filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka"), "class", "Readers", brokers, t.TempDir())
	return p
}

func (p *programs) run(t *testing.T, language string, command ...string) {
	program := exec.CommandContext(t.Context(), command[0], command[1:]...)
	program.SysProcAttr = process.EndWithParent()
	program.Stderr = os.Stderr
	input, err := program.StdinPipe()
	site.Must(t, err)
	output, err := program.StdoutPipe()
	site.Must(t, err)
	site.Must(t, program.Start())
	p.inputs[language] = input

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			p.note(lines.Text())
		}
		if err := program.Wait(); t.Context().Err() == nil {
			t.Errorf("the program for %s has exited: %v", language, err)
		}
	})
}

func (p *programs) note(line string) {
	id, rest, _ := strings.Cut(line, " ")
	kind, text, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(id, "reader-") {
		fmt.Fprintln(os.Stderr, line) // Some clients log to standard output.
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.events[id+" "+kind] = append(p.events[id+" "+kind], text)
}

// reader is a member of a group, or a monitor.
type reader struct {
	t        testing.TB
	programs *programs
	input    io.Writer
	id       string
	stopping bool
}

// start takes the words of the command "start" from BROKERS on. The reader stops with the test at the latest.
func (p *programs) start(t testing.TB, c client, settings ...string) *reader {
	p.mu.Lock()
	p.started++
	r := &reader{t: t, programs: p, input: p.inputs[c.language], id: fmt.Sprint("reader-", p.started)}
	p.mu.Unlock()

	_, err := fmt.Fprintln(r.input, "start", r.id, c.name, c.protocol, strings.Join(settings, " "))
	site.Must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s %q has received %.400s; errors: %.1000s", r.id, settings, fmt.Sprint(r.events("record")), fmt.Sprint(r.events("error")))
		}
		r.stop()
	})
	return r
}

func (r *reader) events(kind string) []string {
	r.programs.mu.Lock()
	defer r.programs.mu.Unlock()
	return slices.Clone(r.programs.events[r.id+" "+kind])
}

// stop returns when the reader has left its group.
func (r *reader) stop() {
	r.t.Helper()
	if r.stopping {
		return
	}

	r.stopping = true
	_, err := fmt.Fprintln(r.input, "stop", r.id)
	site.Must(r.t, err)
	site.Poll(r.t, "the reader to stop", func() bool { return len(r.events("stopped")) > 0 })
}
