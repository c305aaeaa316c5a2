package producers

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Programs are the built programs of all clients.
type Programs struct{ dir string }

func script(name string) string {
	return filepath.Join(cluster.Root(), "compat/suites/drill/apps", name)
}

// Install fetches the clients that the machine lacks, and builds their programs. These last until the test ends.
func Install(t testing.TB) Programs {
	t.Helper()
	for _, tool := range []string{"javac", "mvn", "node", "npm", "flock"} {
		if _, err := exec.LookPath(tool); err != nil {
			cluster.SkipUnlessRequired(t, "the clients need a JDK, Maven, Node.js with npm, and flock: %v", err)
		}
	}

	p := Programs{dir: t.TempDir()}
	install := exec.CommandContext(t.Context(), script("install"), p.dir)
	install.Stderr = t.Output()
	out, err := install.Output()
	if err != nil {
		t.Fatalf("failed to install the clients: %v\n%s", err, out)
	}
	if _, reason, skipped := strings.Cut(string(out), "skip: "); skipped {
		cluster.SkipUnlessRequired(t, "%s", reason)
	}
	return p
}

// run starts the program of a language, which is killed when ctx ends, and returns its standard input.
func (p Programs) run(ctx context.Context, l *Load, language string, arguments []string) io.Writer {
	program := exec.CommandContext(ctx, script("start"), append([]string{language}, arguments...)...)
	program.Env = append(os.Environ(), "DRILL_BUILD="+p.dir)
	program.SysProcAttr = process.EndWithParent()
	program.Stderr = l.log
	input, err := program.StdinPipe()
	site.Must(l.t, err)
	output, err := program.StdoutPipe()
	site.Must(l.t, err)
	site.Must(l.t, program.Start())

	l.running.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if !l.reports.note(lines.Text()) {
				fmt.Fprintln(l.log, lines.Text()) // Some clients log to standard output.
			}
		}
		if err := program.Wait(); ctx.Err() == nil {
			l.t.Errorf("the program for %s has exited: %v", language, err)
		}
	})
	return input
}
