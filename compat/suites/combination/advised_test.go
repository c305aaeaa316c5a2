//go:build synctests

package combination

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/site"
)

// advice is a command that a cluster has advised.
type advice struct {
	site *site.Site
	line string
}

func (c *cell) isCommand(words string) bool {
	return strings.Contains(c.Exec("", append(strings.Fields(words), "--help")...).Stdout, "  sluice "+words)
}

func (c *cell) note(s *site.Site, said complaint, more ...string) {
	names := append(c.names(), readers, "standby", "start", said.group)
	for _, line := range append(said.commands(names, c.isCommand), more...) {
		if a := (advice{s, line}); !slices.Contains(c.advice, a) {
			c.log("advice: sluice %s, from %.300q", line, said.text)
			if c.outage.name == "full" && strings.HasPrefix(line, "remote claim") {
				c.T.Errorf("a full disk is no reason for sluice %s: %s", line, said.text)
			}
			c.advice = append(c.advice, a)
		}
	}
}

func (c *cell) noteFailure(line string, r site.Result) {
	c.note(c.Site, complaint{text: r.Stderr, stands: true}, retries(line, r.Stderr)...)
}

// insist also asks for advice, because health lists a stall only while clients try.
func (c *cell) insist(what string, err error) {
	c.T.Helper()
	if c.lossWorld.insist(what, err); err != nil {
		c.askHealth(false)
	}
}

// askHealth notes what the cluster and its standby advise.
func (c *cell) askHealth(faultIsOver bool) {
	sites := []*site.Site{c.Site}
	if m, ok := c.spare.(mirror); ok {
		if faultIsOver {
			c.insist("the standby's return to its source", within(m.copies))
		}
		sites = append(sites, m.Site)
	}
	for _, s := range sites {
		for _, f := range s.Health() {
			if f.Kind != "no_fault_tolerance" { // Two subjects are meant to have one replica.
				c.note(s, complaint{f.Text + "; " + f.Remedy, f.Group, slices.Concat(f.Topics, f.Partitions), faultIsOver})
			}
		}
	}
}

// copies returns an error while the standby reports a stall. That report outlasts the source's outage by a few retries,
// and advises a promotion if it stands.
func (m mirror) copies() error {
	for _, f := range m.Health() {
		if f.Kind == "mirror_stalled" {
			return errors.New(f.Text)
		}
	}
	return nil
}

// followAdvice runs the advised commands. After a takeover the operator first repeats the changes, as the manual says.
func (c *cell) followAdvice() (acted bool) {
	if acted = c.mayLackSettings || len(c.advice) > 0; c.mayLackSettings {
		c.keepMore()
		c.mayLackSettings = false
	}
	c.runAdvice()
	if m, ok := c.spare.(mirror); ok && acted {
		m.Sluice("mirror resume standby")
	}
	return acted
}

// runAdvice runs every advised command. Each must succeed, or name an option with which it does. The ledgers learn of none,
// so no advice excuses a record.
func (c *cell) runAdvice() {
	for i := 0; i < len(c.advice); i++ {
		a := c.advice[i]
		r := a.site.Try(a.line + " --timeout=20s")
		c.noteSeek(a.line)
		c.log("as advised: sluice %s: status %d %.300q", a.line, r.Status, r.Stderr)
		if r.Status == 0 || r.Status == 1 && a.line == "cluster health" { // That status is its result.
			continue
		}
		again := retries(a.line, r.Stderr)
		if len(again) == 0 {
			c.report(violation{stuck, fmt.Sprint("an advised command fails: ", r.Err())})
		} else {
			c.note(a.site, complaint{text: r.Stderr, stands: true}, again...)
		}
	}
	c.advice = nil
}

// requireHealth requires that no error is left once the advice has been followed.
func (c *cell) requireHealth() {
	c.insist("the health check", within(func() error {
		if r := c.Try("cluster health --timeout=10s"); r.Status != 0 {
			if c.askHealth(true); c.followAdvice() { // A user's last commit can block acked retention again.
				linger()
				c.auditReplicas()
			}
			return fmt.Errorf("status %d", r.Status)
		}
		return nil
	}))
}
