//go:build synctests

package combination

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// keysPerTopic is small, so that records replace each other and jobs wait for their key.
const keysPerTopic = 3

// newRecord adds a record to its ledger. Every other value is a binary number, of one of several magnitudes.
func (c *cell) newRecord(s *subject, p partition) *job {
	n := c.lastID.Add(1)
	value := fmt.Sprint("text-", n)
	if n%2 == 0 {
		value = string(binary.BigEndian.AppendUint64(nil, 1<<(16+n%6*4)+uint64(n)))
	}
	if !s.queue {
		value += strings.Repeat(".", c.padding)
	}
	j := &job{
		write: write{
			record:    record{fmt.Sprint("r", n), fmt.Sprint("key", c.rng.IntN(keysPerTopic)), value, -1},
			partition: p, sent: time.Now().Truncate(time.Millisecond),
		},
		latest: place{p, unsettled, unsettled},
	}
	if !s.compacted {
		c.jobs.add(j)
		return j
	}
	if c.rng.IntN(4) == 0 {
		j.value = ""
	}
	c.ledger.add(&j.write)
	return j
}

// writeAll writes a batch to each partition of each subject, or a few transactions.
func (c *cell) writeAll(except ...string) {
	topics, producer := c.layout(c.Site, c.names()...), c.newSender(2*patience)
	defer producer.stop()
	for _, s := range c.subjects {
		for n := range int32(len(topics[s.name].Partitions)) {
			if slices.Contains(except, s.name) || c.mayBeOffline(topics[s.name].Partitions[n]) {
				continue
			}
			c.insist("a write to "+s.name, onceKnown(producer, func() error {
				if s.name == transactional {
					return c.writeTransactions(partition{s.name, n}, false)
				}
				batch := make([]*job, 6)
				for i := range batch {
					batch[i] = c.newRecord(s, partition{s.name, n})
				}
				return producer.send(batch...)
			}))
		}
	}
}

// onceKnown repeats a write while the client rejects it, because a broker with old metadata has omitted its partition.
func onceKnown(producer *sender, write func() error) (err error) {
	_ = within(func() error { // Its result is in err.
		if err = write(); err != nil && strings.Contains(err.Error(), "invalid record partitioning choice") {
			producer.ForceMetadataRefresh()
			return err
		}
		return nil
	})
	return err
}

// writeBacklog writes the records that the fault and the settings put at risk, and returns the time of the last.
// It leaves a transaction open.
func (c *cell) writeBacklog() (last time.Time) {
	c.backlog = c.ends(c.Site, (*kadm.Client).ListEndOffsets)
	if c.outage.name == "byte" {
		c.padding = largeValue
	}
	c.writeAll()
	time.Sleep(600 * time.Millisecond) // The next write begins a segment, which lets the cleaner have this one.
	c.writeAll()
	last, c.padding = time.Now(), 0
	c.awaitRecords()
	c.insist("a transaction in "+transactional, c.writeTransactions(partition{transactional, 0}, true))
	return last
}

// receipt is a job as the web service got it.
type receipt struct {
	lane
	offset   int64
	value    string
	rejected bool
	time     time.Time
}

// lane is what key order applies to.
type lane struct {
	partition
	key string
}

// desk is the web service to which sluice queue work posts jobs. The path chooses how it responds.
type desk struct {
	url    string
	latest map[lane]int64 // the offset of each lane's last job in this cluster

	mu       sync.Mutex
	receipts []receipt
}

func newDesk(t testing.TB) *desk {
	d := &desk{latest: map[lane]int64{}}
	server := process.NewServer(t, d)
	server.Start()
	d.url = server.URL
	return d
}

func (d *desk) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	value, readErr := io.ReadAll(r.Body)
	number, numberErr := strconv.ParseInt(r.Header.Get("Sluice-Job-Partition"), 10, 32)
	offset, offsetErr := strconv.ParseInt(r.Header.Get("Sluice-Job-Offset"), 10, 64)
	if errors.Join(readErr, numberErr, offsetErr) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	at := lane{partition{r.Header.Get("Sluice-Job-Topic"), int32(number)}, r.Header.Get("Sluice-Job-Key")}
	got := receipt{lane: at, offset: offset, value: string(value), time: time.Now()}
	d.mu.Lock()
	status := d.statusLocked(r.URL.Path, got)
	got.rejected = status != http.StatusOK
	d.receipts = append(d.receipts, got)
	d.mu.Unlock()
	time.Sleep(50 * time.Millisecond)
	w.WriteHeader(status)
}

