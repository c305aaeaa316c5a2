package groupadmin

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTotalsAreTheSumsOfTheRows(t *testing.T) {
	random, topics := rand.New(rand.NewPCG(1, 2)), []string{"a", "b", "deleted"}
	partition := func() Partition { return Partition{topics[random.IntN(3)], random.Int32N(4)} }
	for range 2000 {
		logs := logOffsets{starts: kadm.ListedOffsets{}, ends: kadm.ListedOffsets{}}
		for _, topic := range topics[:2] {
			logs.starts[topic], logs.ends[topic] = make(map[int32]kadm.ListedOffset), make(map[int32]kadm.ListedOffset)
			for n := range int32(3) {
				end := kadm.ListedOffset{Offset: 10 + random.Int64N(10)}
				if random.IntN(20) == 0 {
					end.Err = kerr.LeaderNotAvailable
				}
				logs.starts[topic][n], logs.ends[topic][n] = kadm.ListedOffset{Offset: random.Int64N(10)}, end
			}
		}
		g, positions := Group{Name: "g", Type: []Type{Classic, Streams}[random.IntN(2)]}, Positions{}
		for range random.IntN(3) {
			positions[partition()] = Position{Offset: random.Int64N(25), Lag: random.Int64N(6) - 1}
		}
		for range random.IntN(2) {
			g.Members = append(g.Members, Member{Assigned: []Partition{partition()}})
		}
		for _, only := range []string{"", "a"} {
			want := Total{Members: len(g.Members)}
			for _, row := range lagOf(g, topicsOf(g, positions), positions, logs) {
				if only == "" || row.Topic == only {
					want.add(Total{row.Lag, true, row.End < 0, 0})
				}
			}
			if got := totalsOf([]Group{g}, only, map[string]Positions{"g": positions}, logs)["g"]; got != want {
				t.Fatalf("got %+v, want %+v for %+v at %v in topic %q", got, want, g, positions, only)
			}
		}
	}
}
