package mirror

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// A standby compacts only with its source's consent, which every replica must obtain.
func TestStandbyCompacts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := site.Start(t, 3, "log.cleaner.enable=false")
		standby := site.Start(t, 3, "log.cleaner.backoff.ms=500")
		source.Sluice("topic create t -p 1 -r 3 -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0.01")
		standby.Sluice("mirror create m --from " + source.Servers())
		for _, b := range standby.Brokers {
			standby.Poll("a compaction", func() bool {
				source.Sluice("produce t -k key", "value")
				return strings.Contains(b.Output(), `"cleaned log","partition":"t-0"`)
			})
		}
	})
}
