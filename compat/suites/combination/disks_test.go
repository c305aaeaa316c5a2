//go:build synctests

package combination

import (
	"io/fs"
	"path/filepath"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/controller/config"
)

const diskReserve = 8 << 20

// usedBytes returns the size of a stopped broker's files.
func (w *lossWorld) usedBytes(b *cluster.Broker) (total int64) {
	w.Must(filepath.WalkDir(b.DataDir(), func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			total += w.size(name)
		}
		return err
	}))
	return total
}

// fillDisks lets another program leave each disk a different, small amount of space, which a producer then uses up.
// Reads, workers, dead letters and trims must work on the full disks, also after a restart.
func (w *lossWorld) fillDisks() {
	for _, q := range w.queues {
		w.insist("a write to "+q.name, w.writeJobs(q, partition{q.name, 0}, 20, false))
	}
	w.Stop() // a running broker takes some seconds to notice the other program
	began := time.Now()
	for _, b := range w.Brokers {
		left := diskReserve + pick[int64](w, 200<<10, 1<<20, 3<<20)
		bubble.SetDisk(b, w.diskSizes[b], w.diskSizes[b]-w.usedBytes(b)-left)
	}
	w.Start()
	w.Healthy()
	s := pick(w, w.subjects...)
	p := w.somePartitionOf(s)
	isFull, isTiered := false, s.config[config.RemoteEnableKey] == "true"
	rounds := 60 // more than any disk has left, and than other topics can free
	if isTiered {
		rounds = 12 // Its uploads may keep freeing space.
	}
	for range rounds {
		producer, jobs := w.newSender(2*time.Second), make([]*job, 8)
		for i := range jobs {
			jobs[i] = w.newJob(p, true, false, 50<<10)
		}
		err := producer.send(jobs...)
		if producer.stop(); err != nil {
			w.log("%s takes no more: %v", p, err)
			isFull = true
			break
		}
	}
	if !isFull && !isTiered {
		w.T.Fatalf("%s still takes writes", p)
	}
	if w.rng.IntN(2) == 0 {
		w.log("restarting on the full disks")
		w.crash()
		w.Start()
	}
	w.disksFull = true
	for _, q := range w.queues { // on a full disk, retention does not wait for the dead letters of delayed jobs
		lenient := q.policy(true, began)
		lenient.sparesDelayed = false
		w.jobs.policies = append(w.jobs.policies, lenient)
	}
	w.audit()
	for _, s := range w.subjects {
		if !s.queue {
			w.trim(s)
		} else if w.hasDueJobs(s) {
			w.work(s)
		}
	}
	w.audit()
	for _, b := range w.Brokers {
		bubble.SetDisk(b, w.diskSizes[b], 0)
	}
	w.disksFull = false
	w.resume()
	for _, q := range w.queues {
		w.jobs.adopt(q.policy(true, time.Now()), time.Now().Add(propagation))
	}
}

// hasDueJobs reports whether a worker must receive a job although no probe can be written.
func (w *lossWorld) hasDueJobs(q *subject) bool {
	for _, j := range w.jobs.unfinished(q.name, time.Now().Add(stall)) {
		if j.notBefore.IsZero() && !j.failed && len(j.letters) == 0 {
			return true
		}
	}
	return false
}
