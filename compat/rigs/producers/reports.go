package producers

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
)

// reports holds what the producers have told their applications. Any goroutine may use it.
type reports struct {
	mu      sync.Mutex
	byTopic map[string]*outcomes
}

// outcomes are the reports of one producer.
type outcomes struct {
	sent        map[int]bool // false for a number that has failed
	lastFailure string
}

func newReports(topics []string) *reports {
	r := &reports{byTopic: make(map[string]*outcomes)}
	for _, topic := range topics {
		r.byTopic[topic] = &outcomes{sent: make(map[int]bool)}
	}
	return r
}

// note takes a line of a program's output, and returns false if that is no report.
func (r *reports) note(line string) bool {
	words := strings.SplitN(line, " ", 4)
	if len(words) < 3 || (words[1] != "sent" && words[1] != "failed") {
		return false
	}
	o := r.byTopic[words[0]]
	n, err := strconv.Atoi(words[2])
	if o == nil || err != nil {
		return false
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	o.sent[n] = words[1] == "sent"
	if !o.sent[n] {
		o.lastFailure = line
	}
	return true
}

// cover returns an error unless each producer has reported every number below end.
func (r *reports) cover(end int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, o := range r.byTopic {
		for n := range end {
			if _, reported := o.sent[n]; !reported {
				return fmt.Errorf("the producer of %s has reported no outcome for record %d of %d", topic, n, end)
			}
		}
	}
	return nil
}

// of returns a copy of a producer's reports.
func (r *reports) of(topic string) outcomes {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.byTopic[topic]
	return outcomes{sent: maps.Clone(o.sent), lastFailure: o.lastFailure}
}