// A job whose key begins with one of these never succeeds until the service is repaired.
const failingKey, rejectedKey = "failing", "rejected"

func (d *desk) statusLocked(path string, got receipt) int {
	switch {
	case path == "/repaired":
	case path == "/picky" && got.offset%3 != 1, strings.HasPrefix(got.key, rejectedKey):
		return http.StatusUnprocessableEntity
	case path == "/flaky" && !slices.ContainsFunc(d.receipts, func(r receipt) bool { return r.value == got.value }),
		strings.HasPrefix(got.key, failingKey):
		return http.StatusInternalServerError
	}
	return http.StatusOK
}

// of returns the receipts of a queue.
func (d *desk) of(queue string) []receipt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.receipts), func(r receipt) bool { return r.topic != queue })
}

func (d *desk) hasRejected(queue string) bool {
	return slices.ContainsFunc(d.of(queue), func(r receipt) bool { return r.rejected })
}

func (d *desk) take() (all []receipt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	all, d.receipts = d.receipts, nil
	return all
}

// shift is where workers post, and how long they run.
type shift struct {
	path  string
	until func([]receipt) bool // of one queue; nil means until it is empty
}

func after(deliveries int) func([]receipt) bool {
	return func(all []receipt) bool { return len(all) >= deliveries }
}

var some, everything, lastShift = shift{"/picky", after(6)}, shift{"/picky", nil}, shift{"/repaired", nil}

// serve runs the users' consumers, a worker for each queue, and then franz-go's consumer.
func (c *cell) serve(s shift) {
	began := time.Now()
	c.readAll()
	c.checkHistory(began)
	c.runWorkers(s, c.queues...)
	if !c.isDamaged { // Only its own CRC check protects a consumer from a changed byte.
		c.insist("the consumer of "+acked, c.consumeAcked())
	}
}

const (
	// deliveryTrips is the most round trips that a worker waits for its next job. A checkpoint takes one to the share
	// coordinator and one to commit. Under key order the acknowledgement and the next lock each need a checkpoint.
	deliveryTrips = 4
	// longestShift is about the most deliveries that a worker makes in one run.
	longestShift = 60
)

// runWorkers runs sluice queue work on some queues in parallel, and returns the deliveries.
func (c *cell) runWorkers(s shift, queues ...*subject) []receipt {
	// Until the settings are confirmed, a queue may hold a job and its key. During a fault, health would wait for the victim.
	wait := patience + c.trips(longestShift*deliveryTrips)
	mayWait := !c.inFault && c.unconfirmed()
	if mayWait {
		wait = 5 * time.Second
	}
	var workers sync.WaitGroup
	failures := make([]error, len(queues))
	for i, q := range queues {
		cmd := c.Command("queue work " + q.name + " --timeout=0 --concurrency 2 --until-empty --post " + c.desk.url + s.path)
		workers.Go(func() { failures[i] = c.desk.runWorker(cmd, q.name, s.until, wait) })
	}
	workers.Wait()
	var found []violation
	all := c.desk.take()
	for _, r := range all {
		found = append(found, c.received(r)...)
	}
	c.report(found...)
	for i, q := range queues {
		if !mayWait || !errors.Is(failures[i], errUnfinished) {
			c.insist("the worker of "+q.name, failures[i])
		}
	}
	return all
}

var errUnfinished = errors.New("jobs stay unfinished")

func (d *desk) runWorker(cmd *process.Cmd, queue string, until func([]receipt) bool, wait time.Duration) error {
	var said strings.Builder
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		return err
	}
	var failure error
	for began := time.Now(); failure == nil && (until == nil || !until(d.of(queue))); {
		select {
		case <-cmd.Done():
			if status := cmd.ExitCode(); status != 0 && (status != 1 || !d.hasRejected(queue)) {
				return fmt.Errorf("exit status %d: %s", status, lastLine(&said))
			}
			return nil
		case <-time.After(50 * time.Millisecond):
		}
		if time.Since(began) > wait {
			failure = fmt.Errorf("%w after %v and %d deliveries", errUnfinished, wait, len(d.of(queue)))
		}
	}
	_ = cmd.Signal(syscall.SIGTERM) // It may have ended.
	if cmd.ExitCode(); failure != nil {
		return fmt.Errorf("%w: %s", failure, lastLine(&said))
	}
	return nil
}

