package operations

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// replaceDeadBroker kills a broker, and follows health to the manual's procedure. The other two brokers keep running, with
// their old seeds. Afterwards the new broker must have every record.
func replaceDeadBroker(t *testing.T, dead int, sameAddress bool) {
	s := newSite(t, 3)
	old := s.Brokers[dead-1]
	old.Kill()
	s.Produce("t", 100, 200)

	report := s.reports(`in "sluice docs operate/maintain"`)
	title := regexp.MustCompile(`see "([^"]*)" in "sluice docs operate/maintain"`).FindStringSubmatch(report)[1]
	procedure := s.excerpt(`(?s)\n## ` + title + `\n(.*?)\n## `)

	options := cluster.Options{Address: old.Address(), ReadyWithin: site.Patience}
	peer := old.Peer()
	if !sameAddress {
		options.Address = cluster.FreeAddress(t)
		peer = cluster.FreeAddress(t)
	}
	seeds := []string{s.Brokers[0].Peer(), s.Brokers[1].Peer(), s.Brokers[2].Peer()}
	seeds[dead-1] = peer
	options.Overrides = []string{
		fmt.Sprint("node.id=", dead), "sluice.peer.listener=" + peer, "sluice.seeds=" + strings.Join(seeds, ","), "sluice.http.listeners=",
	}

	steps := regexp.MustCompile(`(?m)^\d\. .*(\n   .*)*`).FindAllString(procedure, -1)
	if len(steps) != 5 {
		t.Fatalf("the procedure has %d steps, and this test knows 5", len(steps))
	}
	s.Expect(1, "the only partition can be read and written", regexp.MustCompile("`sluice (cluster health)`").FindStringSubmatch(steps[0])[1])
	s.Brokers[dead-1] = cluster.New(t, options)
	s.Must(s.Brokers[dead-1].Launch())
	for _, command := range regexp.MustCompile("`sluice ([^`]*)`").FindAllStringSubmatch(steps[3], -1) {
		s.Sluice(command[1])
	}
	s.Expect(0, "^healthy: 3 brokers up", "cluster health")

	// The next restart of a broker whose seeds were not updated does no harm.
	next := dead%3 + 1
	s.Stop(next)
	s.Produce("t", 200, 300)
	s.Start(next)
	s.Healthy()
	s.servedBy(dead, 0, 300)
}

func TestManualReplacesADeadBroker(t *testing.T) {
	for dead := 1; dead <= 3; dead++ {
		t.Run(fmt.Sprint(dead), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { replaceDeadBroker(t, dead, dead == 2) })
		})
	}
}
