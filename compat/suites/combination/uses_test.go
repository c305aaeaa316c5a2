//go:build synctests

package combination

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/queuecheck"
	"github.com/sluicelog/sluice/controller/config"
)

// reader is the user of a subject in a cell.
type reader struct {
	*consumer
	subject *subject
	has     map[string]bool // the values that she has received
}

// addReader draws the user of the last subject. A listed one starts at the end, as Kafka's clients do by default.
func (c *cell) addReader(s *subject) {
	u := userOf(c.seed, c.where, c.outage.name, len(c.readers))
	r := reader{newConsumer(u, s.name, s.config["retention.policy"] == "acked"), s, map[string]bool{}}
	if c.log("the user of %s: %s", s.name, u.name); r.listed {
		r.startAt = latest
		s.config["retention.acked.groups"] = strings.TrimPrefix(s.config["retention.acked.groups"]+","+r.group, ",")
	} else {
		r.resetTo = earliest // Retention may pass her.
	}
	c.readers = append(c.readers, r)
}

// readAll runs each user's consumer. She must continue at her last commit, and receive every record that is still owed to her.
func (c *cell) readAll() {
	behind, read := slices.Clone(c.readers), byHabit
	_ = within(func() error { // A deposed leader may have shown her an early end. The next loop reports the result.
		var consumers []*consumer
		for _, r := range behind {
			consumers = append(consumers, r.consumer)
		}
		c.runConsumers(consumers, read)
		for _, r := range behind {
			c.insist("the consumer "+r.group, r.err)
			c.report(c.enter(r)...)
		}
		read = func(c *consumer) { c.poll(toEnd) }
		if behind = slices.DeleteFunc(behind, func(r reader) bool { return r.err != nil || len(c.owed(r)) == 0 }); len(behind) > 0 {
			return errUnfinished
		}
		return nil
	})
	for _, r := range behind {
		var found []violation
		for _, j := range c.owed(r) {
			found = append(found, j.violates(missing, "group "+r.group+" has skipped it"))
		}
		c.report(found...)
	}
}

// enter checks the session of a reader, and ends the records that only her group kept.
func (c *cell) enter(r reader) (found []violation) {
	for _, a := range r.answers {
		if a.commit >= 0 && (a.offset < a.commit || a.offset > a.commit && !r.listed) { // The log start may have passed a listed one.
			found = append(found, violation{altered, fmt.Sprintf("in %s-%d group %s has committed %d, but continues at %d",
				r.topic, a.partition, r.group, a.commit, a.offset)})
		}
	}
	for _, got := range r.received {
		switch j := c.jobs.byValue[got.value]; {
		case r.subject.compacted:
		case j == nil || j.outcome == aborted && !j.cut:
			found = append(found, violation{phantom, fmt.Sprintf("in %s group %s has %.40q, which was never committed", got.partition, r.group, got.value)})
		case r.subject.config["retention.acked.groups"] == r.group && got.offset < r.highest[got.number]:
			j.note("committed by %s", r.group)
			j.end(byWorker)
		}
		r.has[got.value] = true
	}
	return found
}

// owed returns the unfinished records that a reader has not received, except dead letters and those that may be offline.
func (c *cell) owed(r reader) []*job {
	return slices.DeleteFunc(c.jobs.unfinished(r.topic, time.Now()), func(j *job) bool {
		return r.has[j.value] || j.latest.topic != r.topic || j.failed || len(j.letters) > 0 || !slices.Contains(r.online, j.partition.number)
	})
}

// noteSeek notes that a command may move a group back.
func (c *cell) noteSeek(line string) {
	for _, r := range c.readers {
		if strings.HasPrefix(line, "group seek "+r.group+" ") {
			clear(r.commits)
		}
	}
	if strings.HasPrefix(line, "group seek "+ordered+" ") {
		clear(c.desk.latest)
	}
}

// resetReaders notes that a copy has taken over. It may have older commits, and a dead letter instead of a redriven job.
func (c *cell) resetReaders() {
	for _, r := range c.readers {
		clear(r.commits)
		for _, j := range c.jobs.jobs {
			r.has[j.value] = r.has[j.value] || r.subject.queue
		}
	}
}

// useQueues lets the user of each queue work in her own way. She must finish the jobs that she has added.
func (c *cell) useQueues() {
	for _, r := range c.readers {
		if r.subject.queue && r.work != nil {
			c.log("%s works on %s", r.name, r.topic)
			r.work(c, r.subject)
		}
	}
}

// addJobs writes jobs that wait for no other, because each has a key of its own.
func (c *cell) addJobs(q *subject, keyPrefix string, n int, notBefore time.Time) []*job {
	producer, jobs := c.newSender(patience), make([]*job, n)
	defer producer.stop()
	for i := range jobs {
		jobs[i] = c.newRecord(q, partition{q.name, 0})
		jobs[i].key, jobs[i].notBefore = keyPrefix+jobs[i].id, notBefore
	}
	c.insist("a write to "+q.name, producer.send(jobs...))
	return jobs
}

