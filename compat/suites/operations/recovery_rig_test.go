package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// rig is a cluster whose disks a test damages. Each record's value is its number.
type rig struct{ *site.Site }

// newSite starts brokers with the topic t, which has 100 records and a replica on each broker.
func newSite(t *testing.T, size int) *rig {
	setting := noBalancer
	if size == 1 {
		setting = "sluice.http.listeners=" + cluster.FreeAddress(t)
	}
	s := emptySite(t, size, setting)
	s.Sluice(fmt.Sprint("topic create t -p 1 -r ", size))
	s.Produce("t", 0, 100)
	return s
}

// run returns the standard output of a command. The error includes its standard error.
func (s *rig) run(input string, args ...string) (string, error) {
	r := s.Exec(input, args...)
	return r.Stdout, r.Err()
}

// servedBy checks the records of t in one broker's replica.
func (s *rig) servedBy(broker, from, to int) {
	s.T.Helper()
	s.Healthy()
	s.Poll("a leadership transfer", func() bool {
		_, err := s.run("", "partition", "leader", "t/0", fmt.Sprint(broker), "-b", s.Seeds()[0])
		return err == nil
	})
	s.Holds("t", from, to)
}

// recover runs sluice recover and checks that its list contains a text, ignoring the alignment.
func (s *rig) recover(want string, args ...string) {
	s.T.Helper()
	out, err := s.run("", append([]string{"recover", "--yes"}, args...)...)
	s.Must(err)
	if !strings.Contains(strings.Join(strings.Fields(out), " "), want) || want == "" && out != "" {
		s.T.Fatalf("sluice recover printed\n%swant %q", out, want)
	}
}

func (s *rig) recoverFails(want string, args ...string) {
	s.T.Helper()
	_, err := s.run("", append([]string{"recover"}, args...)...)
	if err == nil || !strings.Contains(strings.Join(strings.Fields(err.Error()), " "), want) {
		s.T.Fatalf("got %v, want an error with %q", err, want)
	}
}
