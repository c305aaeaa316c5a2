package combination

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/controller/config"
)

// action is something that an operator does, or that happens to a cluster. It leaves all brokers running.
type action struct {
	name string
	run  func(*world)
}

// onlineActions run while clients work.
var onlineActions = []action{
	{"move", (*world).move},
	{"drain", (*world).drain},
	{"lump leaders and rebalance", (*world).rebalance},
	{"trim", (*world).trim},
	{"restart", (*world).restart},
	{"kill a broker", (*world).kill},
	{"lose a broker until it is repaired", (*world).loseBroker},
	{"kill all brokers", (*world).killAll},
	{"kill a consumer", (*world).killAConsumer},
	{"remove members", (*world).removeMembers},
	{"save and restore offsets", (*world).restoreOffsets},
	{"resume a quiet partition", (*world).resumeQuietPartition},
	{"produce invalid records", (*world).produceInvalid},
	{"store outage", (*world).storeOutage},
	{"pause uploads", (*world).pauseUploads},
	{"bulk load", (*world).bulkLoad},
	{"stop a broker under load", (*world).stopUnderLoad},
	{"restore copies of the topics", (*world).restoreCopies},
	{"save the topics and write them back", (*world).writeBack},
}

// offlineActions each end a round, when the clients have stopped and the queues have a backlog.
var offlineActions = []action{
	{"damage logs and recover", (*world).damageLogs},
	{"lose two disks and recover", (*world).loseDisks},
}

// brokers returns the numbers of all brokers in a random order.
func (w *world) brokers() []int {
	numbers := w.rng.Perm(len(w.Brokers))
	for i := range numbers {
		numbers[i]++
	}
	return numbers
}

func commas(numbers []int) string {
	return strings.Join(strings.Fields(strings.Trim(fmt.Sprint(numbers), "[]")), ",")
}

// somePartition draws a partition of a topic.
func (w *world) somePartition(t topic) partition {
	return partition{t.name, w.rng.Int32N(partitionCount)}
}

// move reassigns a partition of each topic. The next action may meet the reassignments in progress.
func (w *world) move() {
	for _, t := range w.topics {
		p, to := w.somePartition(t), w.brokers()[:t.replicas]
		if t.settings[config.LeaderRacksKey] != unset {
			slices.Sort(to) // the order of their racks
		}
		w.do(fmt.Sprintf("partition move %s/%d --to %s", t.name, p.number, commas(to)))
	}
}

func (w *world) drain() {
	broker := w.brokers()[0]
	w.do("config set broker sluice.balancer.enable=true")
	w.do(fmt.Sprint("cluster drain --wait ", broker))
	w.do("config set broker sluice.balancer.enable=false")
	w.do(fmt.Sprint("cluster undrain ", broker))
}

// rebalance gives the partitions of each topic the same three replicas, and requires that a rebalance parts their leaders.
func (w *world) rebalance() {
	lumped := slices.DeleteFunc(slices.Clone(w.topics), func(t topic) bool {
		return t.replicas < 3 || t.settings[config.LeaderRacksKey] != unset
	})
	for _, t := range lumped {
		to := commas(w.brokers()[:t.replicas])
		for p := range partitionCount {
			w.do(fmt.Sprintf("partition move %s/%d --to %s", t.name, p, to))
		}
	}
	w.do("cluster rebalance --wait")

	admin := kadm.NewClient(w.Connect())
	defer admin.Close()
	for _, t := range lumped {
		w.Eventually(func() error {
			topics, err := admin.ListTopics(w.T.Context(), t.name)
			if all := topics[t.name].Partitions; err == nil && all[0].Leader == all[1].Leader {
				return fmt.Errorf("broker %d leads all of %s", all[0].Leader, t.name)
			}
			return err
		})
	}
}

// trim deletes records of a partition of each topic. The offset may lie inside a batch or a transaction.
func (w *world) trim() {
	for _, t := range w.topics {
		if t.settings["cleanup.policy"] == "compact" { // As in Kafka, such a topic rejects DeleteRecords.
			continue
		}
		p, before := w.somePartition(t), int64(0)
		w.locked(func() {
			writes := slices.DeleteFunc(slices.Clone(w.ledger.writes[p]), func(each *write) bool { return each.lost || each.outcome == unknown })
			if len(writes) > 0 {
				before = writes[len(writes)/2].offset
			}
		})
		if w.standby != nil { // A mirror stops if its source deletes what it has not copied.
			w.Poll("the mirror to copy "+p.String(), func() bool { return w.offsets(w.standby.Site, (*kadm.Client).ListEndOffsets)[p] >= before })
		}
		w.unprotected(t, fmt.Sprintf("topic trim %s -p %d --to %d --yes", p.topic, p.number, before))
		w.locked(func() { w.ledger.trim(p, before) })
	}
}

// unprotected runs a command that the protection of a topic would reject, and lifts the protection meanwhile.
func (w *world) unprotected(t topic, line string) {
	if t.settings[config.ProtectionKey] != "true" {
		w.do(line)
		return
	}

	w.do("topic alter " + t.name + " -c " + config.ProtectionKey + "=false")
	w.log("sluice %s", line)
	w.Await("", line) // Brokers apply a setting at different times.
	w.do("topic alter " + t.name + " -c " + config.ProtectionKey + "=true")
}

func (w *world) restart() {
	broker := w.brokers()[0]
	w.log("restarting broker %d", broker)
	w.Start(broker)
}

// kill keeps a broker down until another has taken over what it can.
func (w *world) kill() { w.killAnd(func() {}) }

// killAnd is kill, and calls a function as soon as the broker is down.
func (w *world) killAnd(down func()) {
	broker := w.brokers()[0]
	w.log("killing broker %d", broker)
	w.Brokers[broker-1].Kill()
	down()

	w.Sluice("consume -e " + letterTopic)
	w.Start(broker)
}

// loseBroker keeps a broker down until the balancer has rebuilt its replicas of the topics that have three.
func (w *world) loseBroker() {
	broker := w.brokers()[0]
	w.do("config set broker sluice.balancer.enable=true sluice.balancer.lost.after.ms=1000")
	w.log("losing broker %d", broker)
	w.Brokers[broker-1].Kill()

	admin := kadm.NewClient(w.Connect())
	defer admin.Close()
	w.Eventually(func() error {
		topics, err := admin.ListTopics(w.T.Context())
		for _, t := range w.topics {
			for _, p := range topics[t.name].Partitions {
				if t.replicas == 3 && slices.Contains(p.Replicas, int32(broker)) {
					return fmt.Errorf("%s/%d is on %v", t.name, p.Partition, p.Replicas)
				}
			}
		}
		return err
	})

	w.do("config set broker sluice.balancer.enable=false")
	w.Start(broker)
	w.do("config set broker --unset sluice.balancer.lost.after.ms")
}

// killAll also lets a new producer's second batch overtake its first. The brokers reserve ids when they start, so no
// earlier topic can have had that producer.
func (w *world) killAll() {
	w.do("topic create ordered -p 1 -r 3")
	for _, b := range w.Brokers {
		b.Kill()
	}
	w.Start()

	w.KeepsOrder("ordered")
	w.deleteTopic("ordered")
}

func (w *world) killAConsumer() {
	w.killConsumer.Store(true)
	w.Poll("a consumer to receive a record", func() bool { return !w.killConsumer.Load() })
}
