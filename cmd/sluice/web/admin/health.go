package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// BrokerState is how far a broker is, by Kafka's numbers.
type BrokerState int8

// The states of a broker (Kafka's BrokerState).
const (
	Starting BrokerState = 1
	Recovery BrokerState = 2
	Running  BrokerState = 3
	Stopping BrokerState = 6 // controlled shutdown
)

// Check is one thing that has to be well before clients are served.
type Check struct {
	Name string
	// Problem says what is not well, "" when nothing is.
	Problem string
	// Note says what is not well and does not keep clients from being served, "" when nothing is.
	Note string
}

// State is how far the broker is and what was checked.
type State struct {
	Broker BrokerState
	Checks []Check
}

// Ready reports whether clients are served.
func (s State) Ready() bool {
	for _, c := range s.Checks {
		if c.Problem != "" {
			return false
		}
	}
	return s.Broker == Running
}

// text is the answer of /readyz: with every check when asked for, else with those that failed
// and those with a note.
func (s State) text(verbose bool) string {
	var b strings.Builder
	for _, c := range s.Checks {
		switch {
		case c.Problem != "":
			fmt.Fprintf(&b, "[-] %s: %s\n", c.Name, c.Problem)
		case c.Note != "":
			fmt.Fprintf(&b, "[!] %s: %s\n", c.Name, c.Note)
		case verbose:
			fmt.Fprintf(&b, "[+] %s\n", c.Name)
		}
	}
	if s.Ready() {
		b.WriteString("ready\n")
	} else {
		b.WriteString("not ready\n")
	}
	return b.String()
}

// state returns the checks, and a note for each problem. Only a verbose request waits for the current problems.
func (s *Server) state(r *http.Request) State {
	state := s.o.State()
	state.Checks = slices.Clone(state.Checks)
	for _, p := range health.Shorten(s.problems(r.URL.Query().Has("verbose"))) {
		state.Checks = append(state.Checks, Check{Name: fmt.Sprintf("%s (%s)", p.Kind, p.Severity), Note: p.String() + "; " + wording.Escape(p.Remedy)})
	}
	return state
}

func (s *Server) problems(current bool) []health.Problem {
	if s.o.Problems == nil {
		return nil
	}
	return s.o.Problems(current)
}

func (s *Server) collectProblems(out *sink) {
	counts := make(map[[2]string]int)
	for _, p := range s.problems(true) {
		counts[[2]string{p.Kind, string(p.Severity)}]++
	}
	for labels, n := range counts {
		out.set("sluice_problems", float64(n), labels[:]...)
	}
}

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) { s.state(r).respond(w, r) }

// readyzWithoutNames leaves out the texts of the checks, which can name topics and groups.
func (s *Server) readyzWithoutNames(w http.ResponseWriter, r *http.Request) {
	const hidden = "run sluice cluster health for the details"
	state := s.state(r)
	for i, c := range state.Checks {
		if c.Problem != "" {
			state.Checks[i].Problem = hidden + ", or read this node's log"
		} else if c.Note != "" {
			state.Checks[i].Note = hidden
		}
	}
	state.Checks = slices.Compact(state.Checks)
	state.respond(w, r)
}

func (s State) respond(w http.ResponseWriter, r *http.Request) {
	code := http.StatusOK
	if !s.Ready() {
		code = http.StatusServiceUnavailable
	}
	say(w, code, s.text(r.URL.Query().Has("verbose")))
}
