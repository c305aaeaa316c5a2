package api

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) problemList(r *Request, _ calls.Empty) calls.ProblemList {
	partial := !r.mayDescribe(acl.Cluster())
	all := b.Node.Problems(connContext{context.Background(), r.Conn}, !partial)
	for _, s := range b.Shares.Stuck() {
		all = append(all, r.redactStuck(s).Problem())
	}

	list := calls.ProblemList{Problems: health.Shorten(visibleProblems(all, r.mayDescribe)), Partial: partial}
	if !partial {
		list.Open = b.Node.OpenListeners()
	}
	if len(list.Open) > 0 && !b.hidesTopics(r.mayDescribe) {
		for i := range list.Open {
			b.Uses.Describe(&list.Open[i])
		}
	}
	return list
}

func (b *Broker) obstacles(r *Request, _ calls.Empty) []string {
	return b.Node.Obstacles(connContext{context.Background(), r.Conn})
}

func (b *Broker) decisionList(r *Request, _ calls.Empty) calls.DecisionList {
	return calls.DecisionList{Decisions: r.withoutHiddenSettings(b.decisions.Visible(int32(b.NodeID), r.mayDescribe))}
}

func (b *Broker) progressReport(r *Request, q calls.ProgressQuery) samples.Report {
	report := b.Node.Activity(connContext{context.Background(), r.Conn}, samples.Query{
		Until: samples.LastSlot(b.Clock.Now()), Slots: samples.Slots, Groups: []string{q.Group}, Topics: q.Topics, Progress: true,
	})
	report.Restrict(r.mayDescribe)
	if len(report.Throttles) > 0 && !r.permits(acl.DescribeConfigs, acl.Cluster()) {
		report.HideQuotaRules()
	}
	return report
}

// hidesTopics reports whether the latest clients of a listener could give away the writers that visibleProblems omits.
func (b *Broker) hidesTopics(may func(acl.Resource) bool) bool {
	for t := range b.Controller.Image().Topics() {
		if !may(acl.Topic(t.Name)) && !meta.IsInternal(t.Name) {
			return true
		}
	}
	return false
}

// visibleProblems applies the rules of health.Problem. A client that may describe the cluster learns the kinds of the others.
func visibleProblems(all []health.Problem, may func(acl.Resource) bool) (visible []health.Problem) {
	cluster := may(acl.Cluster())
	for _, p := range health.Merge(all) {
		if !cluster { // The cause can name the source, the owner, the bucket or a file of another topic.
			p = p.For(health.Clients)
		}
		named := len(p.Topics)
		p.Topics = slices.DeleteFunc(p.Topics, func(name string) bool { return !may(acl.Topic(health.TopicOf(name))) })
		if len(p.Topics) < named && p.Kind == "writes_slowed" { // Its text names the writers of all its topics.
			p = p.For(health.Clients)
		}
		hidden := named > 0 && len(p.Topics) == 0 || p.Group != "" && !may(acl.Group(p.Group))
		if !hidden && (cluster || named > 0 || p.Group != "" || p.Kind == health.RestoreRunning) {
			visible = append(visible, p)
		}
		if cluster && (hidden || len(p.Topics) < named) {
			visible = append(visible, health.Problem{
				Kind: p.Kind, Severity: p.Severity, Text: "a topic or group that you may not describe has a problem of kind " + p.Kind,
				Remedy: "run sluice cluster health as a user who may describe all topics and groups",
			})
		}
	}
	return health.Merge(visible)
}

// Hears reports whether this broker receives the heartbeats of a node.
func (b *Broker) Hears(n kafkaproto.NodeID) bool { return b.hears(n) }
