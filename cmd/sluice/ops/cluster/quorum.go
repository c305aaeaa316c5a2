package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/quorum"
)

// loadQuorum asks the active controller about its voters. It corrects Controller, because a broker without a vote keeps
// naming the last leader for as long as that node runs.
func (v *View) loadQuorum(ctx context.Context) {
	if !v.hasQuorum || v.Controller < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, roundtrip.Extend(ctx, probeTimeout))
	defer cancel()
	_, tp := quorum.MetadataPartition()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: tp.Partition}}}}
	calls.Verdict.Ask(&req.UnknownTags)
	resp, err := req.RequestWith(ctx, v.Source)
	if err == nil {
		v.verdict, _ = calls.Verdict.Get(&resp.UnknownTags)
		err = kerr.ErrorForCode(resp.ErrorCode)
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1 {
			v.voters = len(resp.Topics[0].Partitions[0].CurrentVoters)
		}
	}
	if err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) || v.verdict.NoMajority {
		v.Controller, v.verdict = -1, quorum.Verdict{}
		for i := range v.Controllers {
			v.Controllers[i].Active = false
		}
	}
}

// VotersChanging reports whether the controller has yet to complete a change of its voters.
func (v *View) VotersChanging() bool { return v.verdict.Changing }

// quorumSymptoms leaves out the voters that are down, which have their own symptom.
func (v *View) quorumSymptoms() []Symptom {
	awaited, down := []int32{}, v.downControllers()
	for _, id := range v.verdict.Awaited {
		if b := v.Broker(int32(id)); (b == nil || b.State == Up) && !slices.Contains(down, int32(id)) {
			awaited = append(awaited, int32(id))
		}
	}
	s := Symptom{Kind: catchingUp, Brokers: awaited, Partitions: []string{}}
	switch {
	case len(awaited) > 0:
		s.Text = fmt.Sprintf("node %s has not caught up as a voter of the controller quorum", joinIDs(awaited))
	case v.verdict.Changing && len(v.verdict.Awaited) == 0:
		s.Text = "the voters of the controller quorum are being changed"
	default:
		return nil
	}
	return []Symptom{s}
}

func (v *View) quorumWarnings() []Symptom {
	if v.verdict.Rack == "" {
		return nil
	}
	return []Symptom{{Kind: "quorum_in_one_rack", Brokers: []int32{}, Partitions: []string{}, Text: fmt.Sprintf(
		"the controller quorum does not survive the loss of rack %s; run nodes with the controller role in three racks", v.verdict.Rack)}}
}
