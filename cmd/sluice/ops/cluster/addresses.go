package cluster

import (
	"fmt"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
)

// SharedAddress is the problem of running brokers that advertise one address for a listener.
func SharedAddress(address string, brokers []int32) health.Problem {
	return health.Problem{
		Kind: "address_shared", Severity: health.Error,
		Text: fmt.Sprintf("brokers %s advertise the same address, %s, so its clients cannot reach the leader of each partition",
			joinIDs(brokers), address),
		Remedy: "give each broker its own host or port in advertised.listeners, and restart it; a common address is only for bootstrap.servers",
	}
}

// sharedAddresses covers the listener that this client uses. A probe of such an address may have reached any of its brokers.
func (v *View) sharedAddresses() (all []Symptom) {
	for _, b := range v.Brokers {
		ids := v.brokerIDs(func(o *Broker) bool {
			return o.State == Up && o.Address != "" && strings.EqualFold(o.Address, b.Address)
		})
		if len(ids) > 1 && ids[0] == b.ID {
			p := SharedAddress(b.Address, ids)
			all = append(all, Symptom{Kind: p.Kind, Text: p.Text, Remedy: p.Remedy, Brokers: ids, Partitions: []string{}})
		}
	}
	return all
}

// AdvertisedRemedy is the advice for a client that reaches its seed, but not the address that the seed advertises.
const AdvertisedRemedy = "set advertised.listeners on the broker to a reachable address, or run the command where that address works: " +
	`a tunnel such as "kubectl port-forward" carries only the first connection, so use "kubectl exec" there`

// unreachedAddresses returns symptoms if a seed has responded and knows a controller, but no advertised address has. The
// view then says nothing about the partitions.
func (v *View) unreachedAddresses() (all []Symptom) {
	for _, b := range v.Brokers {
		switch {
		case b.State == Missing:
		case b.Problem == "" || b.isSeed:
			return nil
		case b.State == Unreachable:
			text := fmt.Sprintf("broker %d advertises %s, which is unreachable from this host (%s)", b.ID, b.Address, b.Problem)
			all = append(all, Symptom{Kind: "broker_unreachable", Text: text, Brokers: []int32{b.ID}, Partitions: []string{}})
		}
	}

	if v.Controller < 0 {
		return nil
	}
	return all
}
