package mirror

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/changelog"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// checkSchemas reports a source whose schemas this cluster's registry does not follow. Without them, consumers could not
// decode the copied records, and the registry would issue their ids again.
func (r *runner) checkSchemas(m *meta.Mirror, source catalog) (found notes) {
	img := r.image.Load()
	topic := meta.SchemasTopic
	if source.topics[topic] == nil {
		topic = "_schemas"
	}
	following := changelog.Following(img, r.o.Config)
	switch {
	case source.topics[topic] == nil || following != "" && source.topics[following] != nil && img.Mirrored(following) != nil:
	case img.Mirrored(topic) == nil && img.Topic(topic) != nil:
		found.fail(gapSchemas, "", "", fmt.Errorf("the source's schemas are not copied, because this cluster has its own topic %s; "+
			"run sluice schema copy and accept this gap", topic))
	case img.Mirrored(topic) == nil:
		found.fail(gapSchemas, "", "", fmt.Errorf("the source's schemas are not copied; add %s to the topics of mirror %s", topic, m.Name))
	case img.FeatureLevel() < feature.Level6:
		found.fail(gapSchemas, "", "", errors.New("this cluster cannot store the source's schemas yet; run sluice cluster upgrade"))
	default:
		found.fail(gapSchemas, "", "", fmt.Errorf("this cluster's registry does not follow the source's schemas; set %s=%s, or accept "+
			"this gap if another registry will read that topic", config.RegistryFollowKey, topic))
	}
	return found
}

// replay is the progress of the registry in the topic that it follows.
type replay struct {
	topic   string
	offset  int64
	problem string
}

func (s *Service) replayOf(img *meta.Image) replay {
	r := replay{topic: changelog.Following(img, s.o.Config)}
	if id, offset := img.Schemas().Followed(); img.Topic(r.topic) != nil && img.Topic(r.topic).ID == id {
		r.offset, r.problem = offset, img.Schemas().FollowProblem()
	}
	return r
}

// schemaGaps makes a promotion wait until the registry has replayed what the mirror has copied.
func schemaGaps(o *observed) (all []mirrors.Gap) {
	for _, row := range o.rows {
		if row.Topic != o.schemas.topic || row.Partition != 0 {
			continue
		}
		if o.schemas.offset < row.End {
			g := newGap(gapSchemas, "", "", fmt.Sprintf("the registry has replayed %s up to offset %d of %d; wait, and check "+
				"/readyz?verbose on the topic's leader if it does not advance", row.Topic, o.schemas.offset, row.End))
			g.Waiting = true
			all = append(all, g)
		}
		if o.schemas.problem != "" {
			all = append(all, newGap(gapSchemas, "", "", "the registry has skipped records of "+row.Topic+", the first at "+o.schemas.problem))
		}
	}
	return all
}

// validationGaps names the topics that clients could write unknown schema ids to, although their fields are read.
func validationGaps(o *observed) (all []mirrors.Gap) {
	for topic, settings := range o.unvalidated {
		for _, name := range settings {
			all = append(all, newGap(gapValidation, topic, "", fmt.Sprintf(
				"a view or an index reads fields, and without %s=true a record with an unknown schema can stop it", name)))
		}
	}
	return all
}
