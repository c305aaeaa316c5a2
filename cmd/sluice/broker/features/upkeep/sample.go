package upkeep

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/capacity"
)

// sample is the state of all limits at one time.
type sample struct {
	node      kafkaproto.NodeID
	ratios    map[capacity.Limit]float64 // the highest of each limit
	problems  []health.Problem
	producers int64
}

func newSample(node kafkaproto.NodeID) *sample {
	return &sample{node: node, ratios: make(map[capacity.Limit]float64, len(limits))}
}

func (s *sample) add(use capacity.Use) {
	s.ratios[use.Limit] = max(s.ratios[use.Limit], use.Ratio())
	if use.Near() {
		s.problems = append(s.problems, s.warning(use))
	}
}

func (s *sample) warning(use capacity.Use) health.Problem {
	row := limits[use.Limit]
	what := row.what
	if use.Detail != "" {
		what += " (" + use.Detail + ")"
	}
	if row.perNode {
		what += fmt.Sprint(" on node ", s.node)
	}

	p := health.Problem{
		Kind:   "limit_near",
		Text:   fmt.Sprintf("%d %% of the limit for %s is used", 100*use.Used/use.Max, what),
		Remedy: row.remedy,
		Group:  use.Group,
	}
	switch {
	case use.User != "" && row.perUser:
		p.Text += fmt.Sprintf(" by %.200q", use.User)
	case use.User != "":
		p.Text += fmt.Sprintf("; the largest user is %.200q", use.User)
	case use.Group != "":
		p.Text += fmt.Sprintf("; the largest user is group %.200q", use.Group)
	case use.Prefix != "":
		p.Text += fmt.Sprintf("; the most common prefix of their names is %.200q", use.Prefix)
	case use.Limit == capacity.Replicas:
		p.Text += "; the topic with the most"
	case use.Limit == capacity.MetadataSnapshot && use.Topic != "":
		p.Text += "; the topic with the most partitions"
	}
	if use.Topic != "" {
		p.Topics = []string{use.Topic}
	}
	return p
}
