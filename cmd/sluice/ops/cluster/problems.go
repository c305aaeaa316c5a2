package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// reported holds the problems that brokers have reported, by broker.
type reported map[int32][]health.Problem

// askBrokers returns the problems of the brokers that have just responded to a probe. It uses only them as seeds, because
// others may hang. It notes the checks that it had to skip.
func (r *HealthReport) askBrokers(ctx context.Context, c *ops.Client, v *View) reported {
	up := v.brokerIDs(func(b *Broker) bool { return b.State == Up })
	var seeds []string
	for _, id := range up {
		seeds = append(seeds, v.Broker(id).Address)
	}
	if len(up) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, roundtrip.Extend(ctx, 2*probeTimeout))
	defer cancel()
	direct, err := c.With(kgo.SeedBrokers(seeds...))
	if err != nil {
		return reported{-1: {unchecked(err)}}
	}
	defer direct.Close()
	asked := direct.SeedBrokers()
	seed := func(id int) *kgo.Broker { return asked[slices.Index(up, int32(id))] }
	replies, _ := calls.SendAll(ctx, calls.Problems, seed, up, calls.Empty{}) // It needs no permission.
	all := make(reported)
	for _, reply := range replies {
		v.nameFullRacks(reply.Value.Problems)
		all[reply.Broker] = reply.Value.Problems
		r.addOpen(reply.Broker, reply.Value.Open)
		if reply.Err != nil && !reply.Absent {
			all[reply.Broker] = []health.Problem{unchecked(reply.Err)}
		}
	}
	if slices.ContainsFunc(replies, func(l calls.Reply[calls.ProblemList]) bool { return l.Value.Partial }) {
		r.Notes = append(r.Notes, "open listeners, certificates, mirrors, object storage and the authors of views and queues are not "+
			"checked without the Describe permission on the cluster")
	}
	r.noteRejected(v, all)
	return all
}

func unchecked(err error) health.Problem {
	return health.Problem{
		Kind: "broker_unreachable", Text: fmt.Sprintf("cannot check for further problems: %v", err),
		Remedy: "repeat the command; if the broker still does not respond, check its log",
	}
}

// add skips the kinds that the report has already, from the view of all brokers.
func (r *HealthReport) add(byBroker reported) {
	var all []health.Problem
	stalls := make(map[string]string) // the first text of each stalled mirror, by the remedy, which names it
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		byBroker[id] = health.Merge(byBroker[id])
		for i := range byBroker[id] {
			if p := &byBroker[id][i]; p.Kind == "mirror_stalled" { // Each broker words the failure of its own connection.
				p.Text = cmp.Or(stalls[p.Remedy], p.Text)
				stalls[p.Remedy] = p.Text
			}
		}
		all = append(all, byBroker[id]...)
	}
	all = slices.DeleteFunc(all, func(p health.Problem) bool {
		return slices.ContainsFunc(r.Degraded, func(s Symptom) bool { return s.Kind == p.Kind && s.Group == p.Group })
	})
	for _, p := range health.Shorten(health.Merge(all)) {
		s := Symptom{Kind: p.Kind, Text: p.String(), Remedy: p.Remedy, Group: p.Group, Brokers: byBroker.sources(p), Partitions: []string{}}
		for _, name := range p.Topics {
			if topic := health.TopicOf(name); topic == name {
				s.Topics = append(s.Topics, name)
			} else {
				s.Partitions = append(s.Partitions, name)
			}
		}
		if strings.HasPrefix(p.Kind, "remote_") {
			s.Text = fmt.Sprintf("object storage on broker %s: %s", joinIDs(s.Brokers), s.Text)
		}
		if p.Kind == health.CertificateExpiring {
			s.Text += " (reported by broker " + joinIDs(s.Brokers) + ")"
		}
		if p.Severity == health.Warning {
			s.Text += "; " + p.Remedy
			r.Warnings = append(r.Warnings, s)
			continue
		}
		if r.Healthy, r.Degraded = false, append(r.Degraded, s); !slices.Contains(r.Todo, p.Remedy) {
			r.Todo = append(r.Todo, p.Remedy)
		}
	}
}

// sources returns the brokers that have reported a problem that is not a group's.
func (r reported) sources(p health.Problem) []int32 {
	ids := []int32{}
	for id, problems := range r {
		if id >= 0 && p.Group == "" && slices.ContainsFunc(problems, func(o health.Problem) bool { return o.Compare(p) == 0 }) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// restartObstacles returns a broker's reasons against a rolling restart. The problems of mirrors, queues and other features
// are none, because they could block the restart that fixes them.
func restartObstacles(ctx context.Context, b *kgo.Broker) ([]string, error) {
	all, err := calls.Obstacles.Send(ctx, b, calls.Empty{})
	if errors.Is(err, calls.ErrAbsent) {
		return nil, nil
	}
	return all, err
}
