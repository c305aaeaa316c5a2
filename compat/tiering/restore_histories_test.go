//go:build synctests

package tiering

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/site"
	"github.com/sluicelog/sluice/kafkaproto/restore"
)

const historyDelay = 12 * time.Second

var (
	printedCommand = regexp.MustCompile(`run "sluice (topic restore [^"]+)" before (\S+)`)
	listedOffsets  = regexp.MustCompile(`-0 \(offsets (?:from (\d+)|(\d+) to (\d+))\)`)
)

// history is a seeded series of an operator's mistakes. Each topic has one partition, whose values are their offsets.
type history struct {
	*rig
	store  *site.Store
	random *rand.Rand
	// uploaded and written count the records of each topic.
	uploaded, written map[string]int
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
	for seed := range uint64(6) {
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
		uploaded: make(map[string]int), written: make(map[string]int), standIns: make(map[string]bool),
	}
	delay := fmt.Sprint("sluice.remote.delete.delay.ms=", historyDelay.Milliseconds())
	h.rig = startOn(t, 1, "", append(h.store.Settings(), delay, tieredByDefault)...)
	return h
}

func (h *history) makeMistakes() {
	topics := []string{"a", "b", "c"}[:1+h.random.IntN(3)]
	ends := make(map[string]int64)
	h.Sluice("topic create -p 1 taken " + strings.Join(topics, " "))
	for _, topic := range topics {
		h.uploaded[topic] = 10 + h.random.IntN(20)
		h.Produce(topic, 0, h.uploaded[topic])
		ends[topic+"-0"] = int64(h.uploaded[topic])
	}
	h.awaitPlan(ends)

	var deleted, trimmed []string
	for _, topic := range topics {
		h.written[topic] = h.uploaded[topic] + 5*h.random.IntN(2)
		if h.written[topic] > h.uploaded[topic] {
			h.Produce(topic, h.uploaded[topic], h.written[topic])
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
	event := h.pick("restart", "outage", "wrong name", "delete again")
	h.T.Log(event)
	switch command := h.pick(h.commands...); event {
	case "restart":
		h.killAll()
		h.Start()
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
	topic := strings.TrimSuffix(result.Topic, "-restored")
	end := int(result.Partitions[0].End)
	if end < h.uploaded[topic] {
		h.T.Errorf("%s ends at %d, but %d records were uploaded", result.Topic, end, h.uploaded[topic])
	}
	h.Holds(result.Topic, 0, end)

	all, lost := site.Numbers(0, end), strings.Join(result.Lost, "\n")
	for _, found := range listedOffsets.FindAllStringSubmatch(lost, -1) {
		first, _ := strconv.Atoi(found[1] + found[2])
		last, err := strconv.Atoi(found[3])
		if err != nil {
			last = h.written[topic] - 1
		}
		all = append(all, site.Numbers(first, last+1)...)
	}
	if !slices.Equal(all, site.Numbers(0, h.written[topic])) {
		h.T.Errorf("%s had %d records, but the restored and listed offsets are %v:\n%s", topic, h.written[topic], all, lost)
	}
	if h.standIns[topic] && !strings.Contains(lost, "(3 offsets, --backup ") {
		h.T.Errorf("the other deleted topic %s is not listed:\n%s", topic, lost)
	}
}
