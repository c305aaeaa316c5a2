package combination

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// settle waits until no reassignment runs and all replicas are in sync, and returns the brokers of each partition.
// It also notes how far each is uploaded.
func (w *world) settle() map[partition][]int {
	admin, placed := kadm.NewClient(w.Connect()), map[partition][]int{}
	defer admin.Close()
	w.Eventually(func() error {
		topics, err := admin.ListTopicsWithInternal(w.T.Context())
		if err != nil {
			return err
		}
		moving, err := admin.ListPartitionReassignments(w.T.Context(), topics.TopicsSet())
		if err != nil || len(moving.Sorted()) > 0 {
			return errors.Join(err, fmt.Errorf("reassignments are in progress: %v", moving))
		}
		return nil
	})
	w.Healthy()
	w.Eventually(func() (err error) {
		topics, err := admin.ListTopics(w.T.Context())
		for _, t := range w.topics {
			for n := range int32(partitionCount) {
				p := partition{t.name, n}
				placed[p] = nil
				for _, id := range topics[t.name].Partitions[n].Replicas {
					placed[p] = append(placed[p], int(id))
				}
				if len(placed[p]) != min(t.replicas, len(w.Brokers)) {
					err = errors.Join(err, fmt.Errorf("%s is on brokers %v", p, placed[p]))
				}
			}
		}
		return err
	})
	w.lastUploaded = w.offsets(w.Site, (*kadm.Client).ListLatestRemoteOffsets)
	return placed
}

// recoveryStep is a row of sluice recover -o json.
type recoveryStep struct {
	Partition string
	Broker    int
	Start     int64 `json:"start_offset"`
	End       int64 `json:"end_offset"`
}

func (w *world) recoverCommand(brokers []int, flags ...string) []string {
	args := append([]string{"recover", "--yes", "-o", "json"}, flags...)
	for _, setting := range w.store.Settings() {
		args = append(args, "--override", setting)
	}
	for _, b := range brokers {
		args = append(args, w.Path(b))
	}
	return args
}

// recover runs sluice recover on stopped brokers, and reports whether it left partitions for a second run. The ledger
// accepts the listed losses only for the doomed partitions: every other one has an intact copy, and must lose nothing.
// A tiered partition must keep what it had uploaded.
func (w *world) recover(brokers []int, doomed []partition, flags ...string) (incomplete bool) {
	r := w.Exec("", w.recoverCommand(brokers, flags...)...)
	var steps []recoveryStep
	if err := json.Unmarshal([]byte(r.Stdout), &steps); err != nil {
		w.T.Fatal(errors.Join(err, r.Err()))
	}
	w.log("sluice recover %v on brokers %v: status %d, %+v", flags, brokers, r.Status, steps)
	for _, s := range steps {
		i := slices.IndexFunc(doomed, func(p partition) bool { return p.String() == s.Partition })
		if i >= 0 && s.Broker >= 0 {
			if last, ok := w.lastUploaded[doomed[i]]; ok && last >= 0 {
				s.Start, s.End = 0, max(s.End, last+1)
			}
			w.ledger.lose(doomed[i], s.Start, s.End)
		}
		incomplete = incomplete || i >= 0 && s.Broker < 0
	}
	if !incomplete {
		w.Must(r.Err())
	}
	return incomplete
}

// damageLogs damages all replicas of one partition of each topic, or all but one. Queues and transactional topics always
// keep one, because a log that loses its end needs a seek or an abort from the operator (docs/operate/recover.md).
func (w *world) damageLogs() {
	placed := w.settle()
	w.Stop()
	var doomed []partition
	for _, t := range w.topics {
		p := w.somePartition(t)
		victims := shuffled(w.rng, placed[p])
		if isQueue(t.settings) || t.transactional || w.rng.IntN(3) == 0 {
			victims = victims[1:]
		} else {
			doomed = append(doomed, p)
		}
		for _, b := range victims {
			w.damage(b, p)
		}
	}
	if w.recover(w.brokers(), doomed) {
		w.T.Fatal("sluice recover skipped a partition, although it was given every broker")
	}
	w.Start()
}

// segments returns the segment files of a replica that hold records, oldest first.
func (w *world) segments(broker int, p partition) []string {
	return slices.DeleteFunc(w.Files(broker, p.String()+"/*.log"), func(name string) bool { return w.size(name) == 0 })
}

func (w *world) size(name string) int64 {
	info, err := os.Stat(name)
	w.Must(err)
	return info.Size()
}

func (w *world) damage(broker int, p partition) {
	segments, kind, where := w.segments(broker, p), w.rng.IntN(3), w.rng.Float64()
	if kind == 0 || len(segments) == 0 {
		w.log("removing %s from broker %d", p, broker)
		w.Must(os.RemoveAll(w.Path(broker, p.String())))
		return
	}
	name := segments[int(where*float64(len(segments)))]
	if kind == 1 {
		w.log("inverting the last byte of %s", name)
		w.Corrupt(name, -1)
	} else {
		w.log("truncating %s", name)
		w.Must(os.Truncate(name, w.size(name)-10))
	}
}

// loseDisks follows "Quorum loss" in docs/operate/recover.md. It spares one replica of each queue.
func (w *world) loseDisks() {
	placed := w.settle()
	var brokers []int
	var doomed []partition
	for spared := false; !spared; {
		brokers, doomed, spared = w.brokers(), nil, true
		for p, replicas := range placed {
			if !slices.ContainsFunc(replicas, func(b int) bool { return slices.Contains(brokers[2:], b) }) {
				doomed, spared = append(doomed, p), spared && !w.ledger.rules[p.topic].acked
			}
		}
	}
	lost, survivors := brokers[:2], brokers[2:]
	w.Stop()
	for _, b := range lost {
		w.Must(os.RemoveAll(w.Path(b)))
	}
	incomplete := w.recover(survivors, doomed, "--lost", commas(lost))
	w.Start(survivors...)
	if w.Start(lost...); incomplete {
		w.do(fmt.Sprint("cluster wait --nodes ", len(w.Brokers)))
		w.Stop(lost...)
		if w.recover(lost, doomed) {
			w.T.Fatal("the second sluice recover skipped a partition")
		}
		w.Start(lost...)
	}
	w.Healthy()
	w.do("cluster confirm-settings")
}