func lastLine(text fmt.Stringer) string {
	lines := strings.Split(strings.TrimSpace(text.String()), "\n")
	return lines[len(lines)-1]
}

// received enters what a worker or a consumer really got.
func (c *cell) received(r receipt) (found []violation) {
	j := c.jobs.byValue[r.value]
	if j == nil {
		return []violation{{altered, fmt.Sprintf("in %s a client has %.40q from offset %d, which was never written", r.partition, r.value, r.offset)}}
	}
	if r.time.Before(j.notBefore) {
		found = append(found, j.violates(queued, "it has run before it was due"))
	}
	if latest := c.desk.latest[r.lane]; r.topic == ordered && r.offset < latest {
		found = append(found, violation{queued, fmt.Sprintf("in %s offset %d of %s has run after offset %d", r.partition, r.offset, r.key, latest)})
	}
	if c.desk.latest[r.lane] = r.offset; r.rejected {
		j.note("rejected at %s@%d", r.partition, r.offset)
		j.failed = true
	} else {
		j.note("accepted at %s@%d", r.partition, r.offset)
		if j.end(byWorker); c.outage.name != "full" && j.keptUntil.IsZero() { // A low disk ends the delay.
			j.keptUntil = r.time.Add(c.delays[r.topic])
		}
	}
	return found
}

// consumeAcked runs a consumer that starts at the end wherever its group has no position, as Kafka's clients do by default.
// It writes to each partition until the consumer has reached one of those records, and commits.
func (c *cell) consumeAcked() error {
	ctx, cancel := context.WithTimeout(c.T.Context(), patience)
	defer cancel()
	consumer := c.connector()(kgo.ConsumerGroup(readers), kgo.ConsumeTopics(acked), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(6*time.Second), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.MetadataMaxAge(2*time.Second))
	defer consumer.Close()
	producer, waiting, probes := c.newSender(patience), map[partition]bool{}, map[string]bool{}
	defer producer.stop()
	for n := range c.layout(c.Site, acked)[acked].Partitions {
		waiting[partition{acked, n}] = true
	}
	for _, j := range c.jobs.unfinished(acked, time.Now()) { // The layout may come from a broker with old metadata.
		waiting[j.partition] = true
	}
	for len(waiting) > 0 {
		for p := range waiting {
			err := onceKnown(producer, func() error {
				j := c.newRecord(&subject{}, p)
				j.end(byWorker) // The consumer may stop at an earlier probe.
				probes[j.value] = true
				return producer.send(j)
			})
			if err != nil {
				return fmt.Errorf("it has not reached the end of %v: %w", waiting, err)
			}
		}
		polling, stop := context.WithTimeout(ctx, time.Second)
		for len(waiting) > 0 && polling.Err() == nil {
			for _, r := range consumer.PollFetches(polling).Records() {
				p := partition{r.Topic, r.Partition}
				if c.report(c.received(receipt{lane: lane{partition: p}, offset: r.Offset, value: string(r.Value)})...); probes[string(r.Value)] {
					delete(waiting, p)
				}
			}
			time.Sleep(10 * time.Millisecond)
		}
		stop()
	}
	c.reportWaiting(acked)
	return consumer.CommitUncommittedOffsets(ctx)
}

// finishJobs requires that a client receives every job and record that waits for one.
func (c *cell) finishJobs() {
	for _, q := range c.queues {
		c.redriveRest(q)
	}
	c.serve(lastShift)
	c.auditReplicas()
	for _, q := range c.queues {
		c.reportWaiting(q.name)
	}
}

// reportWaiting reports the jobs that a subject's clients have left, although they have reached its end.
func (c *cell) reportWaiting(name string) {
	var found []violation
	for _, j := range c.jobs.unfinished(name, time.Now()) {
		found = append(found, j.violates(stuck, "no client receives it"))
	}
	c.report(found...)
}
