package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// callHandlers has a row for each private call. If a request has several calls that are Alone, the first of them wins.
var callHandlers = []callHandler{
	handleCall(calls.Report, (*Broker).nodeReport, callWaits, withNode),
	handleCall(calls.Traffic, (*Broker).trafficReport, callLists, withPeers),
	handleCall(calls.Self, (*Broker).selfReport, callImmediate, withNode),
	inHistoryTurn(handleCall(calls.Uses, (*Broker).clientHistory, callLists, onAnyBroker)),
	handleCall(calls.Abandoned, (*Broker).abandonedGroups, callLists, withGroups),
	handleCall(calls.Limits, (*Broker).limitReport, callLists, onAnyBroker),
	handleCall(calls.StoredByPrefix, (*Broker).storedByPrefix, callLists, onAnyBroker),
	handleCall(calls.Passwords, (*Broker).comparePasswords, callLists, onAnyBroker),
	handleCall(calls.RegistryURL, (*Broker).registryText, callImmediate, withRegistryURL),
	handleCall(calls.Controllers, (*Broker).dedicatedControllers, callImmediate, onAnyBroker),
	handleCall(calls.ReplicaCounts, (*Broker).replicaCounts, callImmediate, onAnyBroker),
	handleCall(calls.Retired, (*Broker).retiredBrokers, callImmediate, onAnyBroker),
	handleCall(calls.Latency, (*Broker).latencyReport, callImmediate, withNode),
	handleCall(calls.Problems, (*Broker).problemList, callLists, withNode),
	handleCall(calls.Obstacles, (*Broker).obstacles, callLists, withNode),
	handleCall(calls.Decisions, (*Broker).decisionList, callLists, withNode),
	handleCall(calls.Progress, (*Broker).progressReport, callLists, withNode),
}

func onAnyBroker(*Request) bool       { return true }
func withNode(r *Request) bool        { return r.broker.Node != nil }
func withGroups(r *Request) bool      { return r.broker.Groups != nil }
func withPeers(r *Request) bool       { return r.broker.Peers != nil }
func withRegistryURL(r *Request) bool { return r.broker.registryURL(r.Conn) != "" }

// callCost decides where a handler runs.
type callCost int

const (
	callImmediate callCost = iota // on the connection's reader
	callWaits                     // as a task
	callLists                     // as a task, and in a slot of listings.waiting
)

type callHandler struct {
	alone bool
	cost  callCost
	in    func(request *kmsg.Tags) bool
	// admit returns the work that adds the result to a response. Without work and error, the response has no result.
	admit func(r *Request, request *kmsg.Tags) (func(response *kmsg.Tags), error)
}

// handleCall puts the checks that a call declares before its handler. A broker ignores a call that it does not offer.
func handleCall[Q, R any](call calls.Call[Q, R], serve func(*Broker, *Request, Q) R, cost callCost, offered func(*Request) bool) callHandler {
	admit := func(r *Request, request *kmsg.Tags) (func(*kmsg.Tags), error) {
		q, invalid := call.Query(request, call.MaxQuery)
		if call.MaxQuery == 0 {
			invalid = nil
		}
		if !offered(r) || (invalid != nil && call.IgnoreInvalid) {
			return nil, nil
		}

		switch denial := checkCall(r, call, q); {
		case denial != nil && call.Denial != calls.Omit:
			return nil, denial
		case denial != nil && call.DeniedField == nil:
			return nil, nil
		case denial != nil:
			var denied R
			*call.DeniedField(&denied) = true
			return func(response *kmsg.Tags) { call.Put(response, denied) }, nil
		case invalid != nil:
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "The query for the %s must be JSON of at most %d bytes.", call.Name, call.MaxQuery)
		}
		return func(response *kmsg.Tags) { call.Put(response, serve(r.broker, r, q)) }, nil
	}
	return callHandler{alone: call.Alone, cost: cost, in: call.Has, admit: admit}
}

// checkCall returns the first denial. It checks all permissions, so that the audit log has each that is missing.
func checkCall[Q, R any](r *Request, call calls.Call[Q, R], q Q) (denial error) {
	if !call.Unguarded {
		denial = r.broker.checkAnonymous(r)
	}

	if call.Instead != nil {
		if op, resource, applies := call.Instead(q); applies && r.permits(op, resource) {
			return denial
		}
	}

	resource := acl.Cluster()
	if call.On != nil {
		resource = call.On(q)
	}
	for _, op := range call.Needs {
		if call.Denial == calls.Reject {
			denial = cmp.Or(denial, r.check(op, resource))
		} else if !r.permits(op, resource) {
			denial = cmp.Or(denial, denials[resource.Type][op])
		}
	}
	return denial
}

// hasListingCall reports whether a request needs a slot for one of its calls.
func hasListingCall(request *kmsg.Tags) bool {
	return slices.ContainsFunc(callHandlers, func(h callHandler) bool { return h.cost == callLists && h.in(request) })
}

// serveCalls sends resp with the results of the request's calls: the first that is Alone, or all others. If it looks for the
// former and finds none, it sends nothing and returns false.
func (b *Broker) serveCalls(r *Request, resp *kmsg.DescribeClusterResponse, alone bool) bool {
	request := &r.Body.(*kmsg.DescribeClusterRequest).UnknownTags
	var admitted []func(*kmsg.Tags)
	cost := callImmediate
	for _, h := range callHandlers {
		if h.alone != alone || !h.in(request) || (alone && len(admitted) > 0) {
			continue
		}
		work, err := h.admit(r, request)
		if err != nil {
			r.Respond(r.rejection(err))
			return true
		}
		if work != nil {
			admitted = append(admitted, work)
			cost = max(cost, h.cost)
		}
	}
	if alone && len(admitted) == 0 {
		return false
	}

	respond := func() {
		for _, work := range admitted {
			work(&resp.UnknownTags)
		}
		r.Respond(resp)
	}
	if cost == callImmediate {
		respond()
	} else {
		b.spawn(respond)
	}
	return true
}
