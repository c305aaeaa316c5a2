package backup

import (
	"math/rand/v2"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

// Jobs become dead letters and dead letters are redriven, while uploads stall, leaders are silent and controllers fail over.
// Whatever a backup or a manifest may count as finished must have its successor in the bucket.
func TestFinishedJobsHaveUploadedSuccessors(t *testing.T) {
	const queue = `"name":"%s","topicId":"%s","topicVersion":1,"partitions":[[0]],` +
		`"config":{"remote.storage.enable":"true","retention.policy":"acked","retention.acked.groups":"%s"}`
	ids, names := [2]kafkaproto.PartitionID{{Topic: orders}, {Topic: plain}}, [2]string{"jobs", "redrive"}
	img, err := (&file{records: []string{
		record("TOPIC", queue, "jobs", orders, names[0]), record("TOPIC", queue, "letters", plain, names[1]), testFile().records[3],
	}}).image()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(200) {
		rng, s := rand.New(rand.NewPCG(seed, 0)), new(settler)
		q := &cycle{logs: [2]progress{{ID: ids[0], End: 5}, {ID: ids[1]}}, stored: [2]map[kafkaproto.Offset]bool{{}, {}}}
		backUp := func(silent int) []groupState {
			now, groups := make(progressByID), make([]groupState, 2)
			for n, l := range q.logs {
				if groups[n] = (groupState{names[n], n == 0, []position{{PartitionID: l.ID, offset: q.finished(n)}}}); n != silent {
					now[l.ID] = l
				}
			}
			s.settle(img, 0, now, now, groups)
			return groups
		}
		for range 100 {
			switch n, action := rng.IntN(2), rng.IntN(10); {
			case action < 4 && q.finished(n) < q.logs[n].End:
				q.finish(n)
			case action < 6:
				q.upload(n)
			case action == 6:
				s.positions.Reset(s.positions.Released())
				s.starts.Reset(nil)
			default:
				for n, g := range backUp(rng.IntN(8)) {
					for at := range max(g.positions[0].offset, s.starts.Released()[ids[n]]) {
						if !q.succeeded(n, at) {
							t.Fatalf("seed %d: offset %d of log %d counts as finished, but the logs are %+v", seed, at, n, q)
						}
					}
				}
			}
		}
		q.upload(0)
		q.upload(1)
		for n, g := range backUp(-1) {
			if g.positions[0].offset != q.finished(n) || s.starts.Released()[ids[n]] != q.logs[n].Start {
				t.Fatalf("seed %d: all is uploaded, but %+v and %+v are behind %+v", seed, g, s.starts.Released(), q)
			}
		}
	}
}

// cycle is a queue, log 0, whose jobs always fail, and its dead letters, which are always redriven.
type cycle struct {
	logs       [2]progress
	successors [2][]kafkaproto.Offset // of each finished record, in the other log
	stored     [2]map[kafkaproto.Offset]bool
}

func (q *cycle) finished(n int) kafkaproto.Offset { return kafkaproto.Offset(len(q.successors[n])) }

func (q *cycle) finish(n int) {
	q.successors[n] = append(q.successors[n], q.logs[1-n].End)
	q.logs[1-n].End++
	q.trim()
}

func (q *cycle) upload(n int) {
	for l := &q.logs[n]; l.Safe < l.End; l.Safe++ {
		q.stored[n][l.Safe] = true
	}
	q.trim()
}

// trim is acked retention.
func (q *cycle) trim() {
	jobs, letters := &q.logs[0], &q.logs[1]
	jobs.Start, jobs.Safe, letters.Start = q.finished(0), max(jobs.Safe, q.finished(0)), min(q.finished(1), letters.Safe)
}

// succeeded reports whether the bucket has a later form of a record.
func (q *cycle) succeeded(n int, at kafkaproto.Offset) bool {
	return at < q.finished(n) && (q.stored[1-n][q.successors[n][at]] || q.succeeded(1-n, q.successors[n][at]))
}
