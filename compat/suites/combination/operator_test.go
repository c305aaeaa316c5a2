//go:build synctests

package combination

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/controller/config"
)

// propagation bounds the time between a command's success and its effect on every broker.
const propagation = time.Second

// linger gives retention the time to remove what it may remove, and what it may not.
func linger() { time.Sleep(shortRetention + time.Second) }

// skipMissing passes the letters that have no copy, because a retention limit was faster.
const skipMissing = " --skip-missing"

// redrive redrives or discards all or some of a queue's pending dead letters.
func (w *lossWorld) redrive(q *subject) {
	kind, from, discard := w.rng.IntN(3), w.rng.Float64(), w.rng.IntN(3) == 0
	if kind == 0 {
		w.redriveAll(q)
		return
	}
	var letters []pendingLetter
	w.Eventually(func() (err error) { letters, err = w.pending(q); return err })
	if len(letters) < 2 {
		return
	}
	if letters = letters[1+int(from*from*float64(len(letters)-1)):]; kind == 2 {
		letters = letters[:(len(letters)+1)/2]
	}
	line := fmt.Sprintf("redrive dlq.%s -p 0 --offset %d:%d", q.name, letters[0].Offset, letters[len(letters)-1].Offset+1)
	if discard {
		line += " --discard --yes"
	} else {
		line += skipMissing
	}
	w.log("sluice %s", line)
	w.insist("the redrive of "+q.name, w.Try(line).Err())
	for _, l := range letters {
		if j := w.jobs.byValue[l.Value]; j != nil && discard {
			j.end(byDiscard)
		} else if j != nil {
			j.redriven()
		}
	}
}

func (w *lossWorld) redriveAll(q *subject) {
	r := w.Try("redrive dlq." + q.name + skipMissing)
	w.log("sluice redrive dlq.%s: %s", q.name, strings.Join(strings.Fields(r.Stdout+r.Stderr), " "))
	w.insist("the redrive of "+q.name, r.Err())
	for _, j := range w.jobs.jobs {
		if j.partition.topic == q.name && (len(j.letters) > 0 || j.failed || !j.notBefore.IsZero()) {
			j.redriven()
		}
	}
}

func (j *job) redriven() {
	if len(j.letters) > 0 || j.failed {
		j.note("redriven")
	}
	j.letters, j.arrived = nil, time.Now()
}

// trim deletes the first part of a partition.
func (w *lossWorld) trim(s *subject) {
	p, share := w.somePartitionOf(s), w.rng.Float64()
	var ends map[partition]int64
	w.Eventually(func() (err error) { ends, err = w.list(w.Site, (*kadm.Client).ListEndOffsets); return err })
	w.trimTo(p, int64(share*float64(ends[p])))
}

func (w *lossWorld) trimTo(p partition, before int64) {
	line := fmt.Sprintf("topic trim %s -p %d --to %d --yes", p.topic, p.number, before)
	w.log("sluice %s", line)
	err := w.Try(line).Err()
	w.insist("the trim of "+p.topic, err)
	for _, j := range w.jobs.jobs {
		if j.partition == p && j.latest.offset < before && j.removedBy == "" {
			j.note("trimmed")
			if j.end(byTrim); err == nil {
				j.trimmedAt = time.Now()
			}
		}
	}
}

func (w *lossWorld) addPartition(s *subject) {
	count := len(w.layout(w.Site, s.name)[s.name].Partitions)
	if count < 3 {
		w.do("topic add-partitions " + s.name + " --add 1 --force")
		w.insist("a write to "+s.name, w.writeJobs(s, partition{s.name, int32(count)}, 10, false))
		linger()
	}
}

// reconfigure turns one of the settings that remove records on or off.
func (w *lossWorld) reconfigure(s *subject) {
	now, kind := s.policy(false, time.Time{}), w.rng.IntN(3)
	switch {
	case now.retention > 0:
		w.change(s, settings{"retention.ms": "-1"}, nil)
	case now.filtered:
		w.change(s, nil, settings{"share.filter": ""})
	case kind > 0 && s.queue:
		w.change(s, nil, settings{"share.filter": filter})
	case kind > 0 && isQueue(s.config):
		w.change(s, settings{"retention.policy": "limits", "retention.acked.groups": ""}, nil)
	default:
		w.change(s, settings{"retention.ms": fmt.Sprint(shortRetention.Milliseconds())}, nil)
	}
}

// change applies a file with other settings. If the tool asks, the operator sometimes agrees.
func (w *lossWorld) change(s *subject, topic, group settings) {
	next, agrees := &subject{s.name, s.queue, s.compacted, maps.Clone(s.config), maps.Clone(s.group)}, w.rng.IntN(3) == 0
	maps.Copy(next.config, topic)
	maps.Copy(next.group, group)
	began := time.Now()
	r := w.apply("", next)
	asked := r.Status != 0 && strings.Contains(r.Stderr, "--yes")
	w.log("apply to %s:%s%s (asked: %t, would agree: %t)", s.name, topic.words(""), group.words(""), asked, agrees)
	if asked && !agrees {
		return
	} else if asked {
		r = w.apply(" --yes", next)
	}
	w.Must(r.Err())
	*s = *next
	w.jobs.adopt(s.policy(asked, began), time.Now().Add(propagation))
	for _, j := range w.jobs.jobs {
		if j.partition.topic == s.name && j.open() {
			j.note("apply%s%s (asked: %t)", topic.words(""), group.words(""), asked)
		}
	}
}

func (w *lossWorld) apply(flags string, subjects ...*subject) site.Result {
	type entry struct {
		Name    string   `json:"name"`
		Config  settings `json:"config,omitempty"`
		Group   settings `json:"group_config,omitempty"`
		Letters settings `json:"dead_letter_config,omitempty"`
	}
	file := map[string][]entry{}
	for _, s := range subjects {
		e, section := entry{s.name, maps.Clone(s.config), s.group, nil}, "topics"
		if s.queue {
			section = "queues"
			delete(e.Config, "retention.policy")
			e.Letters = settings{config.RemoteEnableKey: fmt.Sprint(tiered(s.config))}
		}
		file[section] = append(file[section], e)
	}
	text, err := json.Marshal(file)
	w.Must(err)
	return w.Try("apply -f -"+flags, string(text))
}

// repeatSettings follows a loss of metadata.
func (w *lossWorld) repeatSettings(meanwhile func()) {
	meanwhile()
	w.log("applying the settings again")
	w.Must(w.apply(" --yes", w.subjects...).Err())
	for _, s := range w.subjects {
		w.jobs.adopt(s.policy(true, time.Now()), time.Now().Add(propagation))
	}
	w.do("remote claim --yes") // the metadata may have lost its last renewal of the ownership
	w.confirmSettings()
}

// confirmSettings lets retention continue, if health says that it waits.
func (w *lossWorld) confirmSettings() {
	if w.unconfirmed() {
		w.do("cluster confirm-settings")
	}
}

func (w *lossWorld) unconfirmed() bool {
	return strings.Contains(w.Try("cluster health -o json").Stdout, "settings_unconfirmed")
}

// mayBeHeld reports whether a queue may wait for the confirmation, because it has or had a filter.
func (w *lossWorld) mayBeHeld(q *subject) bool {
	return slices.ContainsFunc(w.jobs.policies, func(p policy) bool { return p.topic == q.name && p.filtered }) && w.unconfirmed()
}
