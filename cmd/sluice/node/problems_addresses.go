package node

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	views "github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// sharedAddresses reports the addresses that this broker and another running one advertise for the same listener. A broker
// that is down does not count, because its replacement often takes over its address.
func (n *Node) sharedAddresses() []health.Problem {
	img := n.controller.Image()
	return sharedBy(img.Node(n.controller.NodeID()), n.config.Broker().Listeners, img.Brokers(), n.parts.Peers.Alive)
}

func sharedBy(self *meta.Node, listeners []config.Listener, brokers []*meta.Node, alive func(kafkaproto.NodeID) bool) (all []health.Problem) {
	if self == nil || !self.IsBroker() {
		return nil
	}
	for _, own := range self.Endpoints {
		var ids []int32
		for _, b := range brokers {
			if slices.ContainsFunc(b.Endpoints, func(e meta.Endpoint) bool {
				return e.Listener == own.Listener && e.Port == own.Port && strings.EqualFold(e.Host, own.Host)
			}) && (b.ID == self.ID || !b.Fenced && !b.Stopping && alive(b.ID)) {
				ids = append(ids, int32(b.ID))
			}
		}
		if len(ids) < 2 || own.Port == 0 {
			continue
		}
		address := net.JoinHostPort(own.Host, strconv.Itoa(int(own.Port)))
		p := views.SharedAddress(address, ids)
		if len(listeners) > 1 && config.Local(address) {
			p.Severity = health.Warning // An extra listener at localhost serves local tools, or a forwarded port.
		}
		all = append(all, p)
	}
	return all
}

// logSharedAddresses returns a task that logs each shared address once. It waits for a second sample, because a broker
// that has just died can still count as running.
func (n *Node) logSharedAddresses() func(context.Context) time.Duration {
	var samples map[string]int
	return func(context.Context) time.Duration {
		next := make(map[string]int)
		for _, p := range n.sharedAddresses() {
			if next[p.Text] = samples[p.Text] + 1; next[p.Text] == 2 {
				n.o.Logger.Warn(p.Text + "; " + p.Remedy)
			}
		}
		samples = next
		return progressInterval
	}
}
