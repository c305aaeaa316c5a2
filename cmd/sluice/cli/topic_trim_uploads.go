package cli

import (
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// lastUploaded is Kafka's timestamp for the last offset in object storage.
const lastUploaded = -5

// warnOfUnuploaded counts the records of tiered topics that a trim deletes before their upload.
func (e *env) warnOfUnuploaded(c *client, plan []topics.Trim, tiered []string) {
	if len(tiered) == 0 {
		return
	}
	ctx, cancel := ops.Optional(e.ctx)
	defer cancel()
	uploaded, _ := c.adm.ListOffsetsAfterMilli(ctx, lastUploaded, tiered...) // A restore lists the offsets in any case.

	var lost int64
	for _, t := range plan {
		if last, known := uploaded.Lookup(t.Topic, t.Partition); known && last.Err == nil && slices.Contains(tiered, t.Topic) {
			lost += max(t.To-max(t.From, last.Offset+1), 0)
		}
	}
	if lost > 0 {
		e.warn("the trim includes %s that the bucket does not have yet; no restore brings back what is deleted before its upload", count(lost, "record"))
	}
}
