//go:build synctests

package tiering

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const historyDelay = 12 * time.Second

var historySeeds = flag.Uint64("histories", 6, "number of generated histories of an operator's mistakes")

var printedCommand = regexp.MustCompile(`run "sluice (topic restore [^"]+)" before (\S+)`)

// history is a seeded series of an operator's mistakes. A record's value follows from its partition and offset.
type history struct {
	*rig
	store  *site.Store
	random *rand.Rand
	// uploaded and written count the records of each topic, by partition.
	uploaded, written map[string][]int
	// standIns are the deleted topics of which a later one with records was deleted too.
	standIns map[string]bool
	// commands are those that the mistakes have printed, and deadline is the first of their times.
	commands []string
	deadline time.Time
}

type restored struct {
	Topic string
	restore.Report
}

// If the first request comes in time, the printed commands bring back every uploaded record, whatever happens in between.
// The restored offsets and those under "not restored" add up to the original.
func TestOperatorWhoActsInTimeGetsTheTopicsBack(t *testing.T) {
	for seed := range *historySeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h := newHistory(t, seed)
				h.makeMistakes()

				time.Sleep(time.Until(h.deadline) - time.Duration(100+h.random.IntN(3000))*time.Millisecond)
				h.firstRequest(seed)
				time.Sleep(2*historyDelay + 3*time.Second)
				for range 2 {
					h.disturb()
				}

				for _, command := range h.commands {
					h.follow(command)
				}
			})
		})
	}
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{
		store: site.NewStore(t), random: rand.New(rand.NewPCG(seed, 1)),
		uploaded: make(map[string][]int), written: make(map[string][]int), standIns: make(map[string]bool),
	}
	delay := fmt.Sprint("sluice.remote.delete.delay.ms=", historyDelay.Milliseconds())
	brokers := []int{1, 1, 3}[h.random.IntN(3)]
	t.Log("brokers:", brokers)

	h.rig = startOn(t, brokers, "", append(h.store.Settings(), delay, tieredByDefault, fmt.Sprint("default.replication.factor=", brokers))...)
	h.Healthy()
	return h
}

func valuesAt(partition, from, to int) []string {
	return site.Numbers(1000*partition+from, 1000*partition+to)
}

// write appends some records to a partition.
func (h *history) write(topic string, partition, count int) {
	from := h.written[topic][partition]
	h.written[topic][partition] += count
	h.Sluice(fmt.Sprint("produce ", topic, " -p ", partition), valuesAt(partition, from, from+count)...)
}

func (h *history) makeMistakes() {
	topics := []string{"a", "b", "c"}[:1+h.random.IntN(3)]
	ends := make(map[string]int64)
	h.Sluice("topic create -p 1 taken")
	for _, topic := range topics {
		partitions := 1 + h.random.IntN(3)
		h.T.Logf("partitions of %s: %d", topic, partitions)
		h.Sluice(fmt.Sprint("topic create ", topic, " -p ", partitions))

		h.written[topic] = make([]int, partitions)
		for n := range partitions {
			h.write(topic, n, 10+h.random.IntN(20))
			ends[fmt.Sprint(topic, "-", n)] = int64(h.written[topic][n])
		}
		h.uploaded[topic] = slices.Clone(h.written[topic])
	}
	h.awaitPlan(ends)

	var deleted, trimmed []string
	for _, topic := range topics {
		for n := range h.written[topic] {
			if h.random.IntN(2) == 0 {
				h.write(topic, n, 5)
			}
		}
		if h.random.IntN(2) == 0 {
			deleted = append(deleted, topic)
		} else {
			trimmed = append(trimmed, topic)
		}
	}

	if len(trimmed) > 0 {
		h.commit("topic trim --yes --to " + h.pick("5", "end") + " " + strings.Join(trimmed, " "))
	}
	if len(deleted) > 0 {
		h.commit("topic delete --yes " + strings.Join(deleted, " "))
	}
	if len(deleted) > 0 && h.random.IntN(2) == 0 {
		h.standIns[deleted[0]] = true
		h.Produce(deleted[0], 100, 103)
		h.awaitUploadedTo(deleted[0], 3)
		time.Sleep(3 * time.Second)
		h.Sluice("topic delete --yes " + deleted[0])
	}
}

func (h *history) pick(choices ...string) string { return choices[h.random.IntN(len(choices))] }

// commit makes a mistake, and keeps its advice.
func (h *history) commit(mistake string) {
	h.T.Log(mistake)
	result := h.Try(mistake)
	found := printedCommand.FindStringSubmatch(result.Stderr)
	if result.Status != 0 || found == nil {
		h.T.Fatalf("%s printed no command: %+v", mistake, result)
	}

	deadline, err := time.Parse(time.RFC3339, found[2])
	h.Must(err)
	if h.commands == nil {
		h.deadline = deadline
	}
	h.commands = append(h.commands, found[1])
}

