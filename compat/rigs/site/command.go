package site

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

// Result is the outcome of a sluice command.
type Result struct {
	Args           []string
	Stdout, Stderr string
	// Status is the exit status, or -1 if the command did not start or was killed.
	Status int
}

// Err returns nil for status 0, and otherwise an error that includes the output.
func (r Result) Err() error {
	if r.Status == 0 {
		return nil
	}
	return fmt.Errorf("sluice %s: exit status %d\n%s%s", strings.Join(r.Args, " "), r.Status, r.Stdout, r.Stderr)
}

// Command returns sluice with exactly these arguments, for the test to start. It is killed after Patience.
func Command(t testing.TB, args ...string) *process.Cmd { return commandOf(t, "", args) }

func commandOf(t testing.TB, binary string, args []string) *process.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	t.Cleanup(cancel)
	if process.Simulated() {
		return process.Command(ctx, nil, args...)
	}
	if binary == "" {
		binary = cluster.Binary(t)
	}
	return process.Command(ctx, []string{binary}, args...)
}

// online splits a line at spaces, and adds the site's addresses and timeout.
func (s *Site) online(line string) []string {
	args := strings.Fields(line)
	if s.Timeout > 0 && !slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--timeout") }) {
		args = append(args, fmt.Sprint("--timeout=", s.Timeout))
	}
	return slices.Concat(args, s.login, []string{"-b", s.Servers()})
}

// Exec runs sluice with exactly these arguments and this standard input. Offline commands need it.
func (s *Site) Exec(input string, args ...string) Result {
	var stdout, stderr strings.Builder
	cmd := commandOf(s.T, s.Binary, args)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	if err := cmd.Start(); err != nil {
		stderr.WriteString(err.Error())
	}
	status := cmd.ExitCode()
	return Result{args, stdout.String(), stderr.String(), status}
}

// Command returns a command against the site for the test to start. Arguments are separated by spaces.
func (s *Site) Command(line string) *process.Cmd { return commandOf(s.T, s.Binary, s.online(line)) }

// Try runs a command against the site, with lines as its input. Arguments are separated by spaces.
func (s *Site) Try(line string, input ...string) Result {
	if len(input) == 0 {
		return s.Exec("", s.online(line)...)
	}
	return s.Exec(strings.Join(input, "\n")+"\n", s.online(line)...)
}

// Sluice is Try for a command that must succeed. It returns the standard output.
func (s *Site) Sluice(line string, input ...string) string {
	s.T.Helper()
	r := s.Try(line, input...)
	s.Must(r.Err())
	return r.Stdout
}

// Match runs a command against the site, with one line of input. It returns standard output and standard error in the
// order written, and an error unless the command has this exit status and its output matches a regular expression.
func (s *Site) Match(status int, pattern, line string) (string, error) {
	cmd := s.Command(line)
	cmd.Stdin = strings.NewReader("input\n")
	out, _ := cmd.CombinedOutput()
	if got := cmd.ExitCode(); got != status || !regexp.MustCompile(pattern).Match(out) {
		return "", fmt.Errorf("sluice %s: status %d, want %d and %q:\n%s", line, got, status, pattern, out)
	}
	return string(out), nil
}

// Expect is Match that fails the test.
func (s *Site) Expect(status int, pattern, line string) string {
	s.T.Helper()
	out, err := s.Match(status, pattern, line)
	s.Must(err)
	return out
}

// Await repeats a command until it succeeds with matching output.
func (s *Site) Await(pattern, line string) {
	s.T.Helper()
	s.Eventually(func() error { _, err := s.Match(0, pattern, line); return err })
}

// JSON runs a command with -o json and decodes its output.
func JSON[T any](s *Site, line string) (result T) {
	s.T.Helper()
	s.Must(json.Unmarshal([]byte(s.Sluice(line+" -o json")), &result))
	return result
}

// Numbers returns the decimal numbers from one number up to, but excluding, another.
func Numbers(from, to int) (numbers []string) {
	for n := from; n < to; n++ {
		numbers = append(numbers, fmt.Sprint(n))
	}
	return numbers
}

// Produce writes one record for each of Numbers(from, to).
func (s *Site) Produce(topic string, from, to int) {
	s.T.Helper()
	s.Sluice("produce "+topic, Numbers(from, to)...)
}

// Holds checks that a topic with one partition has exactly the records of Produce(topic, from, to), in order.
func (s *Site) Holds(topic string, from, to int) {
	s.T.Helper()
	got := s.Sluice("consume -e " + topic)
	if got != strings.Join(append(Numbers(from, to), ""), "\n") {
		s.T.Fatalf("%s holds %v, want %d to %d", topic, strings.Fields(got), from, to-1)
	}
}
