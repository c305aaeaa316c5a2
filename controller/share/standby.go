package share

import (
	"slices"

	"github.com/sluicelog/sluice/controller/config"
)

// onStandby reports whether the partition is a copy whose dead letters are the source's to write: a mirror has copied
// the group's dead-letter setting, or that topic. Rejected records then stay unfinished until the promotion.
func (p *partition) onStandby() bool {
	img := p.s.o.Image()
	return img.Mirrored(p.topic) != nil && (img.Mirrored(img.GroupConfig(p.key.Group)[config.DeadLetterTopicKey]) != nil ||
		slices.Contains(img.MirroredGroupSettings(p.key.Group), config.DeadLetterTopicKey))
}
