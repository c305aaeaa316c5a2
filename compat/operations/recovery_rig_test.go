package operations

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/cluster"
)

// site is a cluster whose disks a test damages. Brokers are numbered from 1, and each record's value is its number.
type site struct {
	t       *testing.T
	brokers []*cluster.Broker
}

// newSite starts brokers with the topic t, which has 100 records and a replica on each broker.
func newSite(t *testing.T, size int) *site {
	t.Parallel()
	s, o := &site{t: t}, cluster.Options{ReadyWithin: time.Minute, Overrides: []string{"sluice.balancer.enable=false"}}
	if size == 1 {
		o.Overrides = []string{"sluice.http.listeners=" + cluster.FreeAddress(t)}
		s.brokers = []*cluster.Broker{cluster.Start(t, o)}
	} else {
		s.brokers = cluster.StartSeveral(t, size, o)
	}
	s.client("", "topic", "create", "t", "-p", "1", "-r", fmt.Sprint(size))
	s.produce("t", 0, 100)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// run returns the standard output of a command. The error includes its standard error.
func (s *site) run(input string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), cluster.Binary(s.t), args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("sluice %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

func (s *site) running() (addresses []string) {
	for _, b := range s.brokers {
		if b.Running() {
			addresses = append(addresses, b.Address())
		}
	}
	return addresses
}

func (s *site) client(input string, args ...string) string {
	s.t.Helper()
	out, err := s.run(input, append(args, "-b", strings.Join(s.running(), ","), "--timeout", "60s")...)
	s.must(err)
	return out
}

func numberedLines(from, to int) string {
	var b strings.Builder
	for n := from; n < to; n++ {
		fmt.Fprintln(&b, n)
	}
	return b.String()
}

func (s *site) produce(topic string, from, to int) {
	s.t.Helper()
	s.client(numberedLines(from, to), "produce", topic)
}

func (s *site) holds(topic string, from, to int) {
	s.t.Helper()
	if got := s.client("", "consume", topic, "-e"); got != numberedLines(from, to) {
		s.t.Fatalf("%s holds %v, want %d to %d", topic, strings.Fields(got), from, to-1)
	}
}

func (s *site) healthy() {
	s.t.Helper()
	s.client("", "cluster", "wait", "--healthy", "--nodes", fmt.Sprint(len(s.brokers)))
}

// servedBy checks the records of t in one broker's replica.
func (s *site) servedBy(broker, from, to int) {
	s.t.Helper()
	s.healthy()
	s.poll("a leadership transfer", func() bool {
		_, err := s.run("", "partition", "leader", "t/0", fmt.Sprint(broker), "-b", s.running()[0])
		return err == nil
	})
	s.holds("t", from, to)
}

func (s *site) poll(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (s *site) logs(broker int, text string) {
	s.t.Helper()
	s.poll(text, func() bool { return strings.Contains(s.brokers[broker-1].Output(), text) })
}

func (s *site) stop(brokers ...int) {
	s.t.Helper()
	for _, n := range brokers {
		s.must(s.brokers[n-1].Stop())
	}
}

func (s *site) start(brokers ...int) {
	s.t.Helper()
	var some []*cluster.Broker
	for _, n := range brokers {
		some = append(some, s.brokers[n-1])
	}
	cluster.StartAll(s.t, some)
}

// path returns a name in a broker's data directory, or the directory itself.
func (s *site) path(broker int, name ...string) string {
	return filepath.Join(s.brokers[broker-1].DataDir(), filepath.Join(name...))
}

// backUp copies a directory and returns the function that restores it.
func (s *site) backUp(dir string) (restore func()) {
	backup := s.t.TempDir()
	s.must(os.CopyFS(backup, os.DirFS(dir)))
	return func() {
		s.must(os.RemoveAll(dir))
		s.must(os.CopyFS(dir, os.DirFS(backup)))
	}
}

// corrupt inverts a byte in each file that matches. A negative position counts from the end.
func (s *site) corrupt(pattern string, position int) {
	s.t.Helper()
	names, err := filepath.Glob(pattern)
	if len(names) == 0 {
		s.t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		s.must(err)
		if len(data) > 0 {
			data[(len(data)+position)%len(data)] ^= 0xff
			s.must(os.WriteFile(name, data, 0o600))
		}
	}
}

// recover runs sluice recover and checks that its list contains a text, ignoring the alignment.
func (s *site) recover(want string, args ...string) {
	s.t.Helper()
	out, err := s.run("", append([]string{"recover", "--yes"}, args...)...)
	s.must(err)
	if !strings.Contains(strings.Join(strings.Fields(out), " "), want) || want == "" && out != "" {
		s.t.Fatalf("sluice recover printed\n%swant %q", out, want)
	}
}

func (s *site) recoverFails(want string, args ...string) {
	s.t.Helper()
	_, err := s.run("", append([]string{"recover"}, args...)...)
	if err == nil || !strings.Contains(strings.Join(strings.Fields(err.Error()), " "), want) {
		s.t.Fatalf("got %v, want an error with %q", err, want)
	}
}
