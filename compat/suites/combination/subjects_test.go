//go:build synctests

package combination

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// keeper is a pair of settings. The operator sets less before the fault, and more during it.
type keeper struct {
	ofGroup    bool
	less, more settings
}

// horizonMs stands for the horizon at the cell's distance.
const horizonMs = "HORIZON"

var (
	longer = keeper{false, settings{"retention.ms": horizonMs}, settings{"retention.ms": "-1"}}
	lagged = settings{"min.compaction.lag.ms": horizonMs}

	queueKeepers = []keeper{
		longer,
		{true, settings{"errors.deadletterqueue.topic.name": ""}, settings{"errors.deadletterqueue.topic.name": "dlq.NAME"}},
		{true, settings{"errors.deadletterqueue.copy.record.enable": "false"}, settings{"errors.deadletterqueue.copy.record.enable": "true"}},
	}
)

const (
	transactional, acked, readers = "transactional", "acked", "readers"
	ordered, single, relaxed      = "ordered", "single", "relaxed"
)

// pairSubjects are the rows of the table, in the order of cell.subjects. A row without settings is a queue. A row without
// keepers has one replica of each of two partitions, and the victim has the second.
var pairSubjects = []struct {
	name    string
	config  settings
	keepers []keeper
}{
	{"plain", settings{"retention.ms": "-1"}, []keeper{longer}},
	{"compacted", settings{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}, []keeper{
		{false, lagged, settings{"cleanup.policy": "delete", "retention.ms": "-1"}},
		{false, lagged, settings{"min.compaction.lag.ms": "3600000"}},
	}},
	{transactional, settings{"retention.ms": "-1"}, []keeper{longer}},
	{"queue", nil, queueKeepers},
	{ordered, nil, queueKeepers},
	{acked, settings{"retention.policy": "acked", "retention.acked.groups": readers}, []keeper{longer}},
	{single, settings{"retention.policy": "acked"}, nil},
	{relaxed, settings{"retention.policy": "acked", "sluice.durability": "relaxed"}, nil},
}

func hasOneReplica(name string) bool { return name == single || name == relaxed }

func (c *cell) singleReplicas() [][]int32 { return [][]int32{{c.otherID(1)}, {c.victimID()}} }