// firstRequest restores nothing.
func (h *history) firstRequest(seed uint64) {
	requests := []string{"a --dry-run", "a --backup 1 --yes", "a", "a --as taken --yes", "misspelled --yes", "a --as copy --yes"}
	request := requests[seed%uint64(len(requests))]
	if strings.Contains(request, "copy") {
		h.store.Fail()
		defer h.store.Heal()
		defer time.Sleep(historyDelay)
	}

	h.T.Log("topic restore", request)
	if result := h.Try("topic restore " + request); !strings.Contains(result.Stderr, "paused until") {
		h.T.Fatalf("%s names no pause: %+v", request, result)
	}
}

func (h *history) disturb() {
	events := []string{"restart", "outage", "wrong name", "delete again"}
	if len(h.Brokers) > 1 {
		events = append(events, "failover")
	}
	event := h.pick(events...)
	h.T.Log(event)
	switch command := h.pick(h.commands...); event {
	case "restart":
		h.killAll()
		h.Start()
	case "failover":
		b := h.Brokers[h.random.IntN(len(h.Brokers))]
		b.Kill()
		time.Sleep(historyDelay + 3*time.Second)
		b.Restart()
	case "outage":
		h.store.Fail()
		h.Try(command + " --yes")
		time.Sleep(5 * time.Second)
		h.store.Heal()
	case "wrong name":
		h.Await("", command+" --dry-run")
		words := strings.Fields(command)
		topic, backup := words[2], words[slices.Index(words, "--backup")+1]
		h.Sluice("topic restore " + topic + " --as wrong --no-positions --yes --backup " + backup)
		h.Expect(4, "has finished", "topic restore --as wrong --cancel "+topic)
		h.Sluice("topic delete wrong --yes")
	default:
		h.Await("", command+" --dry-run")
		h.Sluice("topic delete --yes " + strings.Join(strings.Fields(h.Sluice(command+" --yes -o name")), " "))
	}
	time.Sleep(time.Duration(h.random.IntN(5)) * time.Second)
}

// follow runs a printed command twice.
func (h *history) follow(command string) {
	h.Await("", command+" --dry-run")
	output := h.Sluice(command + " --yes -o jsonl")
	if again := h.Sluice(command + " --yes -o jsonl"); withoutPause(again) != withoutPause(output) {
		h.T.Errorf("%s first printed\n%s\nand then\n%s", command, output, again)
	}

	for line := range strings.Lines(output) {
		var result restored
		h.Must(json.Unmarshal([]byte(line), &result))
		h.check(result)
	}
}

func withoutPause(output string) string {
	return regexp.MustCompile(`,"paused_until_ms":\d+`).ReplaceAllString(output, "")
}

func (h *history) check(result restored) {
	topic, lost := strings.TrimSuffix(result.Topic, "-restored"), strings.Join(result.Lost, "\n")
	if len(result.Partitions) != len(h.written[topic]) {
		h.T.Fatalf("%s had %d partitions, but the result has %+v", topic, len(h.written[topic]), result.Partitions)
	}

	for n, written := range h.written[topic] {
		name, end := fmt.Sprint(topic, "-", n), int(result.Partitions[n].End)
		if end < h.uploaded[topic][n] {
			h.T.Errorf("%s ends at %d, but %d records were uploaded", name, end, h.uploaded[topic][n])
		}
		if got := strings.Fields(h.Sluice(fmt.Sprint("consume -e ", result.Topic, " -p ", n))); !slices.Equal(got, valuesAt(n, 0, end)) {
			h.T.Errorf("%s ends at %d, but holds %v", name, end, got)
		}
		if all := append(site.Numbers(0, end), listedOffsets(lost, name, written)...); !slices.Equal(all, site.Numbers(0, written)) {
			h.T.Errorf("%s had %d records, but the restored and listed offsets are %v:\n%s", name, written, all, lost)
		}
	}

	if h.standIns[topic] && !strings.Contains(lost, "(3 offsets, --backup ") {
		h.T.Errorf("the other deleted topic %s is not listed:\n%s", topic, lost)
	}
}

// listedOffsets returns the offsets of a partition under "not restored". An open range lasts until end.
func listedOffsets(lost, partition string, end int) (all []string) {
	ranges := regexp.MustCompile(partition + ` \(offsets (?:from (\d+)|(\d+) to (\d+))\)`)
	for _, found := range ranges.FindAllStringSubmatch(lost, -1) {
		first, _ := strconv.Atoi(found[1] + found[2])
		last, err := strconv.Atoi(found[3])
		if err != nil {
			last = end - 1
		}
		all = append(all, site.Numbers(first, last+1)...)
	}
	return all
}
