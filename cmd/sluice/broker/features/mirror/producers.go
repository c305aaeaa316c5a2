package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
)

// checkProducerIDs reports a gap if a producer that got its id here before the first mirror shares it with one of the
// source. If both wrote to one partition after the promotion, it would acknowledge and drop batches as duplicates.
func (r *runner) checkProducerIDs(ctx context.Context, m *meta.Mirror) (found notes) {
	early := r.earlyProducers()
	if len(early) == 0 {
		return nil
	}
	const remedy = "restart the source's producers when you move them, and accept this gap"
	remote, err := r.source.producers(ctx, topicsOf(r.image.Load(), m.Name))
	for _, id := range slices.Sorted(maps.Keys(early)) {
		if remote[id] {
			found.fail(gapProducerIDs, early[id], "", fmt.Errorf("its producer %d has the id of a producer of the source, so one's writes "+
				"can be dropped as duplicates of the other's; %s", id, remedy))
			return found
		}
	}
	if err != nil {
		found.fail(gapProducerIDs, "", "", fmt.Errorf("the source does not list its producers, which may share ids with local ones (%.200s); %s",
			err.Error(), remedy))
	}
	return found
}

// earlyProducers maps the ids from before the first mirror that this broker's led partitions track to one of their topics.
func (s *Service) earlyProducers() map[int64]string {
	early := make(map[int64]string)
	for t := range s.image.Load().Topics() {
		for n := range t.Partitions {
			p := s.led(t, n)
			if p == nil {
				continue
			}
			for _, w := range p.Producers() {
				if w.Producer < meta.MirrorProducerIDs {
					early[int64(w.Producer)] = t.Name
				}
			}
		}
	}
	return early
}

// producers returns the ids that the source tracks in some topics, and an error unless those are all.
func (s source) producers(ctx context.Context, topics []*meta.Topic) (ids map[int64]bool, err error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, t := range topics {
		asked := kmsg.DescribeProducersRequestTopic{Topic: t.Name}
		for n := range t.Partitions {
			asked.Partitions = append(asked.Partitions, int32(n))
		}
		if len(asked.Partitions) > 0 {
			req.Topics = append(req.Topics, asked)
		}
	}
	if len(req.Topics) == 0 {
		return nil, nil
	}
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return nil, err
	}
	ids = make(map[int64]bool)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				err = kerr.ErrorForCode(p.ErrorCode)
			}
			for _, w := range p.ActiveProducers {
				ids[w.ProducerID] = true
			}
		}
	}
	return ids, err
}