// createOn creates a topic with the given replicas of each partition.
func (c *cell) createOn(name string, config settings, replicas [][]int32) {
	topic, req := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}, kmsg.NewPtrCreateTopicsRequest()
	for n, brokers := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: brokers})
	}
	for key, value := range config {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req.Topics = append(req.Topics, topic)
	client := c.connector()()
	defer client.Close()
	resp, err := req.RequestWith(c.T.Context(), client)
	if c.Must(err); resp.Topics[0].ErrorCode != 0 {
		c.T.Fatalf("create %s: %v", name, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	}
}

// createSubjects also registers a schema that no subject uses. The victim leads every other topic.
func (c *cell) createSubjects() {
	registry, err := sr.NewClient(sr.URLs(c.RegistryURLs()...), sr.HTTPClient(process.HTTPClient(nil)))
	c.Must(err)
	c.Eventually(func() error {
		_, err := registry.CreateSchema(c.T.Context(), "other-value", sr.Schema{Schema: `"long"`})
		return err
	})
	for _, row := range pairSubjects {
		s := &subject{name: row.name, queue: row.config == nil, compacted: compacts(row.config), config: maps.Clone(row.config), group: settings{}}
		c.subjects = append(c.subjects, s)
		switch c.addReader(s); {
		case s.queue:
			c.createQueue(s)
		case hasOneReplica(s.name):
			c.createOn(s.name, s.config, c.singleReplicas())
		default:
			if s.config["segment.ms"] = "500"; s.compacted && c.where != mirrored { // A mirror stops if it may have missed a tombstone.
				s.config["delete.retention.ms"] = "2000"
			}
			c.do(fmt.Sprintf("topic create %s -p 1 -r 3%s", s.name, s.config.words("-c ")))
		}
		c.adopt(s, time.Now(), time.Now())
	}
	c.endTransactions()
	c.Healthy()
	for i, name := range c.names() {
		if hasOneReplica(name) {
			continue
		}
		role := c.turn("leader", i, 2)
		if i >= len(c.subjects) { // In one placement the victim leads a queue and its dead letters, and in the next it does not.
			role = c.turn("letters", i+slices.Index(placements, c.where), 2)
		}
		leader := c.victimID()
		if role == 1 {
			leader = (leader+c.rng.Int32N(2))%3 + 1
		}
		c.leaders[name] = leader
		c.Must(c.operate(fmt.Sprintf("partition leader %s/0 %d", name, leader)))
	}
}

func (c *cell) createQueue(s *subject) {
	line := "queue create " + s.name + " -p 1 -r 3 --lock 3s --max-deliveries 10 --backoff 0"
	if c.turn("delay", len(c.queues), 3) == 0 && (c.outage.only == nil || c.seed%2 == 0) { // A delay can hide the faults of a copy.
		c.delays[s.name] = keptFor
	}
	line += fmt.Sprint(" --keep-finished ", c.delays[s.name])
	if s.name == ordered {
		line += " --key-order"
	}
	c.do(line)
	c.do("config set group " + s.name + " share.heartbeat.interval.ms=1000 share.session.timeout.ms=5000 share.assignment.interval.ms=0")
	s.config = settings{"retention.policy": "acked"}
	c.queues = append(c.queues, s)
}

// adopt tells the ledgers that the cluster has acknowledged a subject's settings.
func (c *cell) adopt(s *subject, began, ended time.Time) {
	if effective := ended.Add(staleSettings); s.compacted {
		c.ledger.adopt(s.name, topic{settings: s.config}.rules(), effective)
	} else {
		c.jobs.adopt(s.policy(true, began), effective)
	}
}

// response is the last result of an operator's command.
type response struct {
	site.Result
	ended time.Time
}

// rejected reports whether repeating the command would change nothing.
func (r response) rejected() bool {
	return strings.Contains(r.Stderr, "INVALID_CONFIG") || strings.Contains(r.Stderr, "POLICY_VIOLATION") || r.Status > 1 && r.Status < 6
}

// operateAll runs commands in parallel, because each may wait for the victim. It repeats them while the cluster cannot
// serve them, and notes the advice of those that fail.
func (c *cell) operateAll(lines ...string) []response {
	var operators sync.WaitGroup
	all := make([]response, len(lines))
	for i, line := range lines {
		operators.Go(func() {
			_ = within(func() error { // The caller gets the result.
				if all[i] = (response{c.Try(line + " --timeout=5s"), time.Now()}); all[i].rejected() {
					return nil
				}
				return all[i].Err()
			})
			c.log("sluice %s: status %d", line, all[i].Status)
		})
	}
	operators.Wait()
	for i, r := range all {
		if r.Status != 0 {
			c.noteFailure(lines[i], r.Result)
		}
	}
	return all
}

func (c *cell) operate(line string) error { return c.operateAll(line)[0].Err() }

// setAll gives each subject one half of its keeper. The product may refuse another cleanup policy for a tiered topic.
func (c *cell) setAll(half func(keeper) settings) {
	var lines []string
	var keepers []keeper
	var changed []*subject
	for i, s := range c.subjects {
		if hasOneReplica(s.name) {
			continue
		}
		k := pairSubjects[i].keepers[c.turn("setting", i, len(pairSubjects[i].keepers))]
		line := "topic alter " + s.name + " --yes" + c.withHorizon(half(k)).words("-c ")
		if k.ofGroup {
			line = "config set group " + s.name + strings.ReplaceAll(half(k).words(""), "NAME", s.name)
		}
		lines, keepers, changed = append(lines, line), append(keepers, k), append(changed, s)
	}
	began := time.Now()
	for i, r := range c.operateAll(lines...) {
		values := c.withHorizon(half(keepers[i]))
		if r.rejected() && values["cleanup.policy"] != unset && c.where == inBucket {
			continue
		}
		if c.Must(r.Err()); !keepers[i].ofGroup {
			maps.Copy(changed[i].config, values)
			c.adopt(changed[i], began, r.ended)
		}
	}
}

func (c *cell) withHorizon(values settings) settings {
	values = maps.Clone(values)
	for key, value := range values {
		if value == horizonMs {
			values[key] = fmt.Sprint(pastBacklog(horizon, c.roundTrip).Milliseconds())
		}
	}
	return values
}

func (c *cell) keepMore() { c.setAll(func(k keeper) settings { return k.more }) }

// reshape gives each subject another partition, a replica on the fourth broker, or moves one there.
func (c *cell) reshape() {
	var lines []string
	for i, s := range c.subjects {
		if hasOneReplica(s.name) {
			lines = append(lines, "partition move "+s.name+"/0 --to 4")
			continue
		}
		shape, replicas := c.turn("shape", i, 3), []int{1, 2, 3, 4}
		if shape == 0 {
			lines = append(lines, "topic add-partitions "+s.name+" --total 2 --force")
			continue
		}
		leaving := c.rng.IntN(3)
		if c.outage.name == "lagging" && leaving+1 == int(c.victimID()) { // The copy would no longer lag.
			leaving = (leaving + 1) % 3
		}
		if shape == 1 {
			replicas = slices.Delete(replicas, leaving, leaving+1)
		}
		if at := slices.Index(replicas, int(c.leaders[s.name])); at > 0 { // It stays the preferred leader.
			replicas[0], replicas[at] = replicas[at], replicas[0]
		}
		lines = append(lines, fmt.Sprintf("partition move %s/0 --to %s", s.name, commas(replicas)))
	}
	for i, r := range c.operateAll(lines...) { // An earlier attempt may have added the partition.
		if name := c.subjects[i].name; r.Status != 0 && (hasOneReplica(name) || len(c.layout(c.Site, name)[name].Partitions) == 1) {
			c.insist("the change of "+name, r.Err())
		}
	}
}

// redriveBothWays sends one dead letter of each queue to the other queue, and the rest back.
func (c *cell) redriveBothWays() {
	for i, q := range c.queues {
		other := c.queues[1-i]
		at := slices.IndexFunc(c.jobs.jobs, func(j *job) bool { return j.open() && j.partition.topic == q.name && len(j.letters) == 1 })
		if at >= 0 {
			j := c.jobs.jobs[at]
			err := c.operate(fmt.Sprintf("redrive dlq.%s -p %d --offset %d --to %s", q.name, j.letters[0].number, j.letters[0].offset, other.name))
			c.insist("the redrive of "+q.name, err)
			j.redriven()
			j.note("sent to %s", other.name)
			j.partition.topic, j.sent = other.name, time.Now()
		}
		c.redriveRest(q)
	}
}

// redriveRest is redriveAll as a user first tries it, without a flag that skips letters.
func (c *cell) redriveRest(q *subject) {
	began := time.Now()
	c.insist("the redrive of "+q.name, c.operate("redrive dlq."+q.name))
	for _, j := range c.jobs.jobs {
		if j.partition.topic == q.name && (len(j.letters) > 0 || j.failed) {
			j.redriven()
			j.sent = began // The copy has a new timestamp.
		}
	}
}

// awaitReplicas requires that all reassignments finish and all replicas catch up.
func (c *cell) awaitReplicas() {
	admin := kadm.NewClient(c.connector()())
	defer admin.Close()
	topics := c.layout(c.Site).TopicsSet()
	err := within(func() error {
		moving, err := admin.ListPartitionReassignments(c.T.Context(), topics)
		if err == nil && len(moving.Sorted()) > 0 {
			err = fmt.Errorf("a reassignment has not finished: %+v", moving.Sorted())
		}
		return err
	})
	if err == nil {
		err = c.Try(fmt.Sprint("cluster wait --healthy --timeout=", patience)).Err()
	}
	c.isDegraded = err != nil
	c.insist("the replication", err)
}

// readable returns the replicas that an audit reads, the leader first.
func (c *cell) readable(p kadm.PartitionDetail) []int32 {
	brokers := leaderOf(p)
	for _, id := range p.Replicas {
		if id != p.Leader && (!c.isDegraded || slices.Contains(p.ISR, id)) {
			brokers = append(brokers, id)
		}
	}
	return brokers
}

// auditReplicas checks every replica against the ledgers. No transaction may be open.
func (c *cell) auditReplicas() {
	var all []census
	var began time.Time
	c.Must(within(func() (err error) {
		began = time.Now()
		all, err = c.takeCensus(c.readable)
		return err
	}))
	c.log("auditing up to %d replicas", len(all))
	for n, each := range all {
		found := slices.Concat(c.jobs.check(each), c.checkPlaces(each))
		for _, r := range each.readings {
			r.start, r.began, r.ended = each.starts[r.partition], began, each.ended
			found = append(found, c.ledger.check(r)...)
		}
		for i := range found {
			found[i].detail += fmt.Sprintf(" (replica %d of the audit)", n+1)
		}
		c.report(found...)
	}
}

// checkPlaces requires that a record outside a queue is stored once, at the offset that its producer was given.
func (c *cell) checkPlaces(each census) (found []violation) {
	for _, j := range c.jobs.jobs {
		at := each.copies[j.value]
		if j.removedBy != byFault && !slices.ContainsFunc(c.queues, func(q *subject) bool { return q.name == j.partition.topic }) &&
			(len(at) > 1 || len(at) == 1 && j.offset >= 0 && (at[0].partition != j.partition || at[0].offset != j.offset)) {
			found = append(found, j.violates(altered, fmt.Sprint("it is stored at ", at)))
		}
	}
	return found
}
