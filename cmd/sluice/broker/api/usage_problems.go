package api

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// rejectionListed is how long a rejection is a problem. It outlasts a stall, because a rejected client seldom retries.
const rejectionListed = time.Minute

// rejections remembers the recent rejections by limits. Those with the same key are one problem.
type rejections struct {
	mu  sync.Mutex
	all map[string]rejection
}

type rejection struct {
	problem  health.Problem
	at       time.Duration // monotonic
	settings *config.Layers
}

func (r *rejections) add(key string, p health.Problem, now time.Duration, settings *config.Layers) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = make(map[string]rejection)
	}
	if _, known := r.all[key]; known || len(r.all) < maxFailures {
		r.all[key] = rejection{p, now, settings}
	}
}

// problems forgets the rejections that are old, or that a change of the settings may have cured.
func (r *rejections) problems(now time.Duration, settings *config.Layers) (all []health.Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.all, func(_ string, last rejection) bool { return now-last.at > rejectionListed || last.settings != settings })
	for _, last := range r.all {
		all = append(all, last.problem)
	}
	return all
}

// LimitReached lists a rejection by a limit per user as a problem. Its message must name no topic or group.
func (b *Broker) LimitReached(err error) {
	p := health.Problem{
		Kind: "user_limit_reached", Text: *kafkaproto.Message(err),
		Remedy: `change the setting with "sluice config set broker KEY=VALUE", or free what the user no longer needs; ` +
			`see "Limits per user" in "sluice docs reference/limits"`,
	}
	b.rejections.add(p.Text, p, b.Clock.Steady(), b.Config.Layers())
}

// ConnectionRejected lists a connection that a limit on connections has refused or evicted. Each limit is one problem, which
// names the client whose connections have grown, or else the latest one.
func (b *Broker) ConnectionRejected(r server.Rejection) {
	b.listRefusal(r)
	if r.Reason != server.RefusedTotal && r.Reason != server.RefusedPerIP && r.Reason != server.RefusedRate {
		return
	}
	client, which := "an HTTP caller", "most recently one"
	if r.GrownUser != "" || r.GrownAddr.IsValid() {
		r.User, r.Addr, which = r.GrownUser, r.GrownAddr, "and most new ones are those"
	}
	if r.Addr.IsValid() {
		client = r.Addr.String()
	}
	if r.User != "" {
		client = fmt.Sprintf("%.200q at %s", r.User, client)
	}
	b.rejections.add(r.Setting, health.Problem{
		Kind:   "connections_refused",
		Text:   fmt.Sprintf("broker %d closes connections because of %s, %s of %s", b.NodeID, r.Setting, which, client),
		Remedy: `look for a connection leak in that client, or raise the limit; see "Connection limits" in "sluice docs security/quotas"`,
	}, b.Clock.Steady(), b.Config.Layers())
}
