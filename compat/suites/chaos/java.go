package chaos

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

// javaLoad is a JVM that runs java/Workload.java.
type javaLoad struct {
	cmd   *exec.Cmd
	input io.Closer // closing it ends the workload
	ready chan struct{}
	ended chan struct{}

	history *javaHistory // belongs to the reader of the output until ended is closed
}

// javaCommand returns a program of the JDK that compat/rigs/kafka/kafka uses.
func javaCommand(name string) string {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		return filepath.Join(home, "bin", name)
	}
	return name
}

func kafkaTool() string { return filepath.Join(cluster.Root(), "compat/rigs/kafka/kafka") }

// compileJava returns the directory with the workload's classes.
func compileJava(t *testing.T) string {
	t.Helper()
	for _, program := range []string{javaCommand("javac"), "mvn"} {
		if _, err := exec.LookPath(program); err != nil {
			cluster.SkipUnlessRequired(t, "the Java client needs a JDK and Maven: %v", err)
		}
	}

	install := exec.CommandContext(t.Context(), kafkaTool(), "classpath")
	install.Stderr = t.Output()
	jars, err := install.Output()
	if err != nil {
		t.Fatalf("fetch Kafka's jars: %v", err)
	}

	sources, err := filepath.Glob(filepath.Join(cluster.Root(), "compat/suites/chaos/java/*.java"))
	if err != nil {
		t.Fatal(err)
	}

	classes := t.TempDir()
	args := []string{"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "--release", "25", "-proc:none",
		"-cp", strings.TrimSpace(string(jars)), "-d", classes}
	if out, err := exec.CommandContext(t.Context(), javaCommand("javac"), append(args, sources...)...).CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return classes
}

// startJava returns once each group has processed records. The clients' log is the artifact java.log.
func startJava(t *testing.T, classes string, seeds []string, seed uint64) *javaLoad {
	t.Helper()
	log, err := os.Create(filepath.Join(t.ArtifactDir(), "java.log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })

	cmd := exec.CommandContext(t.Context(), kafkaTool(), "class", "Workload", strings.Join(seeds, ","), strconv.FormatUint(seed, 10))
	cmd.Env = append(os.Environ(), "EXTRA_CP="+classes)
	cmd.Stderr = log
	cmd.SysProcAttr = process.EndWithParent()
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	l := &javaLoad{cmd: cmd, input: input, ready: make(chan struct{}), ended: make(chan struct{}), history: newJavaHistory()}
	go l.read(output)
	t.Cleanup(func() { <-l.ended })

	select {
	case <-l.ready:
	case <-l.ended:
		t.Fatalf("the Java clients did not start: %q", l.history.failures)
	}
	return l
}

// read records the JVM's output until it exits.
func (l *javaLoad) read(output io.Reader) {
	defer close(l.ended)

	lines := bufio.NewScanner(output)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "ready ") {
			close(l.ready)
		}
		l.history.add(lines.Text())
	}
	if err := lines.Err(); err != nil {
		l.history.fail("read the JVM's output: %v", err)
		_ = l.cmd.Process.Kill()
	}
	if err := l.cmd.Wait(); err != nil {
		l.history.fail("the JVM: %v", err)
	}
}

// finish ends the workload, and returns what its clients saw. All faults must be over.
func (l *javaLoad) finish() *javaHistory {
	_ = l.input.Close()

	// Each of the workload's seven last steps gives up after a minute.
	limit := time.AfterFunc(8*time.Minute, func() { _ = l.cmd.Process.Kill() })
	defer limit.Stop()

	<-l.ended
	return l.history
}
