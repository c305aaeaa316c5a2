package history

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

type record struct {
	id    int
	epoch kafkaproto.LeaderEpoch
}

// model is a log whose records are unique.
type model struct {
	records []record
	start   kafkaproto.Offset
	epoch   kafkaproto.LeaderEpoch
}

func (m *model) end() kafkaproto.Offset { return kafkaproto.Offset(len(m.records)) }

// epochEnd is Kafka's OffsetForLeaderEpoch.
func (m *model) epochEnd(asked kafkaproto.LeaderEpoch) kafkaproto.Offset {
	if asked < 0 || asked > m.epoch {
		return -1
	}
	at := m.start
	for at < m.end() && m.records[at].epoch <= asked {
		at++
	}
	return at
}

func TestCutEndsWhereHistoriesPart(t *testing.T) {
	type taken struct {
		Position
		saw []record
	}
	topic := kafkaproto.TopicID{1}
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var log model
		var positions []taken
		upTo := func(n kafkaproto.Offset) kafkaproto.Offset { return kafkaproto.Offset(r.Int64N(int64(n) + 1)) }
		within := func() kafkaproto.Offset { return log.start + upTo(log.end()-log.start) }
		for step := range 80 {
			switch r.IntN(10) {
			case 0: // an election
				log.epoch++
			case 1: // a loss, which can take the log start too
				log.records, log.epoch = log.records[:upTo(log.end())], log.epoch+1+kafkaproto.LeaderEpoch(r.IntN(3))
				log.start = min(log.start, log.end())
			case 2:
				log.start = min(within(), within())
			case 3, 4:
				p := Position{Topic: topic, Offset: within(), Epoch: log.epoch}
				if p.Offset > 0 && r.IntN(2) == 0 {
					p.Epoch = log.records[p.Offset-1].epoch
				}
				positions = append(positions, taken{p, slices.Clone(log.records[:p.Offset])})
			default:
				log.records = append(log.records, record{step, log.epoch})
			}
			for _, p := range positions {
				var shared kafkaproto.Offset
				for shared < min(p.Offset, log.end()) && p.saw[shared] == log.records[shared] {
					shared++
				}
				want := max(shared, log.start)
				if got := p.Cut(topic, log.epochEnd(p.Epoch)); got > p.Offset || max(got, log.start) != want {
					t.Fatalf("seed %d, step %d: %+v is cut to %d, want %d in %+v", seed, step, p.Position, got, want, log)
				}
			}
		}
	}
}

func TestCutWithoutProof(t *testing.T) {
	topic := kafkaproto.TopicID{1}
	for name, c := range map[string]struct {
		p              Position
		epochEnd, want kafkaproto.Offset
	}{
		"stored under the topic id": {Position{Offset: 5, Epoch: 1}, 9, 5},
		"another topic":             {Position{Topic: kafkaproto.TopicID{2}, Offset: 5, Epoch: 1}, 9, 0},
		"no epoch":                  {Position{Topic: topic, Offset: 5, Epoch: kafkaproto.NoEpoch}, 9, 0},
		"unknown epoch":             {Position{Topic: topic, Offset: 5, Epoch: 7}, -1, 0},
	} {
		if got := c.p.Cut(topic, c.epochEnd); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