// hasAccepted returns a condition for the end of a shift.
func hasAccepted(jobs []*job) func([]receipt) bool {
	return func(all []receipt) bool {
		return !slices.ContainsFunc(jobs, func(j *job) bool { return !slices.ContainsFunc(all, j.isAccepted) })
	}
}

func (j *job) isAccepted(r receipt) bool { return r.value == j.value && !r.rejected }

// requireRun reports the jobs that a shift has not accepted.
func (c *cell) requireRun(jobs []*job, got []receipt, detail string) {
	var found []violation
	for _, j := range jobs {
		if !slices.ContainsFunc(got, j.isAccepted) {
			found = append(found, j.violates(stuck, detail))
		}
	}
	c.report(found...)
}

func (c *cell) failEachJobOnce(q *subject) {
	jobs := c.addJobs(q, "good", 3, time.Time{})
	c.requireRun(jobs, c.runWorkers(shift{path: "/flaky"}, q), "it was not retried")
}

func (c *cell) restartWorker(q *subject) {
	jobs := c.addJobs(q, "good", 6, time.Time{})
	got := slices.Concat(c.runWorkers(shift{"/", after(2)}, q), c.runWorkers(shift{"/", after(2)}, q), c.runWorkers(lastShift, q))
	c.requireRun(jobs, got, "none of three workers has run it")
}

// meetBadJobs requires that a run of jobs that fail, or are rejected, delays the later ones by seconds. The round trips of
// a delivery do not count, because a good job needs them too. A faster delivery does not make up for a pause.
// The operator enables copies only afterwards, and the bad jobs must be kept until then.
func (c *cell) meetBadJobs(q *subject) {
	const limit = 10 * time.Second
	c.Must(c.operate("config set group " + q.name + " --yes --unset " + config.DeadLetterCopyKey))
	time.Sleep(propagation)
	c.addJobs(q, pick(c.lossWorld, failingKey, rejectedKey), 20, time.Time{})
	good, last := c.addJobs(q, "good", 3, time.Time{}), time.Now()
	got := c.runWorkers(shift{"/", hasAccepted(good)}, q)
	c.Must(c.operate("config set group " + q.name + " " + config.DeadLetterCopyKey + "=true"))

	var inTime []receipt
	var delay time.Duration
	for _, r := range got {
		delay += max(0, r.time.Sub(last)-c.trips(deliveryTrips))
		last = r.time
		if delay <= limit {
			inTime = append(inTime, r)
		}
	}
	c.requireRun(good, inTime, fmt.Sprint("bad jobs have delayed it for over ", limit))
	c.runWorkers(shift{path: "/repaired"}, q)
}

// delayAndReplay replays the last of some finished jobs, which follow a delayed one. The others may run again only after a
// warning, because the command has no terminal on which to ask.
func (c *cell) delayAndReplay(q *subject) {
	c.Must(c.operate(fmt.Sprintf("topic alter %s --yes -c retention.acked.delay.ms=%d", q.name, keptFor.Milliseconds())))
	c.Must(c.operate("config set group " + q.name + " share.delay.header=" + queuecheck.DelayHeader))
	time.Sleep(propagation)
	delayed, earlier := c.addJobs(q, "delayed", 1, time.Now().Add(2*time.Second).Truncate(time.Millisecond)), c.addJobs(q, "good", 2, time.Time{})
	time.Sleep(10 * time.Millisecond)
	wanted := c.addJobs(q, "good", 2, time.Time{})
	first := c.runWorkers(shift{"/", hasAccepted(slices.Concat(earlier, wanted))}, q)

	line := "queue replay " + q.name + " --since " + wanted[0].sent.UTC().Format(time.RFC3339Nano)
	r := c.Try(line)
	warned := strings.Contains(r.Stderr, "would repeat up to")
	if warned {
		r = c.Try(line + " --yes")
	}
	c.log("sluice %s: %s", line, r.Stderr)
	c.insist("the replay of "+q.name, r.Err())
	clear(c.desk.latest)
	second := c.runWorkers(shift{"/", hasAccepted(wanted)}, q)
	if !warned && slices.ContainsFunc(second, earlier[0].isAccepted) {
		c.report(earlier[0].violates(returned, "a replay of later jobs has repeated it without a warning"))
	}
	c.requireRun(wanted, second, "the replay has left it out")
	time.Sleep(time.Until(delayed[0].notBefore))
	c.requireRun(delayed, slices.Concat(first, second, c.runWorkers(lastShift, q)), "it is due")
}
