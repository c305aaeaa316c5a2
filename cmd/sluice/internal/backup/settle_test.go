package backup

import (
	"math/rand/v2"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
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
	routes := routesOf(img, config.NewResolver(testStatic(t)), nil)
	if len(routes) != 2 {
		t.Fatalf("the routes are %v", routes)
	}
	routes[orders].successors, routes[orders].groups = append(routes[orders].successors, img.Topic("letters")), names[:1]
	routes[plain].successors, routes[plain].letters = append(routes[plain].successors, img.Topic("jobs"), img.Topic("letters")), true
	for seed := range uint64(200) {
		rng, s := rand.New(rand.NewPCG(seed, 0)), new(settler)
		logs := [2]progress{{ID: ids[0], End: 5}, {ID: ids[1]}}
		var successors [2][]kafkaproto.Offset // of each finished record, in the other log
		backUp := func(silent int) []groupState {
			now, groups := make(progressByID), make([]groupState, 2)
			for n, l := range logs {
				if groups[n] = (groupState{names[n], n == 0, []position{{PartitionID: l.ID, offset: l.Start}}}); n != silent {
					now[l.ID] = l
				}
			}
			s.settle(img, routes, &moment{now, now, indexPositions(groups)}, groups)
			return groups
		}
		for range 100 {
			switch n, action := rng.IntN(2), rng.IntN(10); {
			case action < 4 && logs[n].Start < logs[n].End:
				successors[n] = append(successors[n], logs[1-n].End)
				logs[n].Start, logs[1-n].End = logs[n].Start+1, logs[1-n].End+1
			case action < 6:
				logs[n].Safe = logs[n].End
			case action == 6:
				s = &settler{positions: s.positions}
			default:
				for n, g := range backUp(rng.IntN(8)) {
					if finished := max(g.positions[0].offset, s.starts[ids[n]].Start); finished > 0 && successors[n][finished-1] >= logs[1-n].Safe {
						t.Fatalf("seed %d: log %d is finished up to %d, but the logs are %+v", seed, n, finished, logs)
					}
				}
			}
		}
		logs[0].Safe, logs[1].Safe = logs[0].End, logs[1].End
		for n, g := range backUp(-1) {
			if g.positions[0].offset != logs[n].Start || s.starts[ids[n]].Start != logs[n].Start {
				t.Fatalf("seed %d: all is uploaded, but %+v and %+v are behind %+v", seed, g, s.starts, logs)
			}
		}
	}
}
