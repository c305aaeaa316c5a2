package site

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// Patience bounds every wait. It is generous because the machine may be busy.
const Patience = 2 * time.Minute

// Must fails the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Eventually calls try until it returns nil, and fails the test with the last error after Patience.
// The pause between calls grows from 5 ms to 100 ms.
func Eventually(t testing.TB, try func() error) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for pause := 5 * time.Millisecond; ; pause = min(pause*3/2, 100*time.Millisecond) {
		if err := try(); err == nil || time.Now().After(deadline) {
			Must(t, err)
			return
		}
		time.Sleep(pause)
	}
}

// Poll waits until a condition holds. The failure reads "timed out waiting for " and what.
func Poll(t testing.TB, what string, done func() bool) {
	t.Helper()
	Eventually(t, func() error {
		if !done() {
			return fmt.Errorf("timed out waiting for %s", what)
		}
		return nil
	})
}

// AwaitOutput waits until a broker has logged a text.
func AwaitOutput(t testing.TB, b *cluster.Broker, text string) {
	t.Helper()
	Poll(t, fmt.Sprintf("the broker to log %q", text), func() bool { return strings.Contains(b.Output(), text) })
}

// Must is the function Must for the site's test.
func (s *Site) Must(err error) { s.T.Helper(); Must(s.T, err) }

// Eventually is the function Eventually for the site's test.
func (s *Site) Eventually(try func() error) { s.T.Helper(); Eventually(s.T, try) }

// Poll is the function Poll for the site's test.
func (s *Site) Poll(what string, done func() bool) { s.T.Helper(); Poll(s.T, what, done) }
