package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// These tests carry out the manual's procedures without pauses. Only the manual's own commands wait.

// steps returns the commands of a task in a table of docs/operate/maintain.md, with the manual's node id replaced.
func (s *rig) steps(task string, id int) []string {
	s.T.Helper()
	return s.commandsIn(s.excerpt(`\| `+regexp.QuoteMeta(task)+` \| (.*) \|`), id)
}

func (s *rig) commandsIn(text string, id int) (lines []string) {
	s.T.Helper()
	for _, match := range regexp.MustCompile("`sluice (cluster [^`]*)`").FindAllStringSubmatch(text, -1) {
		lines = append(lines, regexp.MustCompile(`\d+`).ReplaceAllString(match[1], fmt.Sprint(id)))
	}
	if len(lines) == 0 {
		s.T.Fatalf("no command in %q", text)
	}
	return lines
}

func (s *rig) follow(lines []string) {
	s.T.Helper()
	for _, line := range lines {
		s.Sluice(line)
	}
}

// hasQuorum waits for a change of the metadata. It may need an election, but no node returns meanwhile.
func (s *rig) hasQuorum(topic string) {
	s.T.Helper()
	s.Eventually(func() error { return s.Try("topic create -p 1 -r 1 --if-not-exists " + topic).Err() })
}

// votersAre checks the voters once, without waiting.
func (s *rig) votersAre(want ...int32) {
	s.T.Helper()
	if got, _, err := describeVoters(s.Site, seedOf(s.T.(*testing.T), s.Seeds()[0])); err != nil || !slices.Equal(got, want) {
		s.T.Fatalf("the voters are %v (%v), want %v", got, err, want)
	}
}

// addController follows the task "add a controller".
func (s *rig) addController(id int, seed string) *cluster.Broker {
	s.T.Helper()
	address := cluster.FreeAddress(s.T)
	c := cluster.Start(s.T, cluster.Options{Address: address, SharedPort: true, ReadyWithin: site.Patience, Overrides: []string{
		fmt.Sprint("node.id=", id), "process.roles=controller", "listeners=CONTROLLER://" + address, "controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + seed, "sluice.http.listeners=",
	}})
	s.follow(s.steps("add a controller", id))
	return c
}

func (s *rig) replaceDisk(node *cluster.Broker) {
	s.T.Helper()
	node.Kill()
	s.Must(os.RemoveAll(node.DataDir()))
	s.Must(node.Launch())
}

func TestManualReplacesControllers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		started, controllers := startSeparate(t, 3, 1)
		s := &rig{started}
		s.Healthy()
		for _, c := range controllers {
			s.replaceDisk(c)
			s.follow(s.steps("replace a controller's disk", 0))
		}
		successor := s.addController(5, controllers[0].Address())
		s.Must(controllers[0].Stop())
		s.follow(s.steps("remove a controller", 2))
		s.votersAre(3, 4, 5)
		controllers[1].Kill()
		s.hasQuorum("after")
		successor.Kill()
		s.reports("no controller is reachable")
	})
}

func TestManualReplacesTheOnlyController(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		started, controllers := startSeparate(t, 1, 1)
		s, old := &rig{started}, controllers[0]
		for id := 2; id < 4; id++ {
			next := s.addController(id+1, old.Address())
			s.Must(old.Stop())
			s.follow(s.steps("remove a controller", id))
			s.votersAre(int32(id + 1))
			old = next
		}
		s.hasQuorum("after")
	})
}

func TestManualReplacesDisksInTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		page, err := os.ReadFile(filepath.Join(cluster.Root(), "docs", "operate/recover.md"))
		s.Must(err)
		_, section, _ := strings.Cut(string(page), "## Replace a disk\n\n")
		list, _, _ := strings.Cut(section, "\n\n")
		s.Healthy()
		for _, b := range s.Brokers {
			s.replaceDisk(b)
			s.follow(s.commandsIn(list, 0))
		}
		s.Brokers[0].Kill()
		s.hasQuorum("after")
		s.Holds("t", 0, 100)
	})
}

// TestManualDecommissionsDownToOneBroker ends with the removal of the only voter.
func TestManualDecommissionsDownToOneBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3)
		s.Healthy()
		for left := []int32{1, 2, 3}; len(left) > 1; {
			_, leader, err := describeVoters(s.Site, seedOf(t, s.Seeds()[0]))
			s.Must(err)
			steps := s.steps("decommission (unregister) a broker", int(leader))
			removal := len(steps) - 1
			s.follow(steps[:removal])
			s.Stop(int(leader))
			s.follow(steps[removal:])
			left = slices.DeleteFunc(left, func(id int32) bool { return id == leader })
		}
		s.hasQuorum("after")
	})
}

func TestManualSeparatesRoles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 3)
		s.addBroker()
		var addresses []string
		for id := 5; id <= 7; id++ {
			addresses = append(addresses, s.addController(id, s.Brokers[0].Peer()).Address())
		}
		for _, b := range s.Brokers[:3] {
			b.Override("process.roles=broker")
			b.Override("sluice.seeds=" + strings.Join(addresses, ","))
			b.Restart()
			s.follow(s.steps("separate the roles of a cluster", 0))
		}
		s.votersAre(5, 6, 7)
		s.Holds("t", 0, 100)

		s.follow(s.steps("turn a broker into a controller", 4))
		s.Stop(4)
		last := s.Brokers[3]
		s.Brokers = s.Brokers[:3]
		for _, setting := range []string{"process.roles=controller", "controller.listener.names=CONTROLLER", "listeners=CONTROLLER://" + last.Address(), "sluice.peer.listener="} {
			last.Override(setting)
		}
		s.Must(last.Launch())
		s.Await(`(?s)CONTROLLER +ADDRESS.*\n +4 [^\n]* up`, "cluster status")
		s.Healthy()
	})
}

// TestQuorumSurvivesARack grows a cluster whose first brokers are all in one rack.
func TestQuorumSurvivesARack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 3, "broker.rack=a")
		s.addBroker("broker.rack=b")
		s.Healthy()
		s.reports("does not survive the loss of rack a")
		spread := s.Problem("quorum_in_one_rack")
		s.addBroker("broker.rack=c")
		s.Healthy()
		spread()
		if report := s.Sluice("cluster health"); strings.Contains(report, "loss of rack") {
			t.Errorf("with three racks:\n%s", report)
		}
		for _, b := range s.Brokers[:3] {
			b.Kill()
		}
		s.hasQuorum("after")
	})
}
