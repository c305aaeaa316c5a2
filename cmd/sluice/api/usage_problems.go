package api

import (
	"maps"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/host"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// rejectionListed is how long a rejection is a problem. It outlasts a stall, because a rejected client seldom retries.
const rejectionListed = time.Minute

// rejections remembers the recent rejections by limits per user, by their messages.
type rejections struct {
	mu  sync.Mutex
	all map[string]rejection
}

type rejection struct {
	at       time.Duration // monotonic
	settings *config.Layers
}

func (r *rejections) add(message string, now time.Duration, settings *config.Layers) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = make(map[string]rejection)
	}
	if _, known := r.all[message]; known || len(r.all) < maxFailures {
		r.all[message] = rejection{now, settings}
	}
}

// problems forgets the rejections that are old, or that a change of the settings may have cured.
func (r *rejections) problems(now time.Duration, settings *config.Layers) (all []host.Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.all, func(_ string, last rejection) bool { return now-last.at > rejectionListed || last.settings != settings })
	for message := range r.all {
		all = append(all, host.Problem{
			Kind: "user_limit_reached", Severity: host.Error, Text: message,
			Remedy: `change the setting with "sluice config set broker KEY=VALUE", or free what the user no longer needs; ` +
				`see "Limits per user" in "sluice docs reference/limits"`,
		})
	}
	return all
}

// LimitReached lists a rejection by a limit per user as a problem. Its message must name no topic or group.
func (b *Broker) LimitReached(err error) {
	b.rejections.add(*kafkaproto.Message(err), b.Clock.Steady(), b.Config.Layers())
}
