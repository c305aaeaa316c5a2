package xa

import (
	"bufio"
	"bytes"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

// buildTransfer builds the service once for all runs.
func buildTransfer(t *testing.T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "transfer")
	build := exec.Command("go", "build", "-o", name, "./transfer")
	build.Dir = filepath.Join(cluster.Root(), "compat", "suites", "xa")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the service: %v\n%s", err, out)
	}
	return name
}

// life is one process of the service.
type life struct {
	command *exec.Cmd
	in      io.WriteCloser
	steps   *bufio.Reader
	said    *output
	// replaced: another one has done its work.
	replaced bool
	// late ends a service that hangs, with what its goroutines wait for.
	late *time.Timer
}

// lifeBound is more than any life takes on a busy machine.
const lifeBound = 5 * time.Minute

// output keeps what a process says while others read it.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func begin(t *testing.T, name string, args ...string) *life {
	t.Helper()
	l := &life{command: exec.Command(name, args...), said: &output{}}
	l.command.SysProcAttr = process.EndWithParent()
	l.command.Stderr = l.said
	out, err := l.command.StdoutPipe()
	if err == nil {
		l.in, err = l.command.StdinPipe()
	}
	if err == nil {
		err = l.command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	l.steps = bufio.NewReader(out)
	l.late = time.AfterFunc(lifeBound, func() { l.signal(syscall.SIGQUIT) })
	return l
}

// next is the step that the service has made; "" when it has ended.
func (l *life) next() string {
	line, err := l.steps.ReadString('\n')
	if err != nil {
		return ""
	}
	return strings.TrimSpace(line)
}

// goOn lets the service make its next step.
func (l *life) goOn() { _, _ = l.in.Write([]byte("\n")) } // one that was killed needs no word

func (l *life) signal(s syscall.Signal) { _ = l.command.Process.Signal(s) } // it may have ended

// end waits for the end and gives the exit status, -1 of one that was killed.
func (l *life) end() int {
	_, _ = io.Copy(io.Discard, l.steps) // steps that nobody waits for
	_ = l.command.Wait()                // the status tells
	l.late.Stop()
	return l.command.ProcessState.ExitCode()
}
