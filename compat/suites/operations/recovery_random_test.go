package operations

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/tier"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	roundRecords  = 10 // that each round adds to each topic
	damagedRounds = 4
	trimmedTo     = 15
)

var damagedTopics = []string{"t", "pair"}

// recoveryStep is a row of `sluice recover -o json`.
type recoveryStep struct {
	Partition string
	Broker    int
	Lost      []salvage.Range
	KnownEnd  kafkaproto.Offset `json:"known_end_offset"`
}

func (r recoveryStep) lists(offset kafkaproto.Offset) bool {
	return r.Broker > 0 && offset >= r.KnownEnd ||
		slices.ContainsFunc(r.Lost, func(lost salvage.Range) bool { return lost.Start <= offset && offset < lost.End })
}

// onDisk reports whether a broker has a batch in a directory that matches.
func (s *rig) onDisk(b batch.Batch, dirs string) bool {
	for n := range s.Brokers {
		for _, data := range s.contents(n+1, dirs+"/*.log") {
			if bytes.Contains(data, b) {
				return true
			}
		}
	}
	return false
}

// writeRounds fills the topics and stops the brokers. It returns the batches, and functions that age each broker's replica of t.
func (s *rig) writeRounds() (written map[string][]batch.Batch, age []func()) {
	s.Sluice("topic create t -p 1 -r 3")
	s.Sluice("topic create pair -p 1 -r 2")
	s.Sluice("partition move pair/0 --to 1,2 --wait")
	for round := range damagedRounds {
		if round == damagedRounds/2 {
			s.Healthy()
			s.Stop()
			for n := 1; n <= 3; n++ {
				age = append(age, s.BackUp(s.Path(n, "t-0")))
			}
			s.Start()
		}
		for _, topic := range damagedTopics {
			s.Produce(topic, round*roundRecords, (round+1)*roundRecords)
		}
	}
	s.Sluice(fmt.Sprint("topic trim t --yes --to ", trimmedTo))
	s.Healthy()
	s.Stop()
	written = make(map[string][]batch.Batch)
	for _, topic := range damagedTopics {
		for n := 1; n <= 3; n++ {
			for _, dir := range s.Files(n, topic+"-0") {
				s.Must(segment.ScanBatches(vfs.OS(), dir, func(b batch.Batch) error {
					written[topic] = append(written[topic], slices.Clone(b))
					return nil
				}))
			}
		}
	}
	return written, age
}

// damageBroker applies one fault. The metadata of broker 1 stays usable.
func (s *rig) damageBroker(r *rand.Rand, n int, age func()) {
	patterns := []string{"t-0/*.log", "t-0/*.log", "t-0/*", "pair-0/*.log", "pair-0/*", "t-0", "pair-0", "journal", "__cluster_metadata-0/*.log"}
	if n == 1 {
		patterns = patterns[:len(patterns)-1]
	}
	names := s.Files(n, patterns[r.IntN(len(patterns))])
	if len(names) == 0 {
		return
	}
	name, fault := names[r.IntN(len(names))], r.IntN(6)
	s.T.Logf("fault %d on %s", fault, name)
	info, err := os.Stat(name)
	s.Must(err)
	switch {
	case fault == 0:
		age()
	case fault == 1 || info.IsDir() || info.Size() == 0:
		s.Must(os.RemoveAll(name))
	case fault == 2:
		s.Must(os.Truncate(name, r.Int64N(info.Size())))
	default:
		s.Corrupt(name, r.IntN(int(info.Size())))
	}
}

// knownStart returns the log start of t that the brokers' files still show. Only the loss of every journal, together
// with every directory's record of the trim, may undo it (docs/reference/recovery.md).
func (s *rig) knownStart() kafkaproto.Offset {
	for n := 1; n <= 3; n++ {
		epochs, _ := segment.ReadEpochs(vfs.OS(), s.Path(n, "t-0")) // an unreadable file shows nothing
		if len(s.Files(n, "journal"))+len(s.Files(n, "t-0/*.start")) > 0 || len(epochs) > 0 && epochs[0].Start == trimmedTo {
			return trimmedTo
		}
	}
	return 0
}

// checkRecovered compares a topic with what was written from first on, with what was readable before the recovery, and with its report.
func (s *rig) checkRecovered(topic string, first kafkaproto.Offset, steps []recoveryStep, readable []batch.Batch) {
	var step recoveryStep
	if at := slices.IndexFunc(steps, func(r recoveryStep) bool { return r.Partition == topic+"-0" }); at >= 0 {
		step = steps[at]
	}
	var want []string
	for offset := first; offset < damagedRounds*roundRecords; offset++ {
		if !step.lists(offset) {
			want = append(want, fmt.Sprint(offset))
		}
	}
	s.Sluice("produce "+topic, "later")
	if got := strings.Fields(s.Sluice("consume -e " + topic)); !slices.Equal(got, append(want, "later")) {
		s.T.Errorf("%s holds %v, want %v", topic, got, want)
	}
	for _, b := range readable {
		if last := b.NextOffset() - 1; last >= first && step.lists(last) && !s.onDisk(b, topic+"-0.*-lost") {
			s.T.Errorf("offset %d of %s was readable, and is neither served nor set aside", last, topic)
		}
	}
}

// TestRecoveryOfRandomDamage damages, removes and ages random files on three brokers, and follows docs/operate/recover.md.
func TestRecoveryOfRandomDamage(t *testing.T) {
	t.Parallel()
	run := tier.Of(t, 2, 0)
	t.Cleanup(func() { run.Report(t, "recoveries of three brokers from random damage") })
	seeds := []uint64{
		930000,     // no file is left that shows the trim
		930001,     // both brokers of pair lose its directory and their journals
		1799508755, // one broker of pair loses its partition.metadata and its journal
	}
	for _, seed := range slices.AppendSeq(seeds, run.Seeds()) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, r := emptySite(t, 3, noBalancer), rand.New(rand.NewPCG(seed, 0))
				written, age := s.writeRounds()
				args := []string{"recover", "--yes", "-o", "json", "--adopt", "*", s.Path(1), s.Path(2), s.Path(3)}
				for n := 1; n <= 3; n++ {
					for range r.IntN(5) {
						s.damageBroker(r, n, age[n-1])
					}
				}
				if r.IntN(3) == 0 {
					s.Must(os.RemoveAll(s.Path(3)))
					args = append(args[:len(args)-1], "--lost", "3")
				}
				for topic, batches := range written {
					written[topic] = slices.DeleteFunc(batches, func(b batch.Batch) bool { return !s.onDisk(b, topic+"-0") })
				}
				first := map[string]kafkaproto.Offset{"t": s.knownStart()}
				out, err := s.run("", args...)
				s.Must(err)
				t.Log(strings.Join(strings.Fields(out), " "))
				var steps []recoveryStep
				s.Must(json.Unmarshal([]byte(out), &steps))
				s.Start()
				s.Healthy()
				for n := 1; n <= 3; n++ {
					s.Poll("the end of the rebuild", func() bool { return len(s.Files(n, "*-damaged")) == 0 })
				}
				for _, topic := range damagedTopics {
					s.checkRecovered(topic, first[topic], steps, written[topic])
				}
			})
		})
	}
}
