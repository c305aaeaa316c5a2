package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// released returns the commits of RELEASED in the Makefile. Release 0.n is at index n-1.
func released(t *testing.T) []string {
	t.Helper()
	makefile, err := os.ReadFile(filepath.Join(cluster.Root(), "Makefile"))
	site.Must(t, err)
	line := regexp.MustCompile(`(?m)^RELEASED := (\w.*)`).FindSubmatch(makefile)
	if line == nil {
		t.Fatal("the Makefile does not set RELEASED")
	}
	return strings.Fields(string(line[1]))
}

// release returns the binary of release 0.n.
func release(t *testing.T, n int) string {
	t.Helper()
	return cluster.BinaryOfRelease(t, released(t)[n-1])
}

// levelOf returns the highest feature level that a binary supports.
func levelOf(t *testing.T, binary string) int {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), binary, "version", "-o", "json").Output()
	site.Must(t, err)
	var version struct {
		Level int `json:"disk_format"`
	}
	site.Must(t, json.Unmarshal(out, &version))
	return version.Level
}

// finalizeFrom checks the finalized level, and raises it if this release has a higher one.
func (f *fleet) finalizeFrom(level int) {
	f.T.Helper()
	f.wantLevel(level)
	if got := f.upgrade(); got.exit != 0 || got.Finalized != newest || got.Upgraded != (level < newest) {
		f.T.Fatalf("cluster upgrade from level %d: %+v", level, got)
	}
}

// wantOrderOfNewProducers uses what level 13 stores about producers in a topic's record and in the producer state.
func (f *fleet) wantOrderOfNewProducers() {
	f.T.Helper()
	f.Sluice("topic create ordered -p 1 -r 3")
	f.Start() // After a mirror, a topic protects only the ids that brokers reserve later.
	f.KeepsOrder("ordered")

	f.Sluice("topic trim ordered --to 2 --yes") // Only the stored state shows that no producer is missing.
	f.Start()
	f.KeepsOrder("ordered")
}

func TestUpgradeFromLatestRelease(t *testing.T) { testRollingUpgrade(t, len(released(t))) }

// testRollingUpgrade upgrades release 0.n under load, rolls back, upgrades again and finalizes. One broker of each round is
// killed, so each release replays the other's write-ahead log.
func testRollingUpgrade(t *testing.T, n int) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			t.Parallel()
			previous, current := release(t, n), cluster.Binary(t)
			level := levelOf(t, previous)
			f := startFleet(t, slices.Repeat([]string{previous}, brokers)...)
			w, state := startWorkload(f), startLevel5State(f, previous)
			groups := startQuietGroups(f)
			for round, binary := range []string{current, previous, current} {
				for i, b := range f.Brokers {
					f.replace(b, binary, i == round%brokers)
					w.checkpoint()
					state.checkpoint()
					groups.receive(busyPartition)
					if round == 0 && i < brokers-1 && level < newest {
						f.wantBlocked("broker 3 runs an older release")
					}
				}
				groups.receive(firstWoken + int32(round))
			}

			if level < int(feature.Level14) {
				groups.wantNoStarts()
			}
			if f.finalizeFrom(level); level < newest {
				f.wantRollbackRejected(f.Brokers[0], previous)
			}
			w.checkpoint()
			state.checkpoint()
			w.finish()
			state.finish()
			groups.finish()
			f.wantLimitsAndPairs()
			if brokers > 1 {
				f.wantOrderOfNewProducers()
			}
		})
	}
}

// level5State uses the formats of levels 2 to 5: a queue, a user, a quota, a mirror and a two-replica topic.
type level5State struct {
	*fleet
	source   *site.Site // of the mirror
	produced int        // to each topic
	accepted []string
}

func startLevel5State(f *fleet, release string) *level5State {
	s := &level5State{fleet: f, source: site.New(f.T, 1, cluster.Options{Binary: release, Overrides: []string{"sluice.http.listeners="}})}
	s.source.Binary = release
	s.source.Start()
	s.source.Sluice("topic create mirrored -p 1")
	f.Sluice("mirror create old --from " + s.source.Servers() + " --topics mirrored")
	f.Sluice(fmt.Sprint("topic create pair -p 1 -r ", min(2, len(f.Brokers))))
	f.Sluice("config set group workers share.auto.offset.reset=earliest")
	f.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
	f.Sluice("user create alice", "secret")
	f.Sluice("quota set user=alice producer_byte_rate=1MiB")
	s.checkpoint()
	return s
}

// checkpoint adds ten records to each topic, and finishes half as many jobs.
func (s *level5State) checkpoint() {
	s.T.Helper()
	from := s.produced
	s.produced += 10
	s.source.Produce("mirrored", from, s.produced)
	s.Produce("pair", from, s.produced)
	s.Produce("jobs", from, s.produced)
	s.work(5)
}

func (s *level5State) work(jobs int) {
	s.T.Helper()
	s.accepted = append(s.accepted, s.takeJobs("jobs", "workers", jobs)...)
}

func (s *level5State) finish() {
	s.T.Helper()
	s.work(s.produced - len(s.accepted))
	want := site.Numbers(0, s.produced)
	slices.Sort(want)
	if slices.Sort(s.accepted); !slices.Equal(s.accepted, want) {
		s.T.Errorf("the workers accepted %v, want each of %d jobs once", s.accepted, s.produced)
	}
	s.Holds("pair", 0, s.produced)
	s.Expect(0, "alice", "user list")
	s.Expect(0, "alice", "quota list")
	s.Sluice("mirror promote old --yes --accept producer-ids") // both clusters counted their ids from 0
	s.Holds("mirrored", 0, s.produced)
}
