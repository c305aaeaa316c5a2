package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// checkChain reports the dead-letter topics that the source is itself mirroring. Their letters name the topic ids of a
// third cluster, which the source reveals only after its own promotion.
func (r *runner) checkChain(ctx context.Context, m *meta.Mirror) (found notes) {
	letters := slices.DeleteFunc(topicsOf(r.image.Load(), m.Name), func(t *meta.Topic) bool { return !t.Settings(r.o.Config).DeadLetters })
	if len(letters) == 0 {
		return nil
	}
	upstream, err := r.source.mirroredTopics(ctx)
	for _, t := range letters {
		if name, mirrored := upstream[t.Name]; mirrored {
			found.fail(gapTopicIDs, t.Name, "", fmt.Errorf("dead letters without a copy cannot be redriven, because the source is still "+
				"mirroring them from another cluster; promote the source's mirror %.100q first", name))
		} else if err != nil {
			found.fail(gapTopicIDs, t.Name, "", errors.New("the source does not show whether it is itself mirroring these dead letters, "+
				"which would prevent their redrive; check that the mirror's login has Describe on the source's cluster"))
		}
	}
	return found
}

// mirroredTopics maps the topics of the source's unpromoted mirrors to the names of those.
func (s source) mirroredTopics(ctx context.Context) (map[string]string, error) {
	offered, err := s.apis(ctx)
	if _, hasMirrors := offered[kmsg.Key(mirrors.Key)]; !hasMirrors {
		return nil, err
	}
	all, err := mirrors.List(ctx, s)
	topics := make(map[string]string)
	for _, listed := range all {
		if listed.State == mirrors.Promoted {
			continue
		}
		status, err := mirrors.Get(ctx, s, listed.Name)
		if err != nil {
			return topics, err
		}
		for _, p := range status.Partitions {
			topics[p.Topic] = listed.Name
		}
	}
	return topics, err
}
