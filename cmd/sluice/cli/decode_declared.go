package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/config"
)

type topicPart struct {
	topic string
	part  schemas.Part
}

// declaration says whether the keys or the values of a topic have schemas. Only a positive one is final.
type declaration struct {
	declared  bool
	err       error
	recheckAt time.Time
}

// mayDecode reports whether decoding a framed input is more than a guess, or changes only what a person reads. Five bytes
// prove nothing: every 8-byte integer from 2^24 to 2^25 starts with schema id 1. A header or a GUID is no coincidence.
func (d *recordDecoder) mayDecode(in decode.Input) (bool, error) {
	if d.asked || d.atTerminal && !d.forJobs || in.Header != nil || decode.SchemaID(in.Data) == 0 {
		return true, nil
	}
	at := topicPart{in.Topic, in.Part}
	known := d.declarations[at]
	if !known.declared && !d.e.now().Before(known.recheckAt) {
		if d.declarations == nil {
			d.declarations = make(map[topicPart]declaration)
		}
		known.declared, known.err = d.declares(at)
		known.recheckAt = d.e.now().Add(rediscoverAfter)
		d.declarations[at] = known
	}
	if !known.declared && known.err == nil && !d.toldOfGuess {
		if v := d.schemas.DecodePart(d.e.ctx, in, decode.Auto); v.Err == nil && v.LookupErr == nil {
			d.toldOfGuess = true
			d.e.warn("a %s in %s starts like schema id %s, but subject %s does not exist, so such %ss stay unchanged; --decode decodes them, "+
				"and --raw hides this warning", in.Part, in.Topic, v.Schema, in.Part.Subject(in.Topic), in.Part)
		}
	}
	return known.declared, known.err
}

// declares reports whether a topic has a subject for a part, or validates it, as with a record name strategy.
func (d *recordDecoder) declares(at topicPart) (declared bool, err error) {
	if declared, err = d.schemas.Registry().HasSubject(d.e.ctx, at.part.Subject(at.topic)); declared || err != nil {
		return declared, err
	}
	err = d.e.admin(func(ctx context.Context, c *client) error {
		sources, err := settings.Values(ctx, c.service(), []settings.Resource{settings.Topic(at.topic)}, config.ViewSource)
		if err != nil {
			return err
		}
		source := cmp.Or(sources[at.topic], at.topic)
		validated, err := settings.Values(ctx, c.service(), []settings.Resource{settings.Topic(source)}, "confluent."+string(at.part)+".schema.validation")
		declared = validated[source] == "true"
		return err
	})
	return declared, err
}
