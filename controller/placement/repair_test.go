package placement

import (
	"slices"
	"testing"
	"time"
)

// The move of t-0 never finishes, and uses up a limit. Broker 1 is emptied nevertheless, one replica at a time.
func TestEvacuationOvertakesAStuckMove(t *testing.T) {
	for name, test := range map[string]struct {
		lost, stuckDrain bool
		moves            int
		bytes            int64
	}{
		"drain at the limit of moves": {moves: 1, bytes: 1000},
		"drain at the limit of bytes": {moves: 20, bytes: 5},
		"repair":                      {lost: true, moves: 1, bytes: 1000},
		"repair during a drain":       {lost: true, stuckDrain: true, moves: 1, bytes: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			l := testLimits()
			l.Moves = test.moves
			l.Bytes = test.bytes

			c := Cluster{Brokers: brokersIn("", "", "", ""), Partitions: parts(5, ids{2, 3}, ids{2, 1}, ids{3, 1})}
			c.Brokers[0].Draining = !test.lost
			c.Brokers[0].Fenced = test.lost
			c.Brokers[0].Away = time.Hour
			c.Brokers[3].Draining = test.stuckDrain
			c.Partitions[0].Moving = true
			c.Partitions[0].Adding = ids{3}
			c.Partitions[0].Removing = ids{4}

			copies := func() []Move {
				return slices.DeleteFunc(Next(c, l).Moves, func(m Move) bool { return m.Copy == 0 })
			}
			for range 2 {
				moves := copies()
				if len(moves) != 1 || moves[0].Broker != 1 {
					t.Fatalf("got %v, want one move off broker 1", moves)
				}

				p := &c.Partitions[moves[0].Partition.Partition]
				p.Replicas = moves[0].To
				finished := *p
				p.Moving = true
				p.Adding = p.Replicas[1:]
				p.Removing = ids{1}
				if more := copies(); len(more) > 0 {
					t.Fatalf("a second move exceeds the limits: %v", more)
				}
				*p = finished
			}
		})
	}
}
